/**
 * Runs random events under sysbench against a cluster with all features, then checks the data and a
 * restore. It fails on a lost write, a needless failover or kill, a failed command, a manual
 * intervention, or an agent whose memory grows.
 *
 *     deno run -A tests/soak/main.ts [--minutes 60] [--only REGEXP]
 */
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { parseArgs } from "node:util";
import { type Results, sysbenchLoad } from "../../bench/clients/loads.ts";
import { print } from "../../bench/measure.ts";
import { assertSafe, catchUp } from "../../sandbox/safety.ts";
import { waitFor } from "../../sandbox/wait.ts";
import { probesName, tableName } from "../../sandbox/workload.ts";
import { succeeded } from "../../lib/process.ts";
import { messageOf } from "../../lib/text.ts";
import { Connection } from "../../mysql/client/client.ts";
import { type DebianHost, whyNoDebianHosts } from "../live/install/debian_hosts.ts";
import { clientFileIn } from "../live/recovery/repository_steps.ts";
import { readTreeMeter } from "../../bench/process_use.ts";
import { whyMissing } from "../programs.ts";
import { agentOf, Deployment } from "./deployment.ts";
import { events, powerFailure, replacement, shuffledEvents, type SoakEvent } from "./events.ts";
import { jobMs, largeTable } from "./heavy_load.ts";
import { myisamTable, MyisamWriter } from "./myisam_writer.ts";
import { unloggedTable } from "./unlogged_writes.ts";
import { extraGtidsOf, setSemiSync, waitUntilApplied } from "./unmanaged_replica.ts";
import { describeUse, memoryOverTime, type Sample, useByRole, usesOf } from "./resource_use.ts";

const recoveryMs = 180_000;
const waitUntilHealthy = `xenon status --wait --timeout ${recoveryMs / 1_000}`;
/** Low enough for two cores: sysbench exits once 131,072 requests are overdue. */
const writesPerSecond = 50;
/** Five seconds of the load, so that a late failover is counted for the event that caused it. */
const writesBetweenEvents = 5 * writesPerSecond;
/** Of the events, during which the unmanaged replica acknowledges commits. */
const outsiderShare = 1 / 3;
/** Unless the event names one of them, it leaves the members equal and visible to the clients. */
const falseAlarms = "objects_differ|unlogged_writes|events_disabled|load_balancer_missing";

interface Run {
  readonly deployment: Deployment;
  readonly results: Results;
  readonly samples: Sample[];
  /** The names of the events so far. */
  readonly started: string[];
  /** The agents' log lines about killed servers. */
  readonly kills: Set<string>;
  /** Their lines with one of `falseAlarms`. */
  readonly alarms: Set<string>;
  readonly failures: {
    needlessFailovers: number;
    needlessKills: number;
    failedCommands: number;
    interventions: number;
    falseAlarms: number;
  };
}

if (import.meta.main) Deno.exit(await main());

async function main(): Promise<number> {
  const { values } = parseArgs({
    args: Deno.args,
    options: { minutes: { type: "string", default: "60" }, only: { type: "string", default: "" } },
  });
  const minutes = Number(values.minutes);
  assert.ok(minutes > 0, "--minutes takes a positive number");
  const chosen = events.filter(({ name }) => new RegExp(values.only).test(name));
  assert.ok(chosen.length > 0, "--only matches no event of tests/soak/events.ts");
  const missing = whyNoDebianHosts() ?? whyMissing("sysbench") ?? whyMissing("haproxy") ??
    whyMissing("age");
  assert.ok(missing === null, `${missing}`);

  await using stack = new AsyncDisposableStack();
  // The hosts would outlive a process that a signal ends.
  const interrupted = new Promise<number>((resolve) => {
    for (const signal of ["SIGINT", "SIGTERM"] as const) {
      Deno.addSignalListener(signal, () => resolve(130));
    }
  });
  const deployment = await Deployment.start(stack);
  stack.defer(() => saveLogs(deployment));
  const finished = deployment.setUp(stack).then(() => soak(deployment, minutes, chosen));
  return await Promise.race([interrupted, finished]);
}

