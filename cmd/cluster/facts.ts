/** Output of the read-only `cluster` commands: status, gtid, mysql, raft and xenon. */
import { repositoryLines } from "../backup/status_line.ts";
import { statusBrief } from "./brief.ts";
import type { Facts } from "../output/facts.ts";
import { gather } from "../calls/gather.ts";
import type { Gathered, StatusResult } from "../../agent/features/cluster/gather.ts";
import { extraKeys, gtidJson, readerLines, statusJson } from "./node_json.ts";
import { oneLine, sentenceOf } from "../../agent/features/cluster/text.ts";
import {
  gtidColumns,
  mysqlColumns,
  raftColumns,
  statusColumns,
  tableOf,
  xenonColumns,
} from "./node_tables.ts";
import type { Cluster } from "../ports.ts";
import { askObserved, withObserved } from "./observed.ts";
import { pauseOf, verdictOf } from "../../agent/features/cluster/verdict.ts";
import { zoneLines, zoneLosses } from "../../agent/features/cluster/zones.ts";
import { verificationLines } from "../../agent/features/cluster/verify_report.ts";

/** `cluster status`: the table, the quorum, and one status message per node. */
export async function clusterStatus(cluster: Cluster, deadlineMs: number): Promise<Facts> {
  const gathered = await gather(cluster, deadlineMs);
  const facts = statusFacts(gathered);
  if (gathered.view.cluster !== null) return facts;
  return withObserved(facts, await askObserved(cluster, gathered.view, deadlineMs));
}

/** Builds the output of `cluster status` from responses already collected. */
export function statusFacts(gathered: Gathered): Facts {
  const { nodes, view: { cluster, quorum, margin, away } } = gathered;
  const pause = pauseOf(nodes);
  const zones = zoneLosses(gathered);
  return {
    ...tables(statusColumns, nodes),
    above: pause === null ? "" : `${verdictOf(gathered)}\n`,
    below: summary(gathered),
    brief: (columns) => statusBrief(gathered, columns),
    exact: { status: nodes.map(statusJson) },
    value: {
      status: nodes.map(withExtra(statusJson)),
      cluster,
      quorum,
      margin,
      ...zones.length > 0 && { zones },
      away,
      pause,
      cooldown: gathered.view.cooldown ?? null,
      switchover: gathered.view.switchover ?? null,
      ...gathered.view.repository && { repository: gathered.view.repository },
      verdict: verdictOf(gathered),
    },
  };
}

/** `cluster gtid`. The primary comes last, as in radondb/xenon. */
export async function clusterGtid(cluster: Cluster, deadlineMs: number): Promise<Facts> {
  const gathered = await gather(cluster, deadlineMs);
  const nodes = [...gathered.nodes].sort((left, right) => rank(left) - rank(right));
  return {
    ...tables(gtidColumns, nodes),
    exact: { gtid: nodes.map(gtidJson) },
    value: { gtid: nodes.map(withExtra(gtidJson)) },
  };
}

/** `cluster mysql`: each server's replication state. */
export async function clusterMysql(cluster: Cluster, deadlineMs: number): Promise<Facts> {
  const { nodes } = await gather(cluster, deadlineMs);
  return { ...tables(mysqlColumns, nodes), value: { mysql: nodes.map(withExtra(idOf)) } };
}

/** `cluster raft`: each agent's counters since it started. */
export async function clusterRaft(cluster: Cluster, deadlineMs: number): Promise<Facts> {
  const { nodes } = await gather(cluster, deadlineMs);
  const raft = nodes.map((node) => ({
    ...withExtra(idOf)(node),
    ...("failed" in node ? {} : {
      leader: node.ok.leader,
      voters: node.ok.voters,
      idle: node.ok.idle,
      witness: node.ok.witness,
      promotion: node.ok.promotion,
      counters: node.ok.counters,
    }),
  }));
  return { ...tables(raftColumns, nodes), value: { raft } };
}

/** `cluster xenon`: each agent's settings. */
export async function clusterXenon(cluster: Cluster, deadlineMs: number): Promise<Facts> {
  const { nodes } = await gather(cluster, deadlineMs);
  const xenon = nodes.map((node) => ({
    ...withExtra(idOf)(node),
    ...("failed" in node ? {} : {
      settings: Object.fromEntries(node.ok.settings.map(({ name, value }) => [name, value])),
    }),
  }));
  return { ...tables(xenonColumns, nodes), value: { xenon } };
}

function tables(
  columns: Parameters<typeof tableOf>[0],
  nodes: readonly StatusResult[],
): Pick<Facts, "table" | "wide" | "complete"> {
  return {
    table: tableOf(columns, nodes, { wide: false }),
    wide: tableOf(columns, nodes, { wide: true }),
    complete: nodes.every((node) => "ok" in node),
  };
}

/** The lines below the status table: quorum, failure tolerance, and each node's message. */
function summary({ nodes, view }: Gathered): string {
  const { n, q, k } = view.quorum;
  const margin = view.margin.sentence === "" ? "" : `: ${oneLine(view.margin.sentence)}`;
  // Only the leader's view of the quorum is current.
  const seen = view.role === "LEADER" || nodes.length === 1 ? "" : ` according to ${view.id}`;
  return [
    ...(view.role === "LEADER" || view.cluster === null || pauseOf(nodes) !== null
      ? []
      : [verdictOf({ nodes, view })]),
    `n=${n} q=${q} k=${k}${seen}${margin}`,
    ...zoneLines({ nodes, view }),
    ...(view.away === null
      ? []
      : [`Expected write downtime if ${view.id} fails now: ${oneLine(view.away.sentence)}`]),
    ...view.cooldown ? [oneLine(view.cooldown.sentence)] : [],
    ...nodes.map((node) => `${node.id}: ${sentenceOf(node)}`),
    ...nodes.flatMap(readerLines),
    ...repositoryLines(view),
    ...verificationLines({ nodes, view }),
  ]
    .map((line) => `${line}\n`).join("");
}

function withExtra(json: (node: StatusResult) => Readonly<Record<string, unknown>>) {
  return (node: StatusResult) => ({ ...json(node), ...extraKeys(node) });
}

function idOf({ id }: StatusResult): Readonly<Record<string, unknown>> {
  return { id };
}

function rank(node: StatusResult): number {
  return "ok" in node && node.ok.role === "LEADER" ? 1 : 0;
}
