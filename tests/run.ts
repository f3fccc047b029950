/**
 * Runs the stages of the test suite one after the other and closes with one line that counts all
 * of them. Each stage is its own `deno test`, because each has its own permissions: pure files run
 * with none, so reaching for the disk or the network fails by itself.
 *
 *     deno run -A tests/run.ts tidy pure rest live simulation
 */
import { isPure, listFiles } from "./tidy_lists.ts";

const root = new URL("../", import.meta.url).pathname;

type StageName = "tidy" | "pure" | "rest" | "live" | "simulation";

export interface Counts {
  readonly passed: number;
  readonly failed: number;
  readonly ignored: number;
}

interface Judgement {
  readonly counts: Counts;
  readonly complaint: string | null;
  /** What failed and why, in short; empty where nothing did. */
  readonly errors: string;
}

/** The longest a stage may take; a hung test must not hang the machine that checks. */
const stageMinutesMax: Readonly<Record<StageName, number>> = {
  tidy: 2,
  pure: 10,
  rest: 10,
  live: 60,
  simulation: 15,
};

/** It knows itself what a busy machine may do to it, and what is never forgiven. */
const strict = "tests/live/proof_test.ts";

/** Files that take minutes begin first, so that none of them runs on alone at the end. */
const longest = ["backup", "rebuild_faults", "rewind_steps", "series_upgrade", "series", "rebuild"]
  .map((name) => `tests/live/${name}_test.ts`);

/** More files than this fail for other reasons than a busy machine. */
const suspectsMax = 8;

/** Characters of what a stage printed; its last lines count its tests. */
const keptMax = 262_144;
const errorsMax = 1_500;
const endedBadly = "ended badly before its last test";

if (import.meta.main) Deno.exit(await run(Deno.args));

async function run(names: readonly string[]): Promise<number> {
  const unknown = names.filter((name) => !(name in stageMinutesMax));
  if (names.length === 0 || unknown.length > 0) {
    print(`Cannot run stages ${JSON.stringify(names)}: known are ${Object.keys(stageMinutesMax)}`);
    return 2;
  }
  const startedAt = performance.now();
  const tests = listFiles(root).filter((path) => path.endsWith("_test.ts"));
  let total: Counts = { passed: 0, failed: 0, ignored: 0 };
  const remarks: string[] = [];
  for (const name of names as readonly StageName[]) {
    const chosen = tests.filter((path) => stageOf(path) === name);
    if (chosen.length > 0) total = add(total, await runStage(name, chosen, remarks));
  }
  const seconds = Math.round((performance.now() - startedAt) / 1000);
  for (const remark of remarks) print(`\n${remark}`);
  print(
    `\n${total.passed} passed, ${total.failed} failed, ${total.ignored} ignored (${seconds} s)`,
  );
  return total.failed === 0 && total.passed > 0 ? 0 : 1;
}

/** Every test file belongs to exactly one stage. */
function stageOf(path: string): StageName {
  if (path === "tests/tidy_test.ts") return "tidy";
  if (path.startsWith("tests/live/")) return "live";
  if (path.startsWith("tests/sim/")) return "simulation";
  return isPure(path) ? "pure" : "rest";
}

/** Runs one stage. What failed is added to `remarks`, which are told where a long log is read: at its end. */
async function runStage(
  name: StageName,
  paths: readonly string[],
  remarks: string[],
): Promise<Counts> {
  print(`\n== ${name}: ${paths.length} files`);
  const signal = AbortSignal.timeout(stageMinutesMax[name] * 60_000);
  const ends = name === "live"
    ? await runOnceMore(await runLive(paths, signal), signal, remarks)
    : [{ path: name, ...await runFiles(name, paths, { signal, show: passThrough }) }];
  for (const { path, counts, complaint, errors } of ends) {
    if (counts.failed > 0) remarks.push(`FAILED: ${path}\n${complaint ?? errors}`);
  }
  return ends.map(({ counts }) => counts).reduce(add);
}

/** Files of real servers that failed run once more, alone, as a busy machine may be slower than any patience. */
async function runOnceMore(
  first: readonly FileEnd[],
  signal: AbortSignal,
  remarks: string[],
): Promise<readonly FileEnd[]> {
  const suspects = secondChances(first);
  const ends = first.filter(({ path }) => !suspects.includes(path));
  for (const path of suspects) {
    print(`\n== once more and alone: ${path}`);
    const end = await runFiles("live", [path], { signal, show: passThrough });
    if (end.counts.failed === 0) remarks.push(`failed once, and passed alone: ${path}`);
    ends.push({ path, ...end });
  }
  return ends;
}

interface FileEnd extends Judgement {
  readonly path: string;
}

