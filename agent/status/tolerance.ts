/** How many more losses leave a lossless failover possible, and why not more. */
import type { ServerFacts } from "../../mysql/facts/facts.ts";
import { acknowledges, isNeverPrimary, unreplicableSet } from "../../raft/peer_status.ts";
import { answering } from "../../raft/describe.ts";
import { gapToOthers } from "../../raft/followable.ts";
import { ackers, counted, quorum, toleratedFailures, voters } from "../../raft/quorum.ts";
import type { Leader, State } from "../../raft/state.ts";
import { type Config, EMPTY_POSITION, type Member } from "../../raft/types.ts";
import { lastChoices } from "../checks/registry.ts";
import { looseSemiSync } from "./notes.ts";
import type { NodeStatus } from "./wire_status.ts";

type Margin = NodeStatus["margin"];

export interface ToleranceContext {
  readonly config: Config;
  readonly state: State;
  readonly facts: ServerFacts | null;
}

/** Only a leader knows who answers; the others say so. */
export function failureTolerance({ config, state, facts }: ToleranceContext): Margin {
  const { membership } = state.durable;
  if (membership === null) return none("no cluster yet");
  const { n, q, k } = quorum(membership);
  if (n === 1) return none("ASYNC: one voter, a loss of this node is an outage", "one_voter");
  const asynchronous = k === 0 ? "ASYNC: two voters cannot wait for each other; " : "";
  if (state.role !== "leader") return none(`${asynchronous}the leader knows the margin`);
  const loose = looseSemiSync(state, facts);
  if (loose !== null) return none(loose, "semi_sync_loose");
  const present = answering(config, state);
  const others = voters(membership).filter(({ id }) => id !== config.id);
  const unable = others.flatMap((voter) => {
    const name = hindrance(config, state, { voter, answers: present.includes(voter.id) });
    return name === null ? [] : [{ name, node: voter.id }];
  });
  const healthy = n - unable.length;
  const acknowledging =
    ackers(membership).filter(({ id }) =>
      id !== config.id && present.includes(id) && acknowledges(config, state, id)
    ).length;
  if (acknowledging < k) {
    const sentence = `${healthy} of ${n} voters healthy, writes wait: they need ` +
      `${counted(k, "acknowledgement")} and ${
        counted(acknowledging, "node")
      } can give one now (q=${q})`;
    return { losses: 0, sentence, reasons: unable };
  }
  const left = toleratedFailures(membership, healthy);
  const closed = others.filter(({ id }) => isNeverPrimary(state, id))
    .map(({ id }) => ({ name: state.replies[id]?.unfitName ?? "", node: id }));
  const out = [...unable, ...closed].map(({ node }) => node);
  const writers = others.filter(({ id, kind }) => kind === "voter" && !out.includes(id)).length;
  const limited = closed.length > 0 && writers < left;
  const then = limited && writers === 0
    ? "no other one takes writes"
    : lossesInWords(limited ? writers : left);
  return {
    losses: Math.max(0, limited ? writers : left),
    sentence: `${asynchronous}${healthy} of ${n} voters healthy, ${then} (q=${q})`,
    reasons: [
      ...k === 0 ? [{ name: "asynchronous", node: null }] : [],
      ...unable,
      ...limited ? closed : [],
    ],
  };
}

/** No loss can be survived, whoever answers. */
function none(sentence: string, reason?: string): Margin {
  const reasons = reason === undefined ? [] : [{ name: reason, node: null }];
  return { losses: 0, sentence, reasons };
}

/** What can still be lost; below zero too much is lost already. */
function lossesInWords(left: number): string {
  if (left < 0) return "no lossless failover is possible now";
  if (left === 0) return "one more loss and no lossless failover is possible";
  return `${left} more ${left === 1 ? "loss" : "losses"} can be survived`;
}

/** Why this voter could not lead within seconds, by its last answer; a witness need only answer. */
function hindrance(
  config: Config,
  state: Leader,
  { voter: { id, kind }, answers }: { readonly voter: Member; readonly answers: boolean },
): string | null {
  const reply = state.replies[id];
  if (!answers || (reply === undefined && kind !== "witness")) return "silent";
  if (kind === "witness" || reply === undefined) return null;
  // One that never takes writes votes, acknowledges, and keeps what only it has for the others.
  if (reply.unfit !== null && !isNeverPrimary(state, id)) return reply.unfitName ?? "server_unfit";
  if (reply.trouble !== null && !lastChoices.has(reply.trouble)) return reply.trouble;
  if (gapToOthers(config, state, id) !== null) return "transactions_out_of_reach";
  return unreplicableSet(config, state, id) === EMPTY_POSITION ? null : "transactions_out_of_reach";
}
