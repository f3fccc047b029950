/** `xenon status`, and `cluster status` on a narrow terminal. */
import { assessMember } from "../../agent/diagnosis/cluster/assessment.ts";
import {
  electionOf,
  hasWarning,
  isStateUnknown,
} from "../../agent/diagnosis/cluster/conditions.ts";
import {
  agentVersionOf,
  type ClusterView,
  type Gathered,
  isTooOld,
  statusesOf,
  type StatusResult,
  withFormerMembers,
} from "../../agent/diagnosis/cluster/gather.ts";
import {
  joinLines,
  listed,
  oneLine,
  repositoryLines,
  standbyLines,
} from "../../agent/diagnosis/cluster/text.ts";
import { rebuildLines } from "../../agent/diagnosis/cluster/rebuilds.ts";
import { coldLines } from "../../agent/operations/warm.ts";
import { pendingRestartLines } from "../../agent/operations/restart_plan.ts";
import {
  assessWrites,
  describePause,
  describeSchedule,
  type Verdict,
} from "../../agent/diagnosis/cluster/verdict.ts";
import { verificationLines } from "../../agent/operations/verify/report.ts";
import { zoneLines } from "../../agent/diagnosis/cluster/explain.ts";
import { isUnprotected } from "../../agent/diagnosis/cluster/prediction.ts";
import { readerLines, secondsBehind } from "./node_tables.ts";
import { fill, wordsOf, wrap } from "../output/blocks.ts";
import { lastSeenNotes, memberNamesOf } from "../../agent/diagnosis/cluster/names.ts";
import type { MemberNames } from "../../lib/member_names.ts";
import { locateReadAddress } from "../../agent/diagnosis/cluster/read_address.ts";
import { agentControl } from "../../agent/config/agent_control.ts";
import {
  outageGroup,
  type ProblemGroup,
  problemGroups,
} from "../../agent/diagnosis/cluster/problem_groups.ts";

/** Older data is shown with its age, because the server or its agent may be hung. */
const staleMs = 2_000;

/** Descriptions of the states in the Backup column. */
const jobLabels: Readonly<Record<string, string>> = {
  BACKUPING: "copying data",
  APPLYLOGGING: "preparing copied data",
  CANCELED: "rolling back a job",
};

export function statusBrief(
  gathered: Gathered,
  columns: number,
  names = memberNamesOf(gathered),
): string {
  const { view } = gathered;
  const notes = [
    ...rebuildLines(gathered),
    ...view.switchover?.refused === null ? [describeSchedule(view)] : [],
    ...view.cooldown ? [view.cooldown.message] : [],
    ...standbyLines(view),
    ...zoneLines(gathered),
    ...readerLines(gathered.nodes),
    ...repositoryLines(view),
    ...verificationLines(gathered),
    ...coldLines(gathered),
    ...pendingRestartLines(gathered),
    ...mixedVersionLines(gathered),
  ].flatMap((line) => fill(wordsOf(names.inText(line), agentControl().restart), columns, ""));
  return joinLines([
    ...overviewLines(gathered, columns, names),
    ...notes.length > 0 ? [""] : [],
    ...notes,
  ]);
}

/** The verdict, where clients connect, the members and the problems. */
export function overviewLines(
  gathered: ClusterView,
  columns: number,
  names = memberNamesOf(gathered),
): readonly string[] {
  const { name, summary, outlook = "" } = assessWrites(gathered);
  // The leader then describes the problem instead of counting voters.
  const isUnsafe = gathered.view?.tolerance.reasons.some(isUnprotected);
  const verdict = [
    describePause(gathered.nodes),
    summary,
    isUnsafe ? "A FAILOVER MAY LOSE WRITES" : outlook,
  ];
  return [
    ...verdict.flatMap((line) => line === "" ? [] : wrap(`${names.inText(line)}.`, columns)),
    "",
    ...addressLines(gathered, names),
    ...nodeLines(gathered, names, columns),
    ...problemLines(gathered, { verdict: name, names, columns }),
  ];
}

