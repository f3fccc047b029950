/**
 * Compares a site switch with a local switchover, and a standby's apply rate with a plain replica's.
 * The apply rate is that of single-row inserts, on standbys of one and of three servers.
 *
 * Options: [--runs 5] [--transactions 10000]
 */
import assert from "node:assert/strict";
import { parseArgs } from "node:util";
import { findMysqld } from "../tests/lab/checkout.ts";
import type { Cluster } from "../sandbox/cluster.ts";
import type { ClusterNode } from "../sandbox/cluster_node.ts";
import { longestGap, median } from "../sandbox/ledger.ts";
import { assertSameData } from "../sandbox/safety.ts";
import {
  assertSitesAgree,
  followArguments,
  standbyAccount,
  startEmptySite,
  startSites,
  waitForLeader,
  writeEverywhere,
} from "../tests/lab/sites.ts";
import { probesName } from "../sandbox/workload.ts";
import { conditions, medianAndMax, nextWrite, print, table } from "./measure.ts";

const writers = 16;
const limit = { deadlineMs: 600_000 };

if (import.meta.main) await main(Deno.args);

async function main(args: readonly string[]): Promise<void> {
  const option = (value: string) => ({ type: "string", default: value } as const);
  const { values } = parseArgs({
    args: [...args],
    options: { runs: option("5"), transactions: option("10000") },
  });
  const runs = Number(values.runs);
  const transactions = Number(values.transactions);
  await using sites = await startSites();
  const { east, west } = sites;
  await follow(west, east);
  await compareSwitches(east, west, runs);
  await using single = await startEmptySite({ size: 1 }, 10);
  await follow(single, east);
  const primary = await east.waitHealthy();
  const appliers = {
    "Plain replica": [await startReplica(single, primary)],
    "Standby of one server": single.nodes,
    "Standby of three": [...new Set([await waitForLeader(west), ...west.nodes])],
  };
  for (const receiveOnly of [false, true]) {
    const rates: (readonly number[])[] = [];
    while (rates.length < runs) {
      rates.push(await applyRates(east, Object.values(appliers), { transactions, receiveOnly }));
    }
    print(table(
      [receiveOnly ? "Replicas only acknowledge" : "Replicas apply", "Transactions/s", "Ratio"],
      Object.keys(appliers).map((name, at) => [
        name,
        Math.round(median(rates.map((run) => run[at] ?? NaN))),
        median(rates.map((run) => (run[at] ?? NaN) / (run[0] ?? NaN))).toFixed(2),
      ]),
    ));
  }
  await assertSameData([primary, ...Object.values(appliers).flat()]);
  print(await conditions(await findMysqld(), `${runs} runs, ${transactions} transactions`));
}

async function follow(site: Cluster, source: Cluster): Promise<void> {
  await (await waitForLeader(site)).xenonOk(...await followArguments(site, source));
}

/** Each run switches to `west` and back, with a local switchover after each switch. */
async function compareSwitches(east: Cluster, west: Cluster, runs: number): Promise<void> {
  const nodes = [...east.nodes, ...west.nodes];
  const rows = ["promote", "switchover"].map((name) => ({
    name,
    downtime: [] as number[],
    command: [] as number[],
  }));
  writeEverywhere(east, nodes, 20);
  for (let turn = 0; turn < 2 * runs; turn++) {
    const [site, other] = turn % 2 === 0 ? [west, east] : [east, west];
    for (const { name, downtime, command } of rows) {
      const leader = await waitForLeader(site);
      const fromAt = await nextWrite(east.ledger);
      await leader.xenonOk("cluster", name);
      command.push(performance.now() - fromAt);
      const untilAt = await nextWrite(east.ledger);
      downtime.push(longestGap(east.ledger.acknowledged, { fromAt, untilAt }).ms);
      await catchUp(await site.waitHealthy(), other.nodes);
    }
  }
  await assertSitesAgree(east, east, nodes);
  const ratio = (key: "downtime" | "command") =>
    rows.map((row) => median(row[key])).reduce((site, local) => site / local).toFixed(2);
  print(table(["Median (max)", "Write downtime, ms", "Command, ms"], [
    ...rows.map((
      { name, downtime, command },
    ) => [name, medianAndMax(downtime), medianAndMax(command)]),
    ["Ratio", ratio("downtime"), ratio("command")],
  ]));
}

/** A server with a member's option file and no agent. */
async function startReplica(owner: Cluster, { address }: ClusterNode): Promise<ClusterNode> {
  const node = await owner.addNode();
  await node.startServer();
  await node.sql(
    `CHANGE REPLICATION SOURCE TO SOURCE_HOST='${address.host}', SOURCE_PORT=${address.mysqlPort}, SOURCE_AUTO_POSITION=1, SOURCE_SSL=1`,
    `START REPLICA USER='${standbyAccount.user}' PASSWORD='${standbyAccount.password}'`,
  );
  return node;
}

/**
 * A table lock holds the first server of each group back during the writes. They then catch up in turn.
 * With `receiveOnly`, a group's other servers apply later, and leave the cores and the disk to the first.
 */
async function applyRates(
  source: Cluster,
  groups: readonly (readonly ClusterNode[])[],
  { transactions, receiveOnly }: { readonly transactions: number; readonly receiveOnly: boolean },
): Promise<readonly number[]> {
  const primary = await source.waitForPrimary();
  await catchUp(primary, groups.flat());
  await using connections = new AsyncDisposableStack();
  const lockTable = async (node: ClusterNode) => {
    const connection = connections.use(await node.root());
    await connection.query(`LOCK TABLES ${probesName} READ`, limit);
    return () => connection.query("UNLOCK TABLES", limit);
  };
  const held = await Promise.all(groups.map(async ([first, ...others]) => {
    assert.ok(first);
    return { first, others, unlock: await lockTable(first) };
  }));
  // A coordinator sleeps behind blocked DDL, but spins while all its workers are blocked.
  await primary.sql(`ALTER TABLE ${probesName} COMMENT ''`);
  let left = transactions;
  await Promise.all(Array.from({ length: writers }, async () => {
    const connection = connections.use(await primary.root());
    while (left-- > 0) await connection.query(`INSERT INTO ${probesName} VALUES ()`, limit);
  }));
  await catchUp(primary, source.nodes);
  const rates: number[] = [];
  for (const { first, others, unlock } of held) {
    const unlockOthers = await Promise.all(receiveOnly ? others.map(lockTable) : []);
    const startedAt = performance.now();
    await unlock();
    await catchUp(primary, [first]);
    rates.push(1_000 * transactions / (performance.now() - startedAt));
    for (const unlockOther of unlockOthers) await unlockOther();
    await catchUp(primary, others);
  }
  return rates;
}

async function catchUp(primary: ClusterNode, nodes: readonly ClusterNode[]): Promise<void> {
  const executed = await primary.executed();
  for (const node of nodes) assert.ok(await node.catchUp(executed), node.logTail());
}