async function soak(
  deployment: Deployment,
  minutes: number,
  chosen: readonly SoakEvent[],
): Promise<number> {
  print(await deployment.xenon("version"));
  // This includes the first backup.
  await waitUntilArchived(deployment, jobMs);
  const load = sysbenchLoad(deployment.target, writesPerSecond);
  const { results } = load;
  await using myisam = new MyisamWriter(deployment.target);
  const failures = {
    needlessFailovers: 0,
    needlessKills: 0,
    failedCommands: 0,
    interventions: 0,
    falseAlarms: 0,
  };
  const run: Run = {
    deployment,
    results,
    samples: [],
    started: [],
    kills: new Set(),
    alarms: new Set(),
    failures,
  };
  let agentProcesses: number;
  try {
    await runEvents(run, minutes, chosen);
    const own = run.samples.filter(({ id }) => id === deployment.longLived.name);
    agentProcesses = new Set(own.map(({ invocation }) => invocation)).size;
    await closeMyisamTable(deployment, myisam);
    await runEvent(run, powerFailure, (await deployment.primary()).host);
  } finally {
    await load[Symbol.asyncDispose]();
    report(run);
  }
  await checkWrites(deployment, tableName, results.succeeded.map(({ number }) => number));
  await checkWrites(deployment, myisamTable, myisam.acknowledged);
  print(`${results.failed.length} client errors`);
  await checkUnmanaged(deployment);
  await checkRestore(deployment);
  const { name } = deployment.longLived;
  assert.equal(
    agentProcesses,
    1,
    `The agent of ${name} was restarted, which can hide a memory leak`,
  );
  const memoryGrows = usesOf(run.samples).some(({ grows }) => grows);
  return memoryGrows || Object.values(failures).some((count) => count > 0) ? 1 : 0;
}

/** A power failure of all hosts can lose the rows of an open MyISAM table, as the manual says. */
async function closeMyisamTable(deployment: Deployment, writer: MyisamWriter): Promise<void> {
  await writer[Symbol.asyncDispose]();
  await catchUp((await deployment.primary()).host, deployment.members, recoveryMs / 1_000);
  for (const host of deployment.members) {
    await host.must(`mysql -e 'FLUSH LOCAL TABLES ${myisamTable}'; sync -f /var/lib/mysql`);
  }
}

async function runEvents(run: Run, minutes: number, chosen: readonly SoakEvent[]): Promise<void> {
  const { deployment } = run;
  await recover(run);
  run.failures.needlessKills += await collectKills(run);
  const startedAt = performance.now();
  const progress = () => (performance.now() - startedAt) / (60_000 * minutes);
  const first = deployment.hosts.host(1);
  for (const event of shuffledEvents(chosen)) {
    await setSemiSync(deployment, Math.random() < outsiderShare);
    await runEvent(run, event, await chooseTarget(deployment, event));
    if (progress() >= 0.5 && first.powered) await runEvent(run, replacement, first);
    if (progress() >= 1) break;
  }
}

/** The primary is twice as likely as a replica. */
async function chooseTarget(
  deployment: Deployment,
  { restartsAgent, needsPrimary }: SoakEvent,
): Promise<DebianHost> {
  const hosts = [(await deployment.primary()).host, ...needsPrimary ? [] : deployment.members]
    .filter((host) => !restartsAgent || host !== deployment.longLived);
  const target = hosts[Math.floor(Math.random() * hosts.length)];
  assert.ok(target !== undefined);
  return target;
}

