/** `xenon status`, and `cluster status` on a narrow terminal: the verdict, then one line per node with any problem. */
import { assessMember } from "../../agent/shared/cluster/assessment.ts";
import {
  type ClusterView,
  type Gathered,
  statusesOf,
  type StatusResult,
  withLocalNode,
} from "../../agent/shared/cluster/gather.ts";
import { statusWithConditions } from "../../agent/shared/cluster/member_problems.ts";
import {
  joinLines,
  oneLine,
  repositoryLines,
  standbyLines,
} from "../../agent/shared/cluster/text.ts";
import { coldLines } from "../../agent/shared/cluster/warm.ts";
import { pendingRestartLines } from "../../agent/shared/cluster/restart_plan.ts";
import { verdictMessage } from "../../agent/shared/cluster/verdict.ts";
import { verificationLines } from "../../agent/shared/verify/report.ts";
import { zoneLines } from "../../agent/shared/cluster/explain.ts";
import { readerLines, secondsBehind } from "./node_tables.ts";
import { wrap } from "../output/blocks.ts";

/** Older data is shown with its age, because the server or its agent may be hung. */
const staleMs = 2_000;

/** Descriptions of the states in the Backup column. */
const jobLabels: Readonly<Record<string, string>> = {
  BACKUPING: "copying data",
  APPLYLOGGING: "preparing copied data",
  CANCELED: "rolling back a job",
};

export function statusBrief(gathered: Gathered, columns: number): string {
  const below = [
    ...standbyLines(gathered.view),
    ...zoneLines(gathered),
    ...gathered.nodes.flatMap(readerLines),
    ...repositoryLines(gathered.view),
    ...verificationLines(gathered),
    ...coldLines(gathered),
    ...pendingRestartLines(gathered),
    ...mixedVersionLines(gathered),
  ].flatMap(
    (line) => wrap(line, columns),
  );
  return joinLines([
    ...wrap(verdictMessage(gathered), columns),
    "",
    ...nodeLines(gathered, columns),
    ...below,
  ]);
}

/** Empty if all reachable agents have the same version. */
export function mixedVersionLines({ nodes }: Gathered): readonly string[] {
  const versions = [...Map.groupBy(statusesOf(nodes), ({ agentVersion }) => agentVersion)]
    .map(([version, members]) => `${version} on ${members.map(({ id }) => id).join(", ")}`);
  return versions.length > 1 ? [`Mixed xenon versions: ${versions.join("; ")}`] : [];
}

/** The leader first, then unhealthy nodes, then the rest. */
export function nodeLines(gathered: ClusterView, columns: number): readonly string[] {
  const { nodes } = withLocalNode(gathered);
  const shown = nodes.map((node) => {
    const flagged = assessMember(gathered, node).advice.length > 0;
    return { node, flagged, rank: isLeader(node) ? 0 : flagged ? 1 : 2 };
  }).sort((left, right) => left.rank - right.rank);
  const idWidth = Math.max(...nodes.map(({ id }) => id.length));
  return shown.flatMap(({ node, flagged }) => {
    const { role, state } = labelsOf(node, gathered);
    const line = `${flagged ? "!" : " "} ${role.padEnd(9)} ${node.id.padEnd(idWidth)}  ${state}`;
    return [line, ...(flagged ? wrap(reasonOf(node, gathered), columns, "    ") : [])];
  });
}

function isLeader(node: StatusResult): boolean {
  return "ok" in node && node.ok.role === "LEADER";
}

/** The role and a short state. */
function labelsOf(
  node: StatusResult,
  gathered: ClusterView,
): { readonly role: string; readonly state: string } {
  if ("failed" in node) return { role: "UNKNOWN", state: "unreachable" };
  const { role, mysql, leader, ageMs, backup } = node.ok;
  const state = () => {
    if (role === "WITNESS") return "votes only";
    const { level, message } = assessMember(gathered, node).rating;
    if (level === "bad" || mysql.state !== "ALIVE") {
      return message.replace(/^(?!MySQL)./, (letter) => letter.toLowerCase());
    }
    if (node.ok.readOnlyPrimary) return "read-only";
    if (role === "LEADER") return mysql.option === "READWRITE" ? "writable" : "still read-only";
    if (leader === "") return "waiting for a primary";
    if (!mysql.receiverRunning || !mysql.applierRunning) return "not replicating";
    const behind = secondsBehind(node.ok);
    if (behind !== "" && behind !== "0") return `${behind} s behind`;
    // MySQL reports no lag until it notices that its source is gone.
    const known = behind === "0" && ageMs < staleMs &&
      isUp(gathered.nodes.find(({ id }) => id === leader));
    return known ? "caught up" : "lag unknown";
  };
  const age = ageMs >= staleMs ? [`seen ${Math.round(ageMs / 1_000)} s ago`] : [];
  const job = jobLabels[backup.state];
  return { role, state: [state(), ...age, ...job === undefined ? [] : [job]].join(", ") };
}

function isUp(node: StatusResult | undefined): boolean {
  return node !== undefined && "ok" in node && node.ok.mysql.state === "ALIVE";
}

function reasonOf(node: StatusResult, gathered: ClusterView): string {
  if ("ok" in node) return statusWithConditions(node, gathered);
  return oneLine(node.failed.message).replace(`Node ${node.id} `, "");
}
