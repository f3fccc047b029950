/**
 * Times `backup list` and the plan of `restore --latest` on a generated repository with seven days of
 * 1 MB/s of binary log, and on one with ten times the records. The S3 mock is 30 ms away, behind
 * HAProxy with TLS. Each command is a new process with the heap limit of the executable.
 * The targets are 5 s, and at most ten times that in the same memory.
 *
 * Options: [--factors 1,10] [--unindexed 1] [--round-trip-ms 30]
 *
 * `--unindexed` names the factors that are also measured before maintenance has written the index.
 * Each record then takes one request. The agent's worker
 * then runs its first maintenance, while `backup list` is repeated. XENON_PROGRAM selects a built executable.
 */
import assert from "node:assert/strict";
import { parseArgs } from "node:util";
import { settingsOf } from "../backup/repository/settings.ts";
import { versionOf } from "../mysql/server/server.ts";
import { findMysqld } from "../tests/lab/checkout.ts";
import { shapes } from "../tests/lab/generated_records.ts";
import { GeneratedRepository } from "../tests/lab/generated_repository.ts";
import { runMeasured } from "../tests/lab/measured_run.ts";
import { RemoteS3 } from "../tests/lab/s3_remote.ts";
import { conditions, positiveInteger, print, table } from "./measure.ts";

const { values: options } = parseArgs({
  args: Deno.args,
  options: {
    factors: { type: "string", default: "1,10" },
    unindexed: { type: "string", default: "1" },
    "round-trip-ms": { type: "string", default: "30" },
  },
});
const roundTripMs = positiveInteger("--round-trip-ms", options["round-trip-ms"]);
const mysqld = await findMysqld();
const serverVersion = (await versionOf(mysqld)).text;
const heading = await conditions(mysqld, `${roundTripMs} ms to the S3 mock`);
const commands = [
  ["backup list", ["backup", "list"], /^Recoverable: \d/m],
  ["restore --latest", ["restore", "--latest", "--dry-run", "--mysqld", mysqld], /DROP TABLE/],
] as const;
const rows: (string | number)[][] = [];
const maintenanceLines: string[] = [];
/** Of the first size, by command. */
const firstSeconds = new Map<string, number>();

// The first start compiles or unpacks the program.
for (const [, args] of commands) await runMeasured([...args, "--repository", "/nonexistent"]);
for (const text of options.factors.split(",")) {
  const factor = positiveInteger("--factors", text);
  const { records, days } = shapes.week;
  const shape = { ...shapes.week, records: factor * records, days: factor * days };
  await using generated = new GeneratedRepository(shape, { serverVersion });
  await using remote = await RemoteS3.start(generated.s3, { roundTripMs });
  // A server knows the sizes of its objects before it is asked.
  generated.list("catalog/").forEach(() => {});
  if (options.unindexed.split(",").includes(text)) {
    await measure(generated, remote, "no");
    await measureFirstMaintenance(generated, remote);
  } else await generated.addIndex();
  await measure(generated, remote, "yes");
}
print(table(["Records", "Index", "Command", "Seconds", "Ratio", "Peak MB", "Requests"], rows));
print(`\n${[...maintenanceLines, heading].join("\n")}`);

async function measure(generated: GeneratedRepository, remote: RemoteS3, index: "yes" | "no") {
  const { s3Endpoint, s3CaFile } = remote.options;
  for (const [name, args, expected] of commands) {
    generated.s3.requests = 0;
    const flags = [...generated.flags(s3Endpoint), "--s3-ca-file", s3CaFile];
    const { code, output, seconds, peakMb } = await runMeasured([...args, ...flags]);
    assert.ok(code === 0 && expected.test(output), output);
    const ratio = seconds / firstSeconds.getOrInsert(`${name} ${index}`, seconds);
    const figures = [seconds.toFixed(1), ratio.toFixed(1), peakMb, generated.s3.requests];
    rows.push([generated.records.shape.records, index, name, ...figures]);
  }
}

async function measureFirstMaintenance(generated: GeneratedRepository, remote: RemoteS3) {
  const { s3Endpoint, s3CaFile } = remote.options;
  const { days, records } = generated.records.shape;
  const settings = settingsOf({ ...generated.s3.options(), ...remote.options });
  const policy = { keepCount: Math.ceil(days / 7), keepDays: 0, keepMonths: 0 };
  const params = { repository: "generated", history: 1, policy, now: Date.now() };
  const stdin = `${JSON.stringify({ settings, task: "maintain", params })}\n`;
  generated.listings = 0;
  let isRunning = true;
  const worker = runMeasured(["__backup-worker"], { stdin, until: /^\{"(result|error)"/ })
    .finally(() => isRunning = false);
  const times: string[] = [];
  while (isRunning) {
    const flags = [...generated.flags(s3Endpoint), "--s3-ca-file", s3CaFile];
    const { code, output, seconds } = await runMeasured(["backup", "list", ...flags]);
    assert.equal(code, 0, output);
    times.push(seconds.toFixed(1));
  }
  const { output, seconds, peakMb } = await worker;
  assert.match(output, /^\{"result".*"error":null/m);
  const listed = times.join(", ");
  maintenanceLines.push(
    `The first maintenance of ${records} records took ${seconds.toFixed(0)} s and ${peakMb} MB. ` +
      `Meanwhile, backup list took ${listed} s. Both made ${generated.listings} listings.`,
  );
}