function addressLines({ nodes, view }: ClusterView, names: MemberNames) {
  if (!view?.cluster) return [];
  const statuses = statusesOf(nodes);
  const reported = nodes.find((node) =>
    "failed" in node && statuses.some(({ leader }) => leader === node.id)
  );
  const absent = reported === undefined
    ? "none known"
    : `${names.of(reported.id)}, ${missingState(reported)}`;
  const primary = view.role === "LEADER"
    ? `${names.of(view.id)}, MySQL at ${view.mysql.endpoint}`
    : absent;
  const address = statuses.find(({ vip }) => vip)?.vip?.address;
  const holders = statuses.filter(({ vip }) => vip?.held).map(({ id }) => names.of(id));
  const unheld = nodes.every((node) => "ok" in node) ? "ON NO HOST" : "host unknown";
  const where = holders.length > 0 ? `on ${listed(holders, "and")}` : unheld;
  return [
    `Primary:    ${primary}`,
    ...address ? [`Virtual IP: ${address}, ${where}`] : [],
    ...readAddressLines({ nodes, view }, names),
    "",
  ];
}

function readAddressLines({ nodes, view }: ClusterView, names: MemberNames): readonly string[] {
  const found = locateReadAddress(statusesOf(nodes));
  if (found === null) return [];
  const holders = found.holders.map((id) =>
    names.of(id) + (id === view?.leader ? " (the primary)" : "")
  );
  const unseen = nodes.some(isTooOld) ? "host unknown" : "on no host that responds";
  const unheld = nodes.every((node) => "ok" in node) ? "ON NO HOST" : unseen;
  return [
    `Read IP:    ${found.address}, ${holders.length > 0 ? `on ${listed(holders, "and")}` : unheld}`,
    ...found.obstacles.map(({ id, message }) => `            not on ${names.of(id)}: ${message}`),
  ];
}

/** Empty if all reachable agents have the same version. */
export function mixedVersionLines({ nodes }: Gathered): readonly string[] {
  const versions = [...Map.groupBy(statusesOf(nodes), ({ agentVersion }) => agentVersion)]
    .map(([version, members]) => `${version} on ${members.map(({ id }) => id).join(", ")}`);
  return versions.length > 1 ? [`Mixed xenon versions: ${versions.join("; ")}`] : [];
}

/** The leader first, then unhealthy nodes, then the rest. */
function nodeLines(gathered: ClusterView, names: MemberNames, columns: number) {
  const { nodes } = withFormerMembers(gathered);
  const shown = nodes.map((node) => {
    const flagged = assessMember(gathered, node).advice.length > 0;
    if (isLeader(node)) return { node, flagged, rank: 0 };
    return { node, flagged, rank: flagged ? 1 : 2 };
  }).sort((left, right) => left.rank - right.rank);
  const idWidth = Math.max(...nodes.map(({ id }) => id.length));
  const hostOf = (id: string) => names.of(id) === id ? "" : names.of(id);
  const hostWidth = Math.max(...nodes.map(({ id }) => hostOf(id).length));
  return shown.flatMap(({ node, flagged }) => {
    const { role, state } = labelsOf(node, gathered);
    const host = hostWidth === 0 ? "" : `${hostOf(node.id).padEnd(hostWidth)}  `;
    const member = `${flagged ? "!" : " "} ${role.padEnd(9)} ${host}${node.id}`;
    const line = `${member}${" ".repeat(idWidth - node.id.length)}  ${state}`;
    return line.length <= columns ? [line] : [member, ...wrap(state, columns, "    ")];
  });
}

function isLeader(node: StatusResult): boolean {
  return "ok" in node && node.ok.role === "LEADER";
}

function missingState(node: StatusResult): string {
  return isTooOld(node) ? `runs xenon ${agentVersionOf(node)}` : "unreachable";
}

