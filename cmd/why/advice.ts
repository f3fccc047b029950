/** What an operator should do about a node, by the names of its reasons and troubles. Pure. */
import type { NodeAnswer } from "../calls/gather.ts";
import { isNeverWritable } from "../../raft/priority.ts";
import { oneLine } from "../cluster/node_tables.ts";

export interface Advice {
  readonly node: string;
  /** Of the reason or trouble that it is about, or what the node's silence is like. */
  readonly name: string;
  readonly sentence: string;
}

const ofSilence = {
  gone: "start its agent there: systemctl start xenon",
  late: "see whether its host is up, and whether its agent is frozen or overloaded",
  unreachable: "bring back its host or the network to it, then its agent",
} as const;

/** Cures that are the same wherever the reason stands. Others stand in the node's own sentence. */
const ofReasons: Readonly<Record<string, string>> = {
  disabled: 'switch it on again, there: "xenon raft enable"',
  server_stopped: 'start MySQL again, there: "xenon mysql start"',
  transactions_extra: 'replace its copy, there: "xenon mysql rebuildme"',
  transactions_skipped: 'replace its copy, there: "xenon mysql rebuildme"',
  committed_missing: "bring back the MySQL of the former primary, which has those transactions",
  replication_held: 'when the work there is done, resume replication: "xenon mysql release"',
  transactions_uncertain: "nothing: it heals in step with a leader, or when all voters answer",
  transactions_lost: "bring back the data it had, or let another node lead",
  state_file_new: "remove it on another member, then add it again: xenon cluster add",
  no_member: "add it again, on another member: xenon cluster add",
  left_out: "take it back as it says itself, or switch its host off",
  successor_awaited:
    "bring back a node that takes writes, or set [raft] priority above 0 here and restart its agent",
  member_removed: "add it again, on another member: xenon cluster add",
};

const letOthers = 'let it take over: "xenon cluster resume", or bring the last leader back';

/** Nothing for a node that is well. */
export function adviceFor(node: NodeAnswer): readonly Advice[] {
  if (node.kind === "missing") {
    const { how = "unreachable", because } = node;
    if (how !== "refused") {
      return [{ node: node.id, name: `agent_${how}`, sentence: ofSilence[how] }];
    }
    return [{ node: node.id, name: "agent_refuses", sentence: oneLine(because) }];
  }
  const { id, status } = node;
  const { reasons, unfit, troubles, mysql, mysqld, witness, role } = status;
  // It does what it is set to do.
  const unfitName = unfit?.reasons[0]?.name ?? "";
  const closed = isNeverWritable({ unfitName }) ||
    (unfitName === "replica_delayed" && status.leader !== "");
  const named = [...new Set([...unfit?.reasons ?? [], ...reasons].map(({ name }) => name))];
  // Who follows an open leader in a pause needs no help.
  const awaited = status.leader === "" && unfit?.reasons[0]?.name === "paused";
  const cures = named.flatMap((name) => {
    // Its health warning names the remedy, which has nothing to do with priorities.
    if (name === "successor_awaited" && named.includes("diverged")) return [];
    const sentence = ofReasons[name];
    return sentence === undefined ? [] : [{ node: id, name, sentence }];
  });
  const told = troubles.map(({ name, sentence }) => {
    // Clients get errors before anything stands still that would be a failover.
    const meanwhile = name === "disk_nearly_full" && role === "LEADER"
      ? "; until then another may lead: xenon cluster switchover"
      : "";
    return { node: id, name, sentence: oneLine(sentence) + meanwhile };
  });
  if (cures.length + told.length > 0 || witness === id || role === "WITNESS") {
    return [...cures, ...told];
  }
  if (mysql.state !== "ALIVE") {
    const sentence = mysqld.monitor === "ON"
      ? "its agent starts MySQL by itself; if that lasts, mend what the node says above"
      : 'start MySQL, there: "xenon mysql start"';
    return [{ node: id, name: "server_unavailable", sentence }];
  }
  if (unfitName === "replica_delayed" && !closed) {
    const sentence = 'if only it has the last writes, there: "xenon mysql release --clear-delay"';
    return [{ node: id, name: unfitName, sentence }];
  }
  if (awaited) return [{ node: id, name: "paused", sentence: letOthers }];
  if (unfit !== null && !closed && unfit.reasons[0]?.name !== "paused") {
    const name = unfit.reasons[0]?.name ?? "server_unfit";
    return [{ node: id, name, sentence: `mend this: ${oneLine(unfit.sentence)}` }];
  }
  const applies = role === "FOLLOWER" && status.leader !== "" && !mysql.applierRunning;
  if (!applies) return [];
  const sentence = mysql.lastError === ""
    ? "nothing yet: its agent starts the applier; if that lasts, see xenon mysql status there"
    : `see why it does not apply: ${oneLine(mysql.lastError)}`;
  return [{ node: id, name: "applier_stopped", sentence }];
}
