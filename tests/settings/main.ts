/**
 * Runs clusters with unusual MySQL settings, on the server in XENON_MYSQLD.
 *
 *     deno run -A tests/settings/main.ts [--from 1] [--seeds 20] [--cover] [--line 'NAME=VALUE']...
 *         [--results FILE] [--no-reduce]
 *
 * Results are appended to a file, so coverage accumulates over invocations. `--cover` takes only
 * variables that no passing run has changed yet, many at a time. `--line` adds a line to each
 * run; with `--from 0 --seeds 1` there are no others.
 */
import { dirname } from "node:path";
import { parseArgs } from "node:util";
import { cacheDirectory, findMysqld } from "../lab/checkout.ts";
import { unlessMissing } from "../../lib/files.ts";
import { coverage, drawLines, judge, linesOfSeed, type Result } from "./campaign.ts";
import { readCatalog } from "./catalog.ts";

const linesPerCoverageRun = 280;

const { values: options } = parseArgs({
  args: Deno.args,
  options: {
    from: { type: "string", default: "1" },
    seeds: { type: "string", default: "20" },
    cover: { type: "boolean", default: false },
    line: { type: "string", multiple: true, default: [] },
    results: { type: "string", default: `${dirname(cacheDirectory)}/settings-results.jsonl` },
    "no-reduce": { type: "boolean", default: false },
  },
});
const from = Number(options.from);
const seeds = Number(options.seeds);
if (!Number.isInteger(from) || !Number.isInteger(seeds)) {
  throw new RangeError("--from and --seeds take whole numbers");
}

const startedAt = performance.now();
const catalog = await readCatalog(await findMysqld());
const stored = await unlessMissing(Deno.readTextFile(options.results)) ?? "";
const results: Result[] = stored.split("\n").filter(Boolean).map((line) => JSON.parse(line));

for (let seed = from; seed < from + seeds; seed++) {
  const { missing: names } = coverage(catalog, results);
  const drawn = options.cover
    ? drawLines(catalog, { names, seed, count: linesPerCoverageRun })
    : linesOfSeed(catalog, seed);
  const lines = [...drawn, ...options.line];
  if (lines.length === 0) break;
  print(`Seed ${seed} on MySQL ${catalog.release}: ${lines.length} lines`);
  const report = (message: string) => print(`  ${message}`);
  const result = await judge(catalog, { seed, lines, reduces: !options["no-reduce"], report });
  results.push(result);
  Deno.writeTextFileSync(options.results, `${JSON.stringify(result)}\n`, { append: true });
  print([`Seed ${seed} ${result.verdict}`, ...result.responsible].join("\n    "));
  if (!["passed", "named"].includes(result.verdict)) Deno.exitCode = 1;
  // The same values would be drawn again, and change nothing again.
  if (
    options.cover && result.verdict === "passed" &&
    coverage(catalog, results).missing.length === names.length
  ) break;
}

const { wanted, missing } = coverage(catalog, results);
const covered = wanted.length - missing.length;
print(`${covered} of ${wanted.length} variables are covered in ${options.results}`);
if (options.cover && missing.length > 0) {
  print(`Not covered: ${missing.join(" ")}`);
  Deno.exitCode = 1;
}

function print(message: string): void {
  const seconds = ((performance.now() - startedAt) / 1_000).toFixed(0).padStart(5);
  Deno.stdout.writeSync(new TextEncoder().encode(`${seconds} s  ${message}\n`));
}
