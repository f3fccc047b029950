/** The virtual IP for the user mysql, with real sudo and ip(8), on a host without a server. */
import assert from "node:assert/strict";
import { SudoIp } from "../../../agent/features/routing/vip/sudo_ip.ts";
import {
  changesOf,
  forgetCommand,
  sudoBatchCommand,
} from "../../../agent/features/routing/vip/vip_commands.ts";
import { outputOf } from "../../../sandbox/cluster_node.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { type ProcessResult, succeeded } from "../../../lib/process.ts";
import { FakeClock } from "../../fakes/clock.ts";
import { hostInterface, HostNetwork } from "../../lab/hosts/network.ts";
import { PackagedHost, whyNoPackagedHosts } from "../../lab/hosts/packaged_host.ts";
import { whyMissing } from "../../programs.ts";
import { testWithHosts, whyNoBreaking } from "../support/hosts.ts";

const executable = Deno.env.get("XENON_PROGRAM") ?? "";
const asMysql = ["setpriv", "--reuid=mysql", "--regid=mysql", "--clear-groups", "--reset-env"];
const limit = { deadlineMs: 120_000 };
const home = "/var/home/mysql";
const address = "192.0.2.9";
const sudoers = "/etc/sudoers.d/mysql";

const blocker = (executable === "" ? "set XENON_PROGRAM to the result of: make build" : null) ??
  whyMissing("sudo") ?? await whyNoBreaking() ?? await whyNoPackagedHosts();

await testWithHosts("the virtual IP through sudo", async (test) => {
  await using network = await HostNetwork.open(1);
  const host = network.host(1);
  const place = { host, disk: await network.disk(host), name: host.name };
  const system = new PackagedHost({ ...place, unpacked: null, others: [] });
  await system.install();
  const prepare = `
    sed -i '/^mysql:/s|:/nonexistent:.*|:${home}:/bin/bash|' /etc/passwd
    grep -q ^mysql: /etc/shadow || echo 'mysql:*:19000::::::' >> /etc/shadow
    echo 'Defaults logfile=/var/log/sudo.log, loglinelen=0' > /etc/sudoers.d/log
    install -d -o mysql ${home}
    install -o mysql "$0" ${home}/xenon`;
  await system.must(["sh", "-ec", prepare, executable]);
  await test.step("commands name the sudoers line, and use it", () => commands(system));
  await test.step("one process reports each result, in order", () => oneProcess(system));
  await test.step("it follows an interface that was created again", () => recreated(system));
  await test.step("a refusal is reported, and not repeated at once", () => refused(system));
}, blocker);

function xenon(system: PackagedHost, ...words: readonly string[]): Promise<ProcessResult> {
  return system.run([...asMysql, "env", "-C", home, "./xenon", ...words], limit);
}

async function commands(system: PackagedHost): Promise<void> {
  const hook = (verb: string) => `sudo ip a ${verb} ${address}/24 dev ${hostInterface}`;
  const raft = { "leader-start-command": hook("a"), "leader-stop-command": hook("d") };
  const paths = { rpc: { "secret-file": `${home}/secret` } };
  const state = { "meta-datadir": `${home}/state` };
  system.write(`${home}/xenon.json`, JSON.stringify({ raft: { ...raft, ...state }, ...paths }));
  system.write(`${home}/secret`, "0123456789abcdef".repeat(4), 0o600);
  const asRoot = ["env", "-C", home, "./xenon", "config", "convert", "xenon.json", "--to", "x"];
  outputOf(await system.run(asRoot, limit));
  await system.must(["chown", "-R", "mysql", home]);
  const check = async () => {
    const { stdoutTail } = await xenon(system, "config", "check", "x", "-o", "json");
    const findings: { severity: string; sentence: string }[] = JSON.parse(stdoutTail).findings;
    return findings.filter(({ sentence }) => sentence.startsWith("vip.address"));
  };
  const converts = async () =>
    /^\[vip]$/m.test((await xenon(system, "config", "convert", "xenon.json")).stdoutTail);

  const [problem] = await check();
  assert.equal(problem?.severity, "problem");
  const line = /"(mysql ALL[^"]+)"/.exec(problem.sentence)?.[1] ?? "no sudoers line";
  const start = await xenon(system, "agent", "--config", "x");
  assert.ok(!succeeded(start) && start.stderrTail.includes(line), start.stderrTail);
  system.write(sudoers, `mysql ALL=(ALL) NOPASSWD: /usr/sbin/${hook("a").slice(5)}\n`, 0o440);
  assert.equal(await converts(), false, "a line with arguments permits only the hooks");
  const { stdoutTail: kept } = await xenon(system, "config", "check", "xenon.json");
  assert.ok(kept.includes(line), kept);

  system.write(sudoers, `Defaults requiretty\n${line}\n`, 0o440);
  const [needsTerminal] = await check();
  const exemption = /"(Defaults[^"]+)"/.exec(needsTerminal?.sentence ?? "")?.[1];
  system.write(sudoers, `Defaults requiretty\n${line}\n${exemption}\n`, 0o440);
  assert.deepEqual((await check()).map(({ severity }) => severity), ["warning"]);
  assert.equal(await converts(), true);

  // A copy has no file capabilities.
  const replace = "cp /usr/bin/arping /var/arping; mount --bind /var/arping /usr/bin/arping";
  await system.must(["sh", "-ec", replace]);
  assert.equal(await converts(), false);
  const advice = (await check()).map(({ sentence }) => /run as root: (.*)/.exec(sentence)?.[1]);
  await system.must(["sh", "-c", advice.join("")]);
  assert.equal(await converts(), true);
}

