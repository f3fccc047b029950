/**
 * Measures the comparison of objects with many tables. One server is read both as the primary and as
 * the replica, so the figures are the sum for both, without the network.
 *
 * Options: [--tables 30000] [--runs 3]
 */
import assert from "node:assert/strict";
import { parseArgs } from "node:util";
import { createSandbox, findFreePorts, removeSandbox, startSandbox } from "../sandbox/sandbox.ts";
import { Connection } from "../mysql/client/client.ts";
import { compareKind, type Pair } from "../mysql/objects/compare.ts";
import { kinds } from "../mysql/objects/kinds.ts";
import { readPrimary, type ReadRequest } from "../mysql/objects/read.ts";
import { integer, type Query } from "../mysql/sql/rows.ts";
import { readVersion } from "../mysql/version.ts";
import { cacheDirectory, findMysqld } from "../tests/lab/checkout.ts";
import { dataTemplate } from "../tests/lab/profile/data_sets.ts";
import { conditions, medianAndMax, positiveInteger, print, table } from "./measure.ts";
import { readMeter } from "./process_use.ts";

const limit = { deadlineMs: 600_000 };

if (import.meta.main) await main(Deno.args);

async function main(args: readonly string[]): Promise<void> {
  const option = (value: string) => ({ type: "string", default: value } as const);
  const options = { tables: option("30000"), runs: option("3") };
  const { values } = parseArgs({ args: [...args], options });
  const tables = positiveInteger("--tables", values.tables);
  const runs = positiveInteger("--runs", values.runs);
  const source = { mysqld: await findMysqld(), cacheDirectory };
  const template = await dataTemplate({ tables }, source);
  const directory = Deno.makeTempDirSync({ prefix: "xenon-bench-" });
  const [port = 0] = findFreePorts(1);
  const extraLines = ["innodb_buffer_pool_size=1G"];
  const sandbox = await createSandbox({
    ...source,
    template,
    directory,
    serverId: 1,
    port,
    extraLines,
  });
  try {
    await startSandbox(sandbox, limit);
    const login = { user: "root", password: sandbox.rootPassword, socketPath: sandbox.socket };
    await using connection = await Connection.connect({ ...login, connectMs: limit.deadlineMs });
    const server = await sandbox.server.identify();
    assert.ok(server);
    const rows = [];
    for (const differs of [false, true]) {
      const results: (readonly number[])[] = [];
      while (results.length < runs) {
        results.push(await measure((sql) => connection.query(sql, limit), server.pid, differs));
      }
      const cells = results[0]!.map((_, at) => medianAndMax(results.map((result) => result[at]!)));
      rows.push([differs ? "One table differs" : "Equal", ...cells]);
    }
    print(
      table(
        ["Case", "Time, ms", "mysqld CPU, ms", "Agent CPU, ms", "Sent, kB", "Tables opened"],
        rows,
      ),
    );
    print(await conditions(source.mysqld, `${tables} tables, median (maximum) of ${runs} runs`));
  } finally {
    await removeSandbox(sandbox);
  }
}

async function measure(query: Query, pid: number, differs: boolean): Promise<readonly number[]> {
  const version = await readVersion(query);
  const scope = { versions: [version, version], ignoredAccounts: [] } as const;
  const read = (request: ReadRequest) => readPrimary(query, scope, request);
  let sentBytes = 0;
  const pair: Pair = {
    async primary(request) {
      const reading = await read(request);
      sentBytes += JSON.stringify(reading).length;
      return reading;
    },
    async replica(request) {
      const reading = await read(request);
      // Omits the first bucket, and then the first table in it.
      const omitted = differs && request.kind === "table" ? 1 : 0;
      return { ...reading, entries: reading.entries.slice(omitted) };
    },
  };
  const counters = async () => {
    const [opened = {}] = await query("SHOW GLOBAL STATUS LIKE 'Opened_tables'");
    const processorMs = [pid, Deno.pid].map((process) => readMeter(process).processorMs);
    return [performance.now(), ...processorMs, sentBytes / 1_000, integer(opened, "Value")];
  };
  const before = await counters();
  let found = 0;
  for (const kind of kinds) found += (await compareKind(pair, kind)).differences.length;
  assert.equal(found, Number(differs));
  return (await counters()).map((value, at) => value - before[at]!);
}
