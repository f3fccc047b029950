/** Tests the host network itself: connectivity, faults and cleanup. */
import assert from "node:assert/strict";
import { cacheDirectory, findMysqld } from "../../lab/checkout.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { testWithHosts, whyNoBreaking } from "./hosts.ts";
import { connectAsRoot, createSandbox, startSandbox } from "../../../sandbox/sandbox.ts";
import { checkProcess } from "../../../mysql/server/server.ts";
import { succeeded } from "../../../lib/process.ts";
import { type Host, hostInterface, HostNetwork } from "../../lab/hosts/network.ts";
import { isolated, lossy, oneWay, parted, portCut } from "../../lab/hosts/network_faults.ts";
import {
  listDisks,
  listNamespaces,
  must,
  newRunName,
  removeDisk,
  sweepDeadRuns,
} from "../../lab/hosts/cleanup.ts";
import { TemporaryDirectory } from "./lab.ts";
import { HostDisk } from "../../lab/hosts/disk.ts";

/** A busy machine is slow. */
const patienceMs = 60_000;
const reachMs = 30_000;
const startMs = 60_000;

/** Allows for packets that a busy machine delays. */
async function reaches(from: Host, to: string): Promise<boolean> {
  const ping = ["ping", "-n", "-q", "-c", "1", "-W", "1", to];
  const answered = () => from.run(ping, { deadlineMs: reachMs }).then(succeeded);
  return await waitFor(answered, `${from.name} does not reach ${to}`);
}

/** None of three packets is answered within a second. */
async function isCutOff(from: Host, to: string): Promise<boolean> {
  const ping = ["ping", "-n", "-q", "-c", "3", "-i", "0.2", "-W", "1", to];
  const { ended } = await from.run(ping, { deadlineMs: reachMs });
  return ended.how === "exit" && ended.code === 1;
}

/** The percentage of pings that are answered. */
async function answersPercent(from: Host, to: string): Promise<number> {
  const ping = ["ping", "-n", "-q", "-c", "500", "-i", "0.002", "-W", "0.3", to];
  const { stdoutTail } = await from.run(ping, { deadlineMs: patienceMs });
  const [, sent, received] = /(\d+) packets transmitted, (\d+) received/.exec(stdoutTail) ?? [];
  return 100 * Number(received) / Number(sent);
}

/** Counts the packets that reach a host, answered or not. */
async function receivedPackets(host: Host): Promise<number> {
  const path = `/sys/class/net/${hostInterface}/statistics/rx_packets`;
  // Only this command shows the /sys of the namespace.
  return Number(await must(["ip", "netns", "exec", host.namespace, "cat", path]));
}

/**
 * A process that dies with its host. Declare it before the network, so that it is disposed of
 * later.
 */
class Guest implements AsyncDisposable {
  #child: Deno.ChildProcess | null = null;

  /** Returns its pid once it has entered the host. */
  async start(host: Host, command: readonly string[]): Promise<number> {
    const [program = "", ...args] = host.command(command);
    this.#child = new Deno.Command(program, { args, stdout: "null", stderr: "null" }).spawn();
    const { pid } = this.#child;
    await waitFor(async () => (await host.pids()).includes(pid), "it is in the host");
    return pid;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#child?.status;
  }
}

function stateOf(pid: number): string {
  return /\) (\S)/.exec(Deno.readTextFileSync(`/proc/${pid}/stat`))?.[1] ?? "";
}

