/**
 * Write downtime of switchovers under the README's writers, in turns with release 0.9.0. Then this
 * build switches over with each of six faults: the other replica receives slowly, arping starts 120
 * ms late, the successor or the other replica has just returned from a power failure, the login cache is empty, and a scheduled
 * event has run. With the last, the writers connect for each write. Needs root and an idle machine.
 *
 * Options: [--runs 40] [--fault-runs 10] [--with gigabytes,tables,readsPerSecond,connections]
 *          [--faults REGEXP] [--compare-faults] [--logs DIRECTORY] [--starts N [--idle-minutes 15]]
 *
 * `--starts` instead starts N clusters one after the other, and compares the first switchover of each
 * with the later ones. Nothing has logged in to its successor. `--fault-runs 0` omits the faults.
 * Each line says when the longest gap began, by the clock of the agents' logs, which `--logs` saves.
 * `--compare-faults` gives the release the faults too. `--with connections=8` uses empty servers.
 * The exit code is 1 if a write was lost or checksums differ.
 */
import { parseArgs } from "node:util";
import { pause } from "../lib/real_clock.ts";
import { Ledger, longestGap, median } from "../sandbox/ledger.ts";
import { FixedLocator } from "../sandbox/locator.ts";
import { waitFor } from "../sandbox/wait.ts";
import { Workload } from "../sandbox/workload.ts";
import { findMysqld, program } from "../tests/lab/checkout.ts";
import { programOfCommit } from "../tests/lab/commits.ts";
import { must } from "../tests/lab/hosts/cleanup.ts";
import { mysqlPort, type NamespaceNode } from "../tests/lab/hosts/namespace_node.ts";
import { parseProfile, profileLines } from "../tests/lab/profile/profile.ts";
import { conditions, positiveInteger, print, table } from "./measure.ts";
import { saveLogs, verify } from "./production/main.ts";
import { medianAndRange, prepare, type Trial } from "./production/readme.ts";
import { startXenon, type System } from "./production/systems.ts";

interface Scene {
  readonly system: System;
  readonly primary: NamespaceNode;
  readonly target: NamespaceNode;
  readonly other: NamespaceNode;
  /** While this file exists, arping starts late. */
  readonly lateFile: string;
  /** Receives what ends the fault. */
  readonly undo: AsyncDisposableStack;
}

type Fault = (scene: Scene) => Promise<void>;
type Start = (
  name: string,
  program: readonly string[],
  owner: AsyncDisposableStack,
) => Promise<Trial>;

const release = "0.9.0";
const releaseCommit = "b725aba4";
const targetMs = 500;
/** One second of writes. */
const writesAround = 200;
/** Below the writers' rate of binary log, which is about 50 kB a second. */
const slowKilobytesPerSecond = 10;

/** A longer drain delays only new connections, so this row's writers connect for each write. */
const afterEvent = "After an event";

const coldLogins = "Empty login cache";

const faults: Readonly<Record<string, Fault>> = {
  async "Slow replica"({ system: { network }, primary, target, other, undo }) {
    undo.defer(() => network.heal());
    await network.fault([primary, target].map(({ host }) => ({
      from: host.name,
      to: other.host.name,
      fromTcpPort: mysqlPort,
      overKilobytesPerSecond: slowKilobytesPerSecond,
    })));
  },
  async "Late arping"({ lateFile, undo }) {
    await Deno.writeTextFile(lateFile, "");
    undo.defer(() => Deno.remove(lateFile));
  },
  "Restarted successor": ({ system, target }) => cyclePower(system, target),
  "Restarted replica": ({ system, other }) => cyclePower(system, other),
  // An application that uses only the primary has never logged in to the successor.
  async [coldLogins]({ system: { login }, primary }) {
    await primary.sql(`ALTER USER ${login.user} IDENTIFIED BY '${login.password}'`);
  },
  // This comes last, because the scheduler's thread stays as the event leaves it.
  async [afterEvent]({ primary }) {
    await primary.sql("SET GLOBAL event_scheduler = ON");
    await primary.sql("CREATE EVENT xenon_demo.once ON SCHEDULE AT NOW() DO DO 1");
    await waitFor(async () => (await primary.sql("SHOW EVENTS IN xenon_demo")).length === 0);
  },
};

if (import.meta.main) await main(Deno.args);

async function main(args: string[]): Promise<void> {
  const options = {
    runs: { type: "string", default: "40" },
    "fault-runs": { type: "string", default: "10" },
    faults: { type: "string", default: "" },
    "compare-faults": { type: "boolean", default: false },
    with: { type: "string", default: "gigabytes,tables,readsPerSecond,connections" },
    logs: { type: "string" },
    starts: { type: "string" },
    "idle-minutes": { type: "string", default: "0" },
  } as const;
  const { values } = parseArgs({ args, options });
  const runs = positiveInteger("--runs", values.runs);
  const faultRuns = Number(values["fault-runs"]);
  const { connections = 0, ...profile } = parseProfile(values.with);
  const header = await conditions(await findMysqld(), `with ${values.with}`);
  await using stack = new AsyncDisposableStack();
  const lateFile = await wrapArping(stack);
  const start: Start = async (name, program, owner) => {
    const extraLines = profileLines({ connections });
    const system = await startXenon(profile, owner, { extraLines, program });
    const trial: Trial = { name, system, ledger: new Ledger(), connections, idle: null };
    system.resources.defer(() => trial.idle?.[Symbol.asyncDispose]());
    if (values.logs) owner.defer(() => saveLogs(system, `${values.logs}/${name}`));
    return trial;
  };
  if (values.starts !== undefined) {
    const starts = positiveInteger("--starts", values.starts);
    const idleMs = Number(values["idle-minutes"]) * 60_000;
    return print(`\n${header}\n${await measureFirst(start, { starts, idleMs, lateFile })}`);
  }
  const trials = [
    await start("xenon", program, stack),
    await start(release, await programOfCommit(releaseCommit), stack),
  ];
  const lines = [await measureRow("No fault", trials, { runs, lateFile })];
  const titles = Object.keys(faults).filter((title) => new RegExp(values.faults).test(title));
  for (const title of faultRuns > 0 ? titles : []) {
    const chosen = values["compare-faults"] ? trials : trials.slice(0, 1);
    lines.push(await measureRow(title, chosen, { runs: faultRuns, lateFile }));
  }
  for (const { name, system, ledger } of trials) {
    const [lost, checksums] = await verify(system, ledger);
    print(`${name}: ${lost} acknowledged writes lost; checksums: ${checksums}`);
  }
  const columns = ["Write downtime, ms", "xenon", `Above ${targetMs}`, release, "Ratio of medians"];
  print(`\n${header}\n${table(columns, lines)}`);
}