async function runEvent(run: Run, event: SoakEvent, target: DebianHost): Promise<void> {
  const { deployment, results, failures } = run;
  const before = await deployment.primary();
  const onPrimary = target === before.host;
  const startedAt = performance.now();
  const errorsBefore = results.failed.length;
  const role = onPrimary ? "primary" : "replica";
  print(`${new Date().toISOString()} ${target.name} (${role}): ${event.name}`);
  run.started.push(event.name);
  try {
    await event.run(target, deployment);
  } catch (error) {
    failures.failedCommands++;
    print(`  FAILED: ${messageOf(error)}`);
  }
  await recover(run);
  const after = await deployment.primary();
  const mayChange =
    { never: false, "if it is the target": onPrimary, always: true }[event.changesPrimary];
  if (after.term !== before.term && !mayChange) {
    failures.needlessFailovers++;
    print(`  NEEDLESS FAILOVER from term ${before.term} to ${after.term}`);
  }
  const kills = await collectKills(run);
  const mayKill = event.changesPrimary === "if it is the target" && onPrimary;
  if (!mayKill) failures.needlessKills += kills;
  if (event.warning) {
    const warnings = { pattern: event.warning, label: "expected", seen: run.alarms };
    await collectLines({ members: [target] }, warnings);
  }
  const alarms = { pattern: falseAlarms, label: "FALSE ALARM", seen: run.alarms };
  failures.falseAlarms += await collectLines(deployment, alarms);
  const seconds = Math.round((performance.now() - startedAt) / 1_000);
  const stallMs = Math.round(results.longestStallMs(startedAt));
  print(
    `  ${seconds} s, primary ${after.host.name}, longest stall ${stallMs} ms, ` +
      `${results.failed.length - errorsBefore} client errors`,
  );
}

/** Waits for writes and a healthy cluster. It rebuilds a diverged member, as an operator would. */
async function recover({ deployment, results, samples, failures }: Run): Promise<void> {
  const wanted = results.succeeded.length + writesBetweenEvents;
  await waitFor(() => results.succeeded.length >= wanted, "writes have stopped", recoveryMs);
  const status = await deployment.longLived.run(waitUntilHealthy);
  if (!succeeded(status)) {
    failures.interventions++;
    print(`  MANUAL INTERVENTION:\n${status.stdoutTail}${status.stderrTail}`);
    for (const host of deployment.members) {
      const diverged = (await agentOf(host).status())?.role === "INVALID";
      if (diverged) await host.must("xenon mysql rebuildme --force");
    }
    await deployment.longLived.must(waitUntilHealthy);
  }
  await deployment.restoreConnections();
  await waitUntilApplied(deployment.unmanaged, (await deployment.primary()).host);
  for (const host of deployment.members) samples.push(await sampleAgent(host));
}

function collectKills({ deployment, kills }: Run): Promise<number> {
  return collectLines(deployment, { pattern: "Killing the server", label: "KILLED", seen: kills });
}

/** Prints and counts new log lines. It runs after each event, because a power loss shortens the journal. */
async function collectLines(
  { members }: Pick<Deployment, "members">,
  { pattern, label, seen }: {
    readonly pattern: string;
    readonly label: string;
    readonly seen: Set<string>;
  },
): Promise<number> {
  const before = seen.size;
  for (const host of members) {
    const lines = await host.must(
      `journalctl -u xenon -o short-precise >/run/agent.log\ngrep -E '${pattern}' /run/agent.log | tail`,
    );
    for (const line of lines.split("\n").filter((line) => line !== "" && !seen.has(line))) {
      seen.add(line);
      print(`  ${label}: ${line}`);
    }
  }
  return seen.size - before;
}

async function sampleAgent(host: DebianHost): Promise<Sample> {
  const property = (name: string) => host.must(`systemctl show --property=${name} --value xenon`);
  const pid = Number(await property("MainPID"));
  const read = (name: string) => Deno.readTextFileSync(host.systemd.path(`/proc/${pid}/${name}`));
  return {
    id: host.name,
    invocation: await property("InvocationID"),
    role: (await agentOf(host).status())?.role ?? null,
    at: performance.now(),
    statusText: read("status"),
    statText: read("stat"),
    withChildren: readTreeMeter(pid, host.systemd.path("/proc")),
  };
}

function report({ started, kills, failures, samples }: Run): void {
  print(
    `${started.length} events, ${failures.needlessFailovers} needless failovers, ` +
      `${kills.size} servers killed by xenon (${failures.needlessKills} needlessly), ` +
      `${failures.failedCommands} failed commands, ${failures.interventions} manual interventions, ` +
      `${failures.falseAlarms} false alarms`,
  );
  for (const { name } of [...events, replacement, powerFailure]) {
    if (!started.includes(name)) print(`NOT RUN: ${name}`);
  }
  for (const line of [...memoryOverTime(samples), ...usesOf(samples).map(describeUse)]) print(line);
  for (const line of useByRole(samples)) print(line);
}

