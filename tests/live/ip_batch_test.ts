/** The ip(8) that stays for the renewals of a virtual address, in the kernel of a real host. */
import assert from "node:assert/strict";
import { whyFailed } from "../../agent/vip/announcer.ts";
import { IpBatch } from "../../agent/vip/ip_batch.ts";
import { poll } from "../../lab/lab.ts";
import { type ProcessResult, succeeded } from "../../lib/process.ts";
import { type Host, hostInterface, HostNetwork, testWithHosts } from "./hosts.ts";
import { must } from "./hosts_sweep.ts";

const patienceMs = 30_000;
/** Longer than the test: what is seen here is the command, not the lease. */
const leaseMs = 600_000;
const limits = { deadlineMs: patienceMs, signal: new AbortController().signal };

/** A standing ip in a host where nothing else runs. */
class Stand implements AsyncDisposable {
  readonly ip: IpBatch;
  readonly #host: Host;

  constructor(host: Host, address: string, name = hostInterface) {
    const vip = { address, prefix: address.includes(":") ? 64 : 24, interface: name, leaseMs };
    this.#host = host;
    this.ip = new IpBatch(vip, host.command([]));
  }

  /** A renewal, as soon as it is ready for one. */
  async renew(): Promise<ProcessResult> {
    this.ip.standBy();
    const result = await poll(patienceMs, async () => await this.ip.add(leaseMs, limits));
    assert.ok(result, "it gets ready");
    return result;
  }

  /** Its process, once that is the only one. */
  async pid(): Promise<number> {
    const [pid = 0] = await this.#processes(1);
    return pid;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.ip.end();
    await this.#processes(0);
  }

  async #processes(count: number): Promise<readonly number[]> {
    const found = await poll(patienceMs, async () => {
      const pids = (await must(["ip", "netns", "pids", this.#host.namespace])).match(/\d+/g) ?? [];
      return pids.length === count ? pids.map(Number) : null;
    });
    assert.ok(found, `${count} processes in the host`);
    return found;
  }
}

await testWithHosts("one ip renews the address many times", async (test) => {
  await using network = await HostNetwork.open(1);
  const [host] = network.hosts;
  assert.ok(host);
  const ip = (...words: string[]) => must(["ip", "-n", host.namespace, ...words]);

  for (const address of ["192.0.2.7", "2001:db8::7"]) {
    await test.step(`${address} is there when the renewal has ended`, async () => {
      await using stand = new Stand(host, address);
      assert.equal(stand.ip.add(leaseMs, limits), null, "nothing is tried before it is ready");
      assert.ok(succeeded(await stand.renew()));
      assert.match(await ip("addr", "show", "to", address), /valid_lft (600|5\d\d)sec/);
    });
  }

  await test.step("it is replaced before it has grown", async () => {
    await using stand = new Stand(host, "192.0.2.8");
    await stand.renew();
    const first = await stand.pid();
    for (let done = 1; done < 150; done++) assert.ok(succeeded(await stand.renew()));
    assert.equal(await stand.pid(), first);
    assert.ok(succeeded(await stand.renew()));
    assert.notEqual(await stand.pid(), first);
  });

  await test.step("a failure has the words of ip, and an interface that is made anew is found", async () => {
    const make = async () => {
      await ip("link", "add", "spare", "up", "type", "veth", "peer", "name", "other");
      await ip("link", "set", "other", "up");
    };
    await make();
    await using stand = new Stand(host, "198.51.100.7", "spare");
    await stand.renew();
    await ip("link", "del", "spare");
    const failed = await stand.renew();
    assert.ok(!succeeded(failed));
    assert.match(whyFailed(failed), /Device not found|No such device/);
    await make();
    assert.ok(succeeded(await stand.renew()));
  });

  for (const how of ["aborted", "timeout"] as const) {
    await test.step(`one that hangs never adds the address later: ${how}`, async () => {
      await using stand = new Stand(host, "192.0.2.9");
      await stand.renew();
      await ip("addr", "del", "192.0.2.9/32", "dev", hostInterface);
      const pid = await stand.pid();
      Deno.kill(pid, "SIGSTOP");
      const abort = new AbortController();
      const deadlineMs = how === "timeout" ? 100 : patienceMs;
      const renewal = stand.ip.add(leaseMs, { deadlineMs, signal: abort.signal });
      if (how === "aborted") abort.abort();
      assert.equal((await renewal)?.ended.how, how);
      assert.throws(() => Deno.kill(pid, "SIGCONT"), Deno.errors.NotFound);
      assert.equal((await ip("addr", "show", "to", "192.0.2.9")).trim(), "");
    });
  }
});
