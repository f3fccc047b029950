/**
 * Times every command and API route on three members under light writes, beside `xenon status` and
 * beside the manual method where there is one. Each group of commands is a turn, with its own time of
 * `xenon status`. Names and rows are random. The exit code is 1 if a command fails or an agent exits.
 *
 *     --size small   a table of 40,000 rows (the default)
 *     --size large   a table of 400,000 rows, 1 GB of other data, 3,000 tables, 2,000 connections, and
 *                    the 10,000 binary logs, 1,000 server UUIDs, history and audit log of a year
 *     --runs N       turns of each group (3)
 *     --only LIST    groups, such as reports,checks,api
 *
 * It needs zstd. The commands that it cannot run on one machine's loopback are listed at the end.
 */
import assert from "node:assert/strict";
import { parseArgs } from "node:util";
import * as v from "valibot";
import { type RouteName, routes } from "../../agent/api/routes.ts";
import type { Tree } from "../../cmd/command.ts";
import { buildTree } from "../../cmd/program.ts";
import { messageOf } from "../../lib/text.ts";
import type { Cluster } from "../../sandbox/cluster.ts";
import { withNameResolution } from "../../sandbox/sandbox_options.ts";
import { sequence } from "../../tests/lab/profile/full_binlog.ts";
import { addYear } from "../../tests/lab/profile/year.ts";
import { startCluster } from "../../tests/lab/start_cluster.ts";
import { requireTls } from "../../tests/lab/tls.ts";
import { conditions, positiveInteger, print, table } from "../measure.ts";
import * as changes from "./changes.ts";
import * as data from "./data.ts";
import * as reports from "./reports.ts";
import { api, rowOf } from "./routes.ts";
import { deadlineMs, Timer } from "./timer.ts";
import { type Group, ordersTable } from "./turn.ts";

const sizes = {
  small: { rows: 40_000, profile: {}, year: null },
  large: {
    rows: 400_000,
    profile: { wideGigabytes: 1, tables: 3_000, connections: 2_000 },
    year: { logs: 10_000, uuids: 1_000 },
  },
};
const groups: Readonly<Record<string, Group>> = { ...reports, api, ...data, ...changes };
const patienceMs = 300_000;

const { values } = parseArgs({
  args: Deno.args,
  options: {
    size: { type: "string", default: "small" },
    runs: { type: "string", default: "3" },
    only: { type: "string" },
  },
});
if (!Object.hasOwn(sizes, values.size)) throw new RangeError("--size accepts small or large");
const size = sizes[values.size as keyof typeof sizes];
const runs = positiveInteger("--runs", values.runs);
const selected = values.only?.split(",") ?? Object.keys(groups);
if (!selected.every((name) => Object.hasOwn(groups, name))) {
  throw new RangeError(`--only accepts ${Object.keys(groups).join(", ")}`);
}

const timer = new Timer();
await using cluster = await startCluster({
  profile: size.profile,
  prepare: requireTls("prefer"),
  // The manual clone logs in as root.
  editServer: withNameResolution,
});
await prepare(cluster);
for (const name of selected) {
  for (let run = 0; run < runs; run++) await takeTurn(name);
}
print(await conditions(cluster.nodes[0]!.setup.mysqld, `${values.size} cluster, ${runs} runs`));
print(table(["Median", "Seconds", "Ratio to status", "Ratio to the manual method"], timer.rows()));
if (values.only === undefined) print(`Not timed: ${untimed().join(", ")}`);

async function prepare(cluster: Cluster): Promise<void> {
  const { primary, replica } = await cluster.roles();
  const values = "RAND() * 1e5, RAND() * 1e4, NOW() - INTERVAL RAND() * 1e7 SECOND, " +
    `HEX(RANDOM_BYTES(1 + RAND() * 60)) FROM ${sequence(4)}`;
  const batches = Array.from(
    { length: size.rows / 10_000 },
    (_, at) => `INSERT INTO ${ordersTable} SELECT ${at * 10_000} + n, ${values}`,
  );
  await primary.sql(
    "CREATE DATABASE shop",
    `CREATE TABLE ${ordersTable} (id INT PRIMARY KEY, customer INT, total DECIMAL(9, 2), ` +
      "placed DATETIME, note VARCHAR(200), KEY (customer))",
    ...batches,
  );
  await cluster.waitApplied(patienceMs);
  const repository = `${cluster.directory}/repository`;
  Deno.mkdirSync(repository);
  await timer.calibrate(replica);
  await timer.command(replica, "backup setup", { args: [repository, "--yes"] });
  if (size.year) await addYear(cluster, size.year);
  await cluster.waitHealthy(patienceMs);
  cluster.startWorkload({ writers: 1, everyMs: 200 });
}

async function takeTurn(group: string): Promise<void> {
  await cluster.waitHealthy(patienceMs);
  await cluster.waitFor(isIdle, "a job is still running", deadlineMs);
  const roles = await cluster.roles();
  await timer.calibrate(roles.replica);
  const name = `n${crypto.randomUUID().slice(0, 8)}`;
  await groups[group]!({ ...roles, cluster, timer, name }).catch((error) => {
    Deno.exitCode = 1;
    print(`The group ${group} failed: ${messageOf(error)}`);
  });
  for (const node of cluster.nodes) assert.ok(node.agentAlive, `${group}: ${node.logTail()}`);
}

/** A scheduled backup, drill or verification would slow a turn down, or make it wait. */
async function isIdle(): Promise<boolean> {
  const lists = await Promise.all(cluster.nodes.map((node) => node.call("jobs.list")));
  const schema = v.object({ jobs: v.array(v.object({ state: v.string() })) });
  return lists.every((list) =>
    v.parse(schema, list).jobs.every(({ state }) => state !== "running")
  );
}

function untimed(): readonly string[] {
  const leaves = ({ commands }: Tree): string[] =>
    commands.flatMap((child) =>
      child.commands.length === 0
        ? child.name()
        : leaves(child).map((leaf) => `${child.name()} ${leaf}`)
    );
  const all = [...leaves(buildTree()), ...(Object.keys(routes) as RouteName[]).map(rowOf)];
  return all.filter((one) => !timer.names.some((name) => `${name} `.startsWith(`${one} `)));
}