async function checkWrites(
  { target }: Deployment,
  table: string,
  acknowledged: readonly number[],
): Promise<void> {
  assert.ok(acknowledged.length > 0, `Nothing was written to ${table}`);
  await using connection = await Connection.connect({ ...target, connectMs: recoveryMs });
  const rows = await connection.query(`SELECT number FROM ${table}`, {
    deadlineMs: recoveryMs,
  });
  const present = new Set(rows.map((row) => Number(row["number"])));
  const lost = acknowledged.filter((number) => !present.has(number)).length;
  print(`${table}: ${acknowledged.length} acknowledged writes, ${lost} lost`);
  assertSafe(lost === 0, `${lost} acknowledged writes to ${table} are lost`);
}

/** A reader of the virtual IP can receive transactions that a failover discards. */
async function checkUnmanaged(deployment: Deployment): Promise<void> {
  const { unmanaged } = deployment;
  const { host: primary } = await deployment.primary();
  await waitUntilApplied(unmanaged, primary);
  const extra = await extraGtidsOf(unmanaged, primary);
  if (extra !== "") print(`The unmanaged replica has discarded transactions: ${extra}`);
  const tables = extra === "" ? [tableName, myisamTable, largeTable] : [largeTable];
  const checksum = `mysql -Ne 'CHECKSUM TABLE ${tables}'`;
  const [own, wanted] = await Promise.all([unmanaged.must(checksum), primary.must(checksum)]);
  assertSafe(own === wanted, `The unmanaged replica has ${own}, and the primary has ${wanted}`);
  print(`The unmanaged replica has the primary's checksums of ${tables.join(", ")}`);
}

async function checkRestore(deployment: Deployment): Promise<void> {
  await waitUntilArchived(deployment, recoveryMs);
  const { host: primary } = await deployment.primary();
  const repeated = await primary.must(
    "mysql -Ne 'SELECT name FROM past.runs GROUP BY name HAVING COUNT(*) > 1'",
  );
  assertSafe(repeated === "", `these events have run twice: ${repeated}`);
  const executed = await primary.must("mysql --raw -Ne 'SELECT @@gtid_executed'");
  const login = clientFileIn(await deployment.xenon("restore --latest"));
  const checksum = `CHECKSUM TABLE ${tableName}, ${largeTable}, ${myisamTable}, ${unloggedTable}`;
  const restored = await deployment.longLived.must(
    `mysql --defaults-file=${login} -Ne '${checksum}'`,
  );
  for (const host of deployment.members) {
    const own = await host.must(
      `mysql -Ne "DO WAIT_FOR_EXECUTED_GTID_SET('${executed}'); ${checksum}"`,
    );
    assertSafe(own === restored, `${host.name} has ${own}, and the restore has ${restored}`);
  }
  print(`All members and the restore have the same checksum: ${restored}`);
}

/** Waits until this moment can be restored. Only a later transaction extends the listed range past it. */
async function waitUntilArchived(deployment: Deployment, deadlineMs: number): Promise<void> {
  const { host } = await deployment.primary();
  const now = Date.now();
  await waitFor(
    async () => {
      await host.must(`mysql -e 'INSERT INTO ${probesName} VALUES ()'`);
      if (!succeeded(await host.run("xenon backup list -o json >backups.json"))) return false;
      const { ranges } = JSON.parse(Deno.readTextFileSync(host.systemd.path("/root/backups.json")));
      return Date.parse(ranges.at(-1)?.to) > now;
    },
    "the repository lacks the last transactions",
    deadlineMs,
  );
}

async function saveLogs({ hosts }: Deployment): Promise<void> {
  const directory = new URL("../../.cache/soak", import.meta.url).pathname;
  rmSync(directory, { recursive: true, force: true });
  Deno.mkdirSync(directory, { recursive: true });
  for (const host of hosts.all.filter(({ powered }) => powered)) {
    await host.run("journalctl -o short-precise | cat - /var/log/mysql/error.log >all.log");
    Deno.copyFileSync(host.systemd.path("/root/all.log"), `${directory}/${host.name}.log`);
  }
  print(`The logs are in ${directory}`);
}