async function cyclePower(system: System, node: NamespaceNode): Promise<void> {
  await node.losePower();
  await node.returnPower();
  await system.heal();
}

/** In production, every switchover is the first: its code, its successor's tables and its logins are cold. */
async function measureFirst(
  start: Start,
  options: { readonly starts: number; readonly idleMs: number; readonly lateFile: string },
): Promise<string> {
  const { starts, idleMs, lateFile } = options;
  const results = { first: [] as number[], cold: [] as number[], later: [] as number[] };
  for (let count = 0; count < starts; count++) {
    await using stack = new AsyncDisposableStack();
    const trial = await start("xenon", program, stack);
    await pause(idleMs);
    results.first.push(await switchOver(trial, coldLogins, lateFile));
    // After this one, both members have run both sides of a switchover.
    await switchOver(trial, "No fault", lateFile);
    for (let round = 0; round < 2; round++) {
      results.later.push(await switchOver(trial, "No fault", lateFile));
      results.cold.push(await switchOver(trial, coldLogins, lateFile));
    }
  }
  const rows = [
    ["The first", results.first],
    ["Later, with an empty login cache", results.cold],
    ["Later", results.later],
  ] as const;
  return table(
    ["Switchover", "Write downtime, ms", "Ratio of medians"],
    rows.map(([title, list]) => [
      title,
      medianAndRange(list),
      (median(list) / median(results.later)).toFixed(2),
    ]),
  );
}

/** The agents inherit this process's PATH. Returns the file that delays arping while it exists. */
async function wrapArping(stack: AsyncDisposableStack): Promise<string> {
  const arping = (await must(["sh", "-c", "command -v arping"])).trim();
  const directory = Deno.makeTempDirSync({ prefix: "xenon-arping-" });
  stack.defer(() => Deno.removeSync(directory, { recursive: true }));
  const script = `#!/bin/sh\n[ -e '${directory}/late' ] && sleep 0.12\nexec '${arping}' "$@"\n`;
  Deno.writeTextFileSync(`${directory}/arping`, script, { mode: 0o755 });
  Deno.env.set("PATH", `${directory}:${Deno.env.get("PATH")}`);
  return `${directory}/late`;
}

async function measureRow(
  title: string,
  trials: readonly Trial[],
  { runs, lateFile }: { readonly runs: number; readonly lateFile: string },
): Promise<readonly string[]> {
  const results = new Map(trials.map((trial) => [trial, [] as number[]]));
  for (let run = 0; run < runs; run++) {
    for (const trial of run % 2 === 0 ? trials : trials.toReversed()) {
      results.get(trial)?.push(await switchOver(trial, title, lateFile));
    }
  }
  const [own = [], released] = results.values();
  const comparison = released
    ? [medianAndRange(released), (median(own) / median(released)).toFixed(2)]
    : ["", ""];
  const above = `${own.filter((ms) => ms > targetMs).length} of ${runs}`;
  return [title, medianAndRange(own), above, ...comparison];
}

/** Prints the longest gap between two acknowledged writes, and returns its length. */
async function switchOver(trial: Trial, title: string, lateFile: string): Promise<number> {
  const { name, system, ledger } = trial;
  const cluster = system.cluster!;
  const { login: account } = await prepare(trial);
  const { primary, replicas: [target, other] } = await cluster.roles();
  await using undo = new AsyncDisposableStack();
  const locator = new FixedLocator(cluster.vipEndpoint);
  const patient = title === afterEvent && { patient: true } as const;
  const clients = { writers: 8, everyMs: 40, timeoutMs: 10_000, ...patient };
  await using workload = new Workload({ ...clients, ledger, locator, account, ownsLocator: true });
  workload.start();
  await faults[title]?.({ system, primary, target: target!, other: other!, lateFile, undo });
  await workload.waitForWrites(writesAround);
  const fromAt = performance.now();
  await primary.xenonOk("switchover", "--yes", "--to", target!.id);
  // The old primary closes its idle sessions later, which can stall commits too.
  await workload.waitForWrites(2 * writesAround);
  const gap = longestGap(ledger.acknowledged, { fromAt, untilAt: performance.now() });
  await workload.stop();
  await undo.disposeAsync();
  await system.heal();
  const began = new Date(Date.now() - (performance.now() - gap.fromAt)).toISOString();
  const ms = Math.round(gap.ms);
  print(
    `${name}: ${title}: ${ms} ms from ${began}, ${Math.round(gap.fromAt - fromAt)} ms after the ` +
      `command began; ${primary.host.name} to ${target!.host.name}; ` +
      `${workload.errors.length} client errors${ms > targetMs ? "; LONG" : ""}`,
  );
  return ms;
}