/** Servers mostly wait, so two files run at a time. The strict one has the machine for itself. */
async function runLive(paths: readonly string[], signal: AbortSignal): Promise<readonly FileEnd[]> {
  const ends: FileEnd[] = [];
  const first = longest.filter((path) => paths.includes(path));
  const others = new Set([...first, ...paths.filter((path) => path !== strict)]).values();
  const lane = async () => {
    for (const path of others) {
      const startedAt = performance.now();
      ends.push({ path, ...await runFiles("live", [path], { signal, show: showAtTheEnd }) });
      print(`== ${path} took ${Math.round((performance.now() - startedAt) / 1000)} s`);
    }
  };
  await Promise.all([lane(), lane()]);
  if (paths.includes(strict)) {
    const end = await runFiles("live", [strict], { signal, show: passThrough });
    ends.push({ path: strict, ...end });
  }
  return ends;
}

/**
 * The files to run once more: none where one of the failed is strict or ended without saying what failed, or
 * where so many failed that no busy machine explains it.
 */
export function secondChances(ends: readonly Omit<FileEnd, "errors">[]): readonly string[] {
  const failed = ends.filter(({ counts }) => counts.failed > 0);
  const excused = failed.length <= suspectsMax &&
    failed.every(({ path, complaint }) => path !== strict && complaint === null);
  return excused ? failed.map(({ path }) => path) : [];
}

/** Shows what a process prints, and gives the end of it for counting. */
type Show = (output: ReadableStream<Uint8Array>) => Promise<string>;

async function runFiles(
  name: StageName,
  paths: readonly string[],
  { signal, show }: { readonly signal: AbortSignal; readonly show: Show },
): Promise<Judgement> {
  const child = new Deno.Command(Deno.execPath(), {
    args: [
      "test",
      "--quiet",
      // `make check` has done it for all files at once; for each live file alone it takes seconds.
      "--no-check",
      "--no-prompt",
      "--sanitize-ops",
      "--sanitize-resources",
      ...(name === "pure" ? ["--parallel"] : ["-A"]),
      ...paths,
    ],
    cwd: root,
    env: { NO_COLOR: "1" },
    stdout: "piped",
    stderr: "inherit",
    signal,
  }).spawn();
  const lastLines = await show(child.stdout);
  const { success } = await child.status;
  const judgement = judge(lastLines, success);
  const what = paths.length === 1 ? paths[0] : name;
  if (judgement.complaint !== null) print(`\n== ${what} ${judgement.complaint}`);
  return judgement;
}

async function passThrough(output: ReadableStream<Uint8Array>): Promise<string> {
  const decoder = new TextDecoder();
  let kept = "";
  for await (const bytes of output) {
    write(bytes);
    kept = (kept + decoder.decode(bytes, { stream: true })).slice(-keptMax);
  }
  return kept;
}

/** In one piece, as another file runs meanwhile. */
async function showAtTheEnd(output: ReadableStream<Uint8Array>): Promise<string> {
  const text = await new Response(output).text();
  print(text.trimEnd());
  return text.slice(-keptMax);
}

/**
 * Counts of one stage by the end of its output. A stage that ended badly without saying what failed, or
 * well without saying what passed, counts as a failure, and the complaint says so.
 */
export function judge(output: string, success: boolean): Judgement {
  const closing =
    /(\d+) passed(?: \([^)]*\))? \| (\d+) failed(?: \([^)]*\))?(?: \| (\d+) ignored)?/;
  const match = closing.exec(output);
  const counts = {
    passed: Number(match?.[1] ?? 0),
    failed: Number(match?.[2] ?? 0),
    ignored: Number(match?.[3] ?? 0),
  };
  // A file that needs what this machine lacks says so, and all its tests are ignored.
  const good = success ? counts.passed + counts.ignored > 0 : counts.failed > 0;
  const errors = output.split(/^ ERRORS $/m)[1]?.trim().slice(0, errorsMax) ?? "";
  if (good) return { counts, complaint: null, errors };
  const complaint = success ? "ended well, and no test of it passed" : endedBadly;
  return { counts: { ...counts, failed: Math.max(1, counts.failed) }, complaint, errors };
}

function add(left: Counts, right: Counts): Counts {
  return {
    passed: left.passed + right.passed,
    failed: left.failed + right.failed,
    ignored: left.ignored + right.ignored,
  };
}

function print(line: string): void {
  write(new TextEncoder().encode(`${line}\n`));
}

/** A pipe may take fewer bytes than offered. */
function write(bytes: Uint8Array): void {
  for (let done = 0; done < bytes.length;) done += Deno.stdout.writeSync(bytes.subarray(done));
}