await testWithHosts("hosts reach each other unless the switch drops packets", async (test) => {
  await using network = await HostNetwork.open(3);
  const one = network.host(1);
  const two = network.host(2);
  const three = network.host(3);

  await test.step("all of them reach each other and the client", async () => {
    for (const host of [one, two, three, network.client]) {
      for (const other of [one, two, three, network.client]) {
        assert.ok(await reaches(host, other.address), `${host.name} reaches ${other.name}`);
      }
    }
    assert.ok(await reaches(one, two.address6), "over IPv6");
  });

  await test.step("a one-way partition: requests arrive, replies do not", async () => {
    await network.fault(oneWay("h2", "h1"));
    const before = await receivedPackets(two);
    assert.ok(await isCutOff(one, two.address));
    assert.ok(await receivedPackets(two) > before, "the request arrived");
    assert.ok(await reaches(one, three.address));
    await network.heal();
    assert.ok(await reaches(one, two.address));
  });

  await test.step("partitioned halves and isolated hosts are unreachable", async () => {
    await network.fault(parted(["h1"], ["h2", "h3"]));
    assert.deepEqual(
      await Promise.all([
        isCutOff(one, two.address),
        reaches(two, three.address),
        reaches(network.client, one.address),
      ]),
      [true, true, true],
    );
    await network.heal();
    await network.fault(isolated("h1"));
    assert.deepEqual(
      await Promise.all([
        isCutOff(one, three.address),
        isCutOff(network.client, one.address),
        reaches(network.client, two.address),
      ]),
      [true, true, true],
    );
    await network.heal();
  });

  await test.step("30% of the packets are lost when asked for, and none otherwise", async () => {
    // On a busy machine an answer may be late.
    const whole = await answersPercent(one, two.address);
    assert.ok(whole >= 99, `${whole}% were answered`);
    await network.fault(lossy(30));
    const percent = await answersPercent(one, two.address);
    // Both request and reply must arrive: 0.7 * 0.7, within five standard deviations.
    assert.ok(percent > 38 && percent < 60, `${percent}% were answered`);
    await network.heal();
  });

  await test.step("a pulled cable is seen by its host", async () => {
    await one.unplug();
    await waitFor(async () => {
      return (await must(["ip", "-n", one.namespace, "link"])).includes("NO-CARRIER");
    }, "no carrier");
    assert.ok(await isCutOff(two, one.address));
    await one.plug();
    await waitFor(() => reaches(two, one.address), "the link is back");
  });
});

await testWithHosts(
  "a single port can be blocked, and the test process can join the network",
  async () => {
    await using guest = new Guest();
    await using network = await HostNetwork.open(2);
    const one = network.host(1);
    const two = network.host(2);
    await network.join();
    const program = "for (const port of [8801, 3306]) Deno.serve({ hostname: '0.0.0.0', port }, " +
      "() => new Response('here'))";
    await guest.start(two, [Deno.execPath(), "eval", program]);
    const ask = (port: number, withinMs = 10_000) => {
      const url = `http://${two.address}:${port}/`;
      const text =
        `const answer = await fetch("${url}", { signal: AbortSignal.timeout(${withinMs}) });` +
        "Deno.exit(await answer.text() === 'here' ? 0 : 1)";
      return one.run([Deno.execPath(), "eval", text], { deadlineMs: reachMs }).then(succeeded);
    };
    await waitFor(async () => await ask(8801) && await ask(3306), "it listens");
    await network.fault(portCut(["h1", "h2"], 8801));
    assert.deepEqual([await ask(8801, 2_000), await ask(3306)], [false, true]);
    const answer = await fetch(`http://${two.address}:8801/`, {
      signal: AbortSignal.timeout(reachMs),
    });
    assert.equal(await answer.text(), "here");
  },
);

await testWithHosts("a host freezes, thaws, and loses its power", async () => {
  await using guest = new Guest();
  await using network = await HostNetwork.open(2);
  const one = network.host(1);
  const two = network.host(2);
  const pid = await guest.start(one, ["sleep", "600"]);
  assert.deepEqual(await one.pids(), [pid]);
  await one.signalAll("SIGSTOP");
  await waitFor(() => stateOf(pid) === "T", "it is frozen");
  await one.signalAll("SIGCONT");
  await waitFor(() => stateOf(pid) === "S", "it runs again");
  const { four } = network.virtual;
  await must(["ip", "-n", one.namespace, "addr", "add", `${four}/24`, "dev", hostInterface]);
  await one.powerOff();
  assert.deepEqual([await one.pids(), await one.has(four)], [[], false]);
  assert.ok(await isCutOff(two, one.address));
  await one.powerOn();
  await waitFor(() => reaches(two, one.address), "it is reached again");
});