/** The role and a short state. */
function labelsOf(
  node: StatusResult,
  gathered: ClusterView,
): { readonly role: string; readonly state: string } {
  if ("failed" in node) {
    return {
      role: "UNKNOWN",
      state: [missingState(node), ...lastSeenNotes(node, gathered)].join(", "),
    };
  }
  const { role, cluster, mysql, leader, ageMs, backup } = node.ok;
  const state = () => {
    if (role === "WITNESS") return electionOf(node.ok).votes ? "votes only" : "no vote";
    const { level, message } = assessMember(gathered, node).rating;
    if (level === "bad" || mysql.state !== "ALIVE") {
      return message.replace(/^(?!MySQL)./, (letter) => letter.toLowerCase());
    }
    if (cluster === null) return mysql.option === "READWRITE" ? "writable" : "read-only";
    if (node.ok.readOnlyPrimary) return "read-only";
    if (role === "LEADER") return mysql.option === "READWRITE" ? "writable" : "still read-only";
    if (isStateUnknown(gathered)) return "lag unknown";
    if (leader === "") return "waiting for a primary";
    if (!mysql.receiverRunning || !mysql.applierRunning) return "not replicating";
    if (hasWarning(node.ok, "diverged")) return "diverged";
    const behind = secondsBehind(node.ok);
    if (behind !== "" && behind !== "0") return `${behind} s behind`;
    // MySQL reports no lag until it notices that its source is gone.
    const known = behind === "0" && ageMs < staleMs &&
      isUp(gathered.nodes.find(({ id }) => id === leader));
    return known ? "caught up" : "lag unknown";
  };
  const age = ageMs >= staleMs ? [`seen ${Math.round(ageMs / 1_000)} s ago`] : [];
  const job = jobLabels[backup.state];
  // The role of an agent that only observes says nothing about its server.
  const shown = cluster === null && role !== "WITNESS" ? "UNMANAGED" : role;
  return { role: shown, state: [state(), ...age, ...job === undefined ? [] : [job]].join(", ") };
}

function isUp(node: StatusResult | undefined): boolean {
  return node !== undefined && "ok" in node && node.ok.mysql.state === "ALIVE";
}

interface ProblemOptions {
  readonly verdict: Verdict["name"];
  readonly names: MemberNames;
  readonly columns: number;
}

/** Empty for a healthy cluster. */
function problemLines(gathered: ClusterView, options: ProblemOptions): readonly string[] {
  const problems = problemGroups(gathered)
    .flatMap((group, at) => groupLines(group, `${at + 1}.`.padEnd(3), options));
  const outage = outageGroup(gathered, options.verdict);
  const steps = outage.steps.flatMap(({ nodes, message, fix }) => {
    const text = options.names.inText(`On ${listed(nodes, "or")}, ${message}`);
    return hanging("-  ", wordsOf(text, fix), options.columns);
  });
  const lines = [
    ...problems.length > 0 ? ["", "Problems, worst first", ...problems] : [],
    ...steps.length > 0 ? ["", outage.title, ...steps] : [],
  ];
  const more = '"xenon why" adds the status messages, and what the next failure would do.';
  return lines.length === 0 ? [] : [...lines, "", ...wrap(more, options.columns)];
}

/** A step that applies to only some of the group's members starts with their names. */
function groupLines(group: ProblemGroup, number: string, { names, columns }: ProblemOptions) {
  const namesOf = (nodes: readonly string[]) => nodes.map((id) => names.of(id)).join(", ");
  const steps = group.steps.flatMap(({ nodes, message, deferredFix, fix, sql }) => {
    const text = nodes.length === group.nodes.length ? message : `${namesOf(nodes)}: ${message}`;
    const words = wordsOf(names.inText(oneLine(text)), deferredFix ?? fix ?? sql);
    return hanging("   - ", words, columns);
  });
  const heading = [namesOf(group.nodes), group.title].filter(Boolean).join(": ");
  return [...hanging(number, wordsOf(heading), columns), ...steps];
}

/** Starts with `marker`, and indents the further lines by its width. */
function hanging(marker: string, words: readonly string[], columns: number): readonly string[] {
  return fill(words, columns, " ".repeat(marker.length))
    .map((line, at) => at === 0 ? marker + line.trimStart() : line);
}
