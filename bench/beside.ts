/**
 * Compares the write downtime of xenon and of a tuned Group Replication, with the same faults and
 * load, one after the other in one run. Both use the machine's disk, with its real fsync cost.
 *
 *     deno run -A bench/beside.ts [--fault NAME]... [--runs 3] [--writers 8] [--mixed] [--freeze-ms 10000]
 *
 * `--mixed` adds 1 MB rows and long transactions.
 */
import { parseArgs } from "node:util";
import { findMysqld, templateDirectory } from "../cmd/demo/find_mysqld.ts";
import { Ledger, longestGap, median } from "../lab/ledger.ts";
import { tableName, Workload } from "../lab/workload.ts";
import { createEnvironment } from "../cmd/real/environment.ts";
import { connectAsRoot } from "../lab/sandbox.ts";
import { pause } from "../lib/real_clock.ts";
import { faultNamed } from "./fault_list.ts";
import { GroupLab, GroupLocator } from "./group_replication.ts";
import { HeavyLoad } from "./heavy_load.ts";
import { conditions, medianAndMax, nextWrite, print, table } from "./measure.ts";
import { LabRunner } from "./runner.ts";

const calmMs = 1_500;
const settleMs = 3_000;
const statementMs = 10_000;

interface Load {
  readonly writers: number;
  readonly mixed: boolean;
  readonly freezeMs: number;
}

interface Found {
  readonly fault: string;
  readonly outageMs: number;
  readonly lost: number;
}

/** How to inject a fault of `fault_list.ts` into a replication group. */
const onGroup: Readonly<Record<string, (lab: GroupLab, load: Load) => Promise<void>>> = {
  "mysqld-kill": async (lab) => {
    const process = await (await lab.primary()).server.identify();
    if (process !== null) Deno.kill(process.pid, "SIGKILL");
    await pause(settleMs);
  },
  "mysqld-freeze": async (lab, { freezeMs }) => {
    const process = await (await lab.primary()).server.identify();
    if (process === null) return;
    Deno.kill(process.pid, "SIGSTOP");
    try {
      await pause(freezeMs);
    } finally {
      // Kill it, as an agent would. After SIGCONT it would still claim to be the primary.
      Deno.kill(process.pid, "SIGKILL");
    }
    await pause(settleMs);
  },
  "trytoleader": (lab) => lab.handOver(),
};

if (import.meta.main) await main(Deno.args);

async function main(words: readonly string[]): Promise<void> {
  const { values } = parseArgs({
    args: [...words],
    options: {
      fault: { type: "string", multiple: true, default: Object.keys(onGroup) },
      runs: { type: "string", default: "3" },
      writers: { type: "string", default: "8" },
      "freeze-ms": { type: "string", default: "10000" },
      mixed: { type: "boolean", default: false },
    },
  });
  const unknown = values.fault.find((name) => !(name in onGroup));
  if (unknown !== undefined) {
    throw new RangeError(
      `Unsupported fault "${unknown}": expected one of ${Object.keys(onGroup).join(", ")}`,
    );
  }
  const load: Load = {
    writers: Number(values.writers),
    mixed: values.mixed,
    freezeMs: Number(values["freeze-ms"]),
  };
  const world = createEnvironment("bench");
  const mysqld = await findMysqld(undefined, world);
  const order = values.fault.flatMap((name) =>
    Array.from({ length: Number(values.runs) }, () => name)
  );
  const ours = await withXenon(order, { mysqld, load });
  const theirs = await withGroup(order, { mysqld, load, cacheDirectory: templateDirectory(world) });
  const large = load.mixed ? " and large rows" : "";
  print(await conditions(mysqld, `${load.writers} writers${large}, ${values.runs} runs`));
  print(tableOf(values.fault, ours, theirs));
}

async function withXenon(
  order: readonly string[],
  { mysqld, load }: { readonly mysqld: string; readonly load: Load },
): Promise<readonly Found[]> {
  await using runner = new LabRunner({
    ...load,
    mysqld,
    timing: "standard",
    program: undefined,
    keepLogsOfTrouble: false,
    watched: false,
    report: print,
  });
  const found: Found[] = [];
  for (const name of order) {
    const { outageMs, lost, failed } = await runner.run(faultNamed(name));
    if (failed !== null) throw new Error(`${name}: ${failed}`);
    found.push(told("xenon", { fault: name, outageMs, lost }));
  }
  return found;
}

async function withGroup(
  order: readonly string[],
  options: { readonly mysqld: string; readonly cacheDirectory: string; readonly load: Load },
): Promise<readonly Found[]> {
  await using lab = await GroupLab.open(options);
  const ledger = new Ledger();
  const found: Found[] = [];
  for (const name of order) {
    const outageMs = await outageOf(lab, ledger, { name, load: options.load });
    await lab.heal();
    found.push(told("group", { fault: name, outageMs, lost: await countLost(lab, ledger) }));
  }
  return found;
}

async function outageOf(
  lab: GroupLab,
  ledger: Ledger,
  { name, load }: { readonly name: string; readonly load: Load },
): Promise<number> {
  const { account } = lab;
  await using locator = new GroupLocator(lab.members);
  locator.start();
  await using workload = new Workload({ locator, ledger, account, writers: load.writers });
  await using heavy = new HeavyLoad({ locator, account });
  workload.start();
  if (load.mixed) heavy.start();
  await nextWrite(ledger);
  await pause(calmMs);
  const fromAt = performance.now();
  await onGroup[name]?.(lab, load);
  await nextWrite(ledger);
  const untilAt = performance.now();
  await workload.stop();
  return longestGap(ledger.acknowledged, { fromAt, untilAt }).ms;
}

async function countLost(lab: GroupLab, { acknowledged }: Ledger): Promise<number> {
  await using connection = await connectAsRoot(await lab.primary(), statementMs);
  const rows = await connection.query(`SELECT number FROM ${tableName}`, {
    deadlineMs: statementMs,
  });
  const present = new Set(rows.map((row) => Number(row["number"])));
  return acknowledged.filter(({ integer }) => !present.has(integer)).length;
}

function told(who: string, found: Found): Found {
  print(
    `${who}: ${found.fault}: ${Math.round(found.outageMs)} ms without writes, ${found.lost} lost`,
  );
  return found;
}

function tableOf(
  faults: readonly string[],
  ours: readonly Found[],
  theirs: readonly Found[],
): string {
  const of = (all: readonly Found[], name: string) =>
    all.filter(({ fault }) => fault === name).map(({ outageMs }) => outageMs);
  return table(
    ["fault", "xenon, ms: median (max)", "Group Replication", "times as long"],
    faults.map((name) => {
      const [here, there] = [of(ours, name), of(theirs, name)];
      const ratio = (median(there) / median(here)).toFixed(1);
      return [name, medianAndMax(here), medianAndMax(there), ratio];
    }),
  );
}