function open(system: PackagedHost, clock: FakeClock): SudoIp {
  system.write("/var/log/sudo.log", "");
  return new SudoIp(clock, system.command([...asMysql, ...sudoBatchCommand]));
}

function sudoCalls(system: PackagedHost): number {
  return Deno.readTextFileSync(system.path("/var/log/sudo.log")).split("COMMAND=").length - 1;
}

const add = (name = hostInterface) => [`addr replace ${address}/32 dev ${name}`];
const remove = (name = hostInterface) => [`addr del ${address}/32 dev ${name}`];
const batches = (system: PackagedHost) => system.processes(/^\S*ip -force -batch/);

/**
 * Stops a process and its parents on the host, and returns a function that resumes them. sudo and
 * nsenter stop themselves when they find their child stopped, which they may do after the SIGCONT.
 * So each parent must have stopped before its child does, and is resumed after it.
 */
async function freezeWithParents(system: PackagedHost, pid: number): Promise<() => void> {
  const field = (one: number, name: string) =>
    new RegExp(`^${name}:\\s+(\\S+)`, "m").exec(Deno.readTextFileSync(`/proc/${one}/status`))?.[1];
  const onHost = await system.host.pids();
  const childFirst: number[] = [];
  for (let one = pid; onHost.includes(one); one = Number(field(one, "PPid"))) childFirst.push(one);
  for (const one of childFirst.toReversed()) {
    Deno.kill(one, "SIGSTOP");
    await waitFor(() => field(one, "State") === "T");
  }
  return () => childFirst.forEach((one) => Deno.kill(one, "SIGCONT"));
}

async function oneProcess(system: PackagedHost): Promise<void> {
  const clock = new FakeClock();
  {
    using sudo = open(system, clock);
    for (let count = 0; count < 100; count++) assert.ok(succeeded(await sudo.run(add(), limit)));
    assert.ok(await system.host.has(address));
    const forget = changesOf({ command: forgetCommand({ address, interface: hostInterface }) });
    assert.equal(forget.length, 1);
    assert.ok(succeeded(await sudo.run(forget, limit)), "the neighbor entry may be absent");
    const failed = await sudo.run([...add("absent0"), ...add()], limit);
    assert.ok(!succeeded(failed));
    assert.equal(failed.stderrTail, 'Cannot find device "absent0"');

    const [pid = NaN] = await batches(system);
    const resume = await freezeWithParents(system, pid);
    const late = sudo.run(add(), { deadlineMs: 1_000 });
    await clock.advance(1_000);
    assert.equal((await late).ended.how, "timeout");
    const removal = sudo.run(remove(), limit);
    resume();
    assert.ok(succeeded(await removal));
    assert.ok(!await system.host.has(address));
    assert.equal(sudoCalls(system), 1);

    await clock.advance(60_000);
    Deno.kill(pid, "SIGKILL");
    await waitFor(async () => (await batches(system)).some((other) => other !== pid));
    assert.ok(succeeded(await sudo.run(add(), limit)));
    assert.ok(succeeded(await sudo.run(remove(), limit)));
  }
  await waitFor(async () => (await batches(system)).length === 0);
}

async function recreated(system: PackagedHost): Promise<void> {
  const clock = new FakeClock();
  const create = ["ip", "link", "add", "bond7", "type", "bridge"];
  await system.must(create);
  {
    using sudo = open(system, clock);
    assert.ok(succeeded(await sudo.run(add("bond7"), limit)));
    await system.must(["ip", "link", "del", "bond7"]);
    await system.must(create);
    await clock.advance(60_000);
    const result = await sudo.run(add("bond7"), limit);
    assert.ok(succeeded(result), result.stderrTail);
    assert.match(await system.must(["ip", "addr", "show", "dev", "bond7"]), /192\.0\.2\.9/);
  }
  await waitFor(async () => (await batches(system)).length === 0);
}

async function refused(system: PackagedHost): Promise<void> {
  const clock = new FakeClock();
  const line = Deno.readTextFileSync(system.path(sudoers));
  system.write(sudoers, "");
  {
    using sudo = open(system, clock);
    for (let count = 0; count < 10; count++) {
      const result = await sudo.run(add(), limit);
      assert.ok(!succeeded(result));
      assert.match(result.stderrTail, /^sudo: /);
    }
    assert.equal(sudoCalls(system), 1);
    assert.match(sudo.check() ?? "", /^sudo: /);
    system.write(sudoers, line);
    await clock.advance(5_000);
    await waitFor(() => sudo.check() === null);
    assert.ok(succeeded(await sudo.run(add(), limit)));
  }
  await waitFor(async () => (await batches(system)).length === 0);
}