await testWithHosts("a small disk fills up", async () => {
  await using network = await HostNetwork.open(1);
  const directory = await network.smallDisk("data", 2);
  Deno.writeFileSync(`${directory}/fits`, new Uint8Array(1_000_000));
  assert.throws(
    () => Deno.writeFileSync(`${directory}/not`, new Uint8Array(2_000_000)),
    /No space/,
  );
});

await testWithHosts("a MySQL server runs in a host and clients reach it there", async () => {
  using directory = new TemporaryDirectory();
  await using network = await HostNetwork.open(1);
  const host = network.host(1);
  const made = await createSandbox({
    mysqld: await findMysqld(),
    directory: `${directory.path}/server`,
    cacheDirectory,
    serverId: 1,
    port: 3306,
    bindAddress: "0.0.0.0",
  });
  const sandbox = host.server(made, `${directory.path}/bin`);
  const server = await startSandbox(sandbox, { deadlineMs: startMs });
  assert.deepEqual(await host.pids(), [server.pid]);
  await using connection = await connectAsRoot(sandbox, reachMs);
  await connection.query("SELECT 1", { deadlineMs: reachMs });
  const knock = `(await Deno.connect({ hostname: "${host.address}", port: 3306 })).close()`;
  const knocked = await network.client.run([Deno.execPath(), "eval", knock], {
    deadlineMs: reachMs,
  });
  assert.ok(succeeded(knocked), knocked.stderrTail);
  await host.powerOff();
  assert.equal(checkProcess(server), "dead");
  assert.ok(await sandbox.server.waitGone(server, startMs));
});

/** Namespaces and disks of a process. */
async function leftBy(pid: number): Promise<readonly string[]> {
  const all = [...await listNamespaces(), ...listDisks()];
  return all.filter((name) => name.includes(`xenon-${pid}-`));
}

await testWithHosts("neither a finished run nor a killed one leaves anything behind", async () => {
  {
    await using guest = new Guest();
    await using network = await HostNetwork.open(2);
    await network.join();
    await network.smallDisk("data", 1);
    await guest.start(network.host(1), ["sleep", "600"]);
    assert.equal((await leftBy(Deno.pid)).length, 5);
  }
  assert.deepEqual(await leftBy(Deno.pid), []);
  assert.ok(!(await must(["ip", "-o", "link"])).includes(`xt${Deno.pid}`));

  const made =
    `import { HostNetwork } from "${import.meta.resolve("../../lab/hosts/network.ts")}";` +
    "const network = await HostNetwork.open(1); await network.smallDisk('data', 1);" +
    "Deno.kill(Deno.pid, 'SIGKILL');";
  const child = new Deno.Command(Deno.execPath(), { args: ["eval", made] }).spawn();
  assert.equal((await child.status).signal, "SIGKILL");
  assert.equal((await leftBy(child.pid)).length, 4);
  await sweepDeadRuns();
  assert.deepEqual(await leftBy(child.pid), []);
});

await testWithHosts("a disk is remounted although another mount namespace has it", async () => {
  await using cleanup = new AsyncDisposableStack();
  const disk = await HostDisk.open(`${newRunName()}-disk`);
  cleanup.defer(() => removeDisk(disk.directory));
  Deno.writeTextFileSync(`${disk.directory}/kept`, "synced");
  await disk.sync();
  await using other = new Deno.Command("unshare", { args: ["--mount", "sleep", "600"] }).spawn();
  await waitFor(() => Deno.readTextFileSync(`/proc/${other.pid}/comm`) === "sleep\n");
  await disk.losePower();
  await disk.mountAgain();
  assert.equal(Deno.readTextFileSync(`${disk.directory}/kept`), "synced");
}, await whyNoBreaking());
