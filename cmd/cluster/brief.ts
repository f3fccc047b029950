/** `cluster status` for a narrow terminal: the verdict, then a line a node, and who needs help with it. */
import { unhealthy } from "../../agent/cluster/conditions.ts";
import type { Gathered, NodeAnswer, Unanswered } from "../../agent/cluster/gather.ts";
import { readerLines } from "./node_json.ts";
import { oneLine, sentenceOf } from "../../agent/cluster/text.ts";
import { secondsBehind } from "./node_tables.ts";
import { verdictOf } from "../../agent/cluster/verdict.ts";
import { wrap } from "../output/blocks.ts";

/** Older facts are told with their age: the server or its agent may stand still. */
const staleMs = 2_000;

/** What a job of the agent does, by the words of the column Backup. */
const jobWords: Readonly<Record<string, string>> = {
  BACKUPING: "data is copied",
  APPLYLOGGING: "a copy is prepared",
  CANCELED: "a job is undone",
};

/** The verdict and all nodes. */
export function statusBrief(gathered: Gathered, columns: number): string {
  const readers = gathered.nodes.flatMap(readerLines).flatMap((line) => wrap(line, columns));
  return [...wrap(verdictOf(gathered), columns), "", ...nodeLines(gathered, columns), ...readers]
    .map((line) => `${line}\n`).join("");
}

/** The leader first, then whoever needs help, then the rest. */
export function nodeLines(
  { nodes, view }: Gathered | Unanswered,
  columns: number,
): readonly string[] {
  const shown = nodes.map((node) => {
    const help = needsHelp(node, view);
    return { node, help, rank: isLeader(node) ? 0 : help ? 1 : 2 };
  }).sort((left, right) => left.rank - right.rank);
  const idWidth = Math.max(...nodes.map(({ id }) => id.length));
  return shown.flatMap(({ node, help }) => {
    const { role, state } = wordsOf(node, nodes);
    const line = `${help ? "!" : " "} ${role.padEnd(9)} ${node.id.padEnd(idWidth)}  ${state}`;
    return [line, ...(help ? wrap(whyOf(node), columns, "    ") : [])];
  });
}

function isLeader(node: NodeAnswer): boolean {
  return node.kind === "answered" && node.status.role === "LEADER";
}

/** Without a leader nobody replicates, and who can vote and lead does all it can. */
function needsHelp(node: NodeAnswer, view: (Gathered | Unanswered)["view"]): boolean {
  if (view === null) return true;
  if (node.kind === "answered" && node.status.troubles.length > 0) return true;
  if (view.role === "LEADER" || node.kind === "missing") return unhealthy(node, view) !== null;
  const { role, mysql } = node.status;
  return role === "INVALID" || (role !== "WITNESS" && mysql.state !== "ALIVE");
}

/** The role and a few words; the sentence of who needs help stands below. */
function wordsOf(
  node: NodeAnswer,
  all: readonly NodeAnswer[],
): { readonly role: string; readonly state: string } {
  if (node.kind === "missing") return { role: "SILENT", state: "does not answer" };
  const { role, mysql, leader, ageMs, backup } = node.status;
  const state = () => {
    if (role === "WITNESS") return "votes only";
    if (mysql.state !== "ALIVE") return "MySQL is down";
    if (role === "LEADER") return mysql.option === "READWRITE" ? "takes writes" : "is not open yet";
    if (leader === "") return "waits for a leader";
    if (!mysql.receiverRunning || !mysql.applierRunning) return "does not replicate";
    const behind = secondsBehind(node.status);
    if (behind !== "" && behind !== "0") return `${behind} s behind`;
    // MySQL reports no lag until it notices that its source is gone.
    const known = behind === "0" && ageMs < staleMs && isUp(all.find(({ id }) => id === leader));
    return known ? "in step" : "lag unknown";
  };
  const age = ageMs >= staleMs ? [`seen ${Math.round(ageMs / 1_000)} s ago`] : [];
  const job = jobWords[backup.state];
  return { role, state: [state(), ...age, ...job === undefined ? [] : [job]].join(", ") };
}

function isUp(node: NodeAnswer | undefined): boolean {
  return node?.kind === "answered" && node.status.mysql.state === "ALIVE";
}

function whyOf(node: NodeAnswer): string {
  if (node.kind === "answered") return sentenceOf(node);
  return oneLine(node.because).replace(`Node ${node.id} `, "");
}
