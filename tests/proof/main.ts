/**
 * Runs the fault catalog on namespace hosts and prints each outcome. After a complete run it
 * updates the table in docs/internals/benchmarks.md.
 *
 *     deno run -A tests/proof/main.ts [--fault NAME]... [--runs 5] [--seconds 20] [--results FILE]
 *         [--writers 4] [--calm 0.5] [--disk own|shared] [--mysqld-option 'sync_relay_log=1']...
 *         [--mixed] [--timing standard|fast]
 *
 * With --results, outcomes are appended to a file and the table is built from the whole file, so a
 * long measurement can be split up. `--mixed` adds 1 MB rows and long transactions.
 */
import { parseArgs } from "node:util";
import { writeAllSync } from "../../lib/files.ts";
import { timingNamed } from "../../sandbox/node_config.ts";
import { checkoutCommit, findMysqld } from "../lab/checkout.ts";
import { whyNoHosts } from "../live/support/hosts.ts";
import { run } from "../../lib/process.ts";
import { versionOf } from "../../mysql/server/server.ts";
import type { Fault } from "./fault.ts";
import { faultNamed, menu } from "./menu.ts";
import { complaintsOf, type Outcome } from "./outcome.ts";
import { Proof, type ProofOptions, whyLeftOut } from "./proof.ts";
import { insertReport, type Occasion, reportOf } from "./report.ts";

const formatMs = 30_000;
const documentPath = new URL("../../docs/internals/benchmarks.md", import.meta.url).pathname;

interface Options {
  readonly faults: readonly Fault[];
  readonly runs: number;
  readonly seconds: number;
  readonly results: string | undefined;
  readonly load: Omit<ProofOptions, "faultMs">;
}

if (import.meta.main) Deno.exit(await main(Deno.args));

async function main(words: readonly string[]): Promise<number> {
  const options = optionsOf(words);
  const blocker = await whyNoHosts();
  if (blocker !== null) {
    print(`Cannot build hosts on this machine: ${blocker}`);
    return 1;
  }
  const outcomes = await measure(options);
  const wrong = outcomes.filter((outcome) => complaints(outcome).length > 0).length;
  const { faults, results } = options;
  if (results !== undefined || faults.length === menu.length) {
    const all = results === undefined ? outcomes : readResults(results);
    await writeTable(all, options);
    print(`The table of ${all.length} runs is in ${documentPath}`);
  }
  print(`${outcomes.length - wrong} runs as promised, ${wrong} not`);
  return wrong === 0 && outcomes.length > 0 ? 0 : 1;
}

function optionsOf(words: readonly string[]): Options {
  const { values } = parseArgs({
    args: [...words],
    options: {
      fault: { type: "string", multiple: true, default: [] },
      runs: { type: "string", default: "5" },
      seconds: { type: "string", default: "20" },
      results: { type: "string" },
      writers: { type: "string", default: "4" },
      calm: { type: "string", default: "0.5" },
      disk: { type: "string", default: "own" },
      timing: { type: "string", default: "standard" },
      mixed: { type: "boolean", default: false },
      "mysqld-option": { type: "string", multiple: true, default: [] },
    },
  });
  return {
    faults: values.fault.length === 0 ? menu : values.fault.map(faultNamed),
    runs: Number(values.runs),
    seconds: Number(values.seconds),
    results: values.results,
    load: {
      writers: Number(values.writers),
      calmMs: 1_000 * Number(values.calm),
      sharedDisk: values.disk === "shared",
      serverLines: values["mysqld-option"],
      mixed: values.mixed,
      timing: timingNamed(values.timing),
    },
  };
}

async function measure(
  { faults, runs, seconds, results, load }: Options,
): Promise<readonly Outcome[]> {
  const outcomes: Outcome[] = [];
  await using proof = new Proof({ faultMs: 1_000 * seconds, ...load });
  for (const fault of faults) {
    const reason = await whyLeftOut(fault);
    if (reason !== null) {
      print(`${fault.name}: left out: ${reason}`);
      continue;
    }
    for (let done = 0; done < runs; done++) {
      const outcome = await proof.run(fault);
      outcomes.push(outcome);
      if (results !== undefined) addResult(results, outcome);
      for (const line of describe(outcome)) print(line);
    }
  }
  await proof.close();
  return outcomes;
}

function addResult(path: string, outcome: Outcome): void {
  Deno.writeTextFileSync(path, `${JSON.stringify(outcome)}\n`, { append: true });
}

function readResults(path: string): readonly Outcome[] {
  const lines = Deno.readTextFileSync(path).split("\n").filter((line) => line !== "");
  // NaN, the outage of a run that failed, is null in JSON.
  return lines.map((line) => JSON.parse(line, (_, value) => value ?? null) as Outcome);
}

async function writeTable(outcomes: readonly Outcome[], options: Options): Promise<void> {
  const report = reportOf(menu, outcomes, await occasion(options));
  const document = Deno.readTextFileSync(documentPath);
  Deno.writeTextFileSync(documentPath, insertReport(document, report));
  await run([Deno.execPath(), "fmt", "--quiet", documentPath], { deadlineMs: formatMs });
}

async function occasion(options: Options): Promise<Occasion> {
  const { runs, seconds, results, load: { writers, sharedDisk, mixed, timing } } = options;
  const { major, minor, patch } = await versionOf(await findMysqld());
  // The file may contain runs from several invocations.
  const how = results === undefined ? `RUNS=${runs}` : "RUNS=N RESULTS=FILE, in pieces:";
  const load = (Deno.loadavg()[0] ?? 0).toFixed(1);
  return {
    date: new Date().toISOString().slice(0, 10),
    machine: `${navigator.hardwareConcurrency} cores (load average ${load} at the end), Linux ` +
      Deno.osRelease(),
    versions: `MySQL ${major}.${minor}.${patch}, commit ${await checkoutCommit()}`,
    command: `make proof ${how} SECONDS=${seconds} WRITERS=${writers} TIMING=${timing}` +
      (sharedDisk ? " DISK=shared" : "") + (mixed ? " MIXED=1" : ""),
  };
}

function complaints(outcome: Outcome): readonly string[] {
  return complaintsOf(outcome, faultNamed(outcome.fault).expect);
}

function describe(outcome: Outcome): readonly string[] {
  const { fault, outageMs, acknowledged, unknown, failed, lost, leader, terms } = outcome;
  const seconds = (ms: number) => `${(ms / 1_000).toFixed(2)} s`;
  return [
    `${fault}: outage ${Math.round(outageMs)} ms (foretold ${outcome.foretoldMs ?? "-"}), ` +
    `${Math.round(outcome.patientMs ?? NaN)} ms for a patient client, healthy again after ` +
    `${seconds(outcome.healthyMs ?? NaN)}, ${acknowledged} acknowledged, ${lost} lost, ` +
    `${unknown} unknown, ${failed} refused; ${leader} leader after ${terms} terms; two ` +
    `acknowledging ${seconds(outcome.twoAcknowledgingMs)}, two open by flag ` +
    `${seconds(outcome.twoOpenMs)}, two addresses ${seconds(outcome.twoHoldersMs)}; ` +
    `${outcome.revived} agents revived, ${outcome.killed ?? "-"} servers killed by xenon`,
    ...outcome.invalid.map((message) => `   rebuilt: ${message}`),
    ...outcome.said.map((line) => `   ${line}`),
    ...complaints(outcome).map((complaint) => `   WRONG: ${complaint}`),
  ];
}

function print(line: string): void {
  const bytes = new TextEncoder().encode(`${line}\n`);
  writeAllSync(Deno.stdout, bytes);
}
