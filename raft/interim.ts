/**
 * A node that never takes writes (`[raft] priority = 0`) may be the only one that holds the last of them. So it stands
 * too, after all others. Elected, it does the whole promotion but for the last step, so that the others fetch what they
 * lack, and hands over to the first one that has it. Nobody writes meanwhile. The same holds for a diverged node.
 */
import type { Leader } from "./state.ts";
import type { Config, Millis, NodeId } from "./types.ts";
import { EMPTY_POSITION } from "./types.ts";
import { finishRequest, type Step } from "./common.ts";
import { beginTransfer, bySuitability, successorsOf, transferRefusal } from "./transfer.ts";
import { heartbeats, resign } from "./leader.ts";
import { hasAnswered, isNeverPrimary } from "./peer_status.ts";
import { divergedBy, readOnlyBy, withErrant } from "./errant.ts";
import { otherVoters } from "./quorum.ts";
import type { Reason } from "./reason.ts";
import { reasonMessage } from "./reason_messages.ts";

/** The others hold the marker, and with it everything that this server has; it stays closed. */
export function interim(
  config: Config,
  state: Leader,
  { at, because }: { readonly at: Millis; readonly because: Reason },
): Step {
  const next: Leader = { ...state, stage: "interim" };
  const again = { name: "elected_again" } as const;
  const [stood, told] = finishRequest(next, { kind: "stand", refused: because });
  const [settled, more] = finishRequest(stood, { kind: "disable", refused: again });
  const [after, effects] = transferFromInterim(config, settled, at);
  const sentence = `elected for term ${state.durable.term} as an interim leader: ${
    reasonMessage(because)
  }`;
  return [after, [
    ...heartbeats(config, next, at),
    { kind: "log", sentence },
    ...told,
    ...more,
    ...effects,
  ]];
}

/** Hands over to the first one that can take writes, or says who is waited for. Does nothing on other nodes. */
export function transferFromInterim(config: Config, state: Leader, at: Millis): Step {
  const because = readOnlyBy(config, state);
  if (because === null || state.handover !== null) return [state, []];
  if (state.stage === "leading") return leaveOpen(config, state, at);
  if (state.stage === "interim" && state.diverged && divergedBy(config, state.server) === null) {
    return resign(config, state, { at, why: { name: "divergence_cleared" } });
  }
  const others = bySuitability(config, state).filter((id) => !isNeverPrimary(state, id));
  // What stands against them is told from the election on.
  const ready: Leader = { ...state, stage: "interim" };
  const refusals = others.map((candidate) => successorRefusal(config, ready, { candidate, at }));
  const candidate = others[refusals.indexOf(null)];
  if (candidate !== undefined && state.stage === "promoting") return [state, []];
  if (candidate === undefined) {
    const alone = otherVoters(state.durable.membership, config.id).length === 0;
    const causes = alone
      ? [{ name: "voter_missing" } as const]
      : refusals.filter((refused) => refused !== null);
    return [{ ...state, why: { name: "successor_awaited", because, causes } }, []];
  }
  const op = state.op + 1;
  const giveUpAt = at + config.handoverMs;
  const rest = { repointed: [], giveUpAt, closeOp: op, takeover: null } as const;
  const sentence = `switching over to ${candidate}`;
  return [{ ...state, op, why: null, handover: { candidate, stage: "closing", ...rest } }, [
    { kind: "log", sentence },
    { kind: "close", op },
  ]];
}

/** Its agent was started with this priority in a pause, and its server was open: nobody is to notice. */
function leaveOpen(config: Config, state: Leader, at: Millis): Step {
  const next = successorsOf(config, state, at).find(({ refused }) => refused === null);
  if (state.paused || next === undefined) return [state, []];
  return beginTransfer(config, state, { candidate: next.id, takeover: null, at });
}

function successorRefusal(
  config: Config,
  state: Leader,
  wanted: { readonly candidate: NodeId; readonly at: Millis },
): Reason | null {
  const { durable: { membership, term }, base, replies } = state;
  const { candidate: node, at } = wanted;
  const reply = replies[node];
  // It voted a moment ago.
  const fresh = reply === undefined && hasAnswered(config, state, { id: node, at });
  const refused = fresh ? null : transferRefusal(config, state, wanted);
  if (refused !== null) return refused;
  const held = withErrant(config, reply?.held ?? EMPTY_POSITION, reply?.errantSet);
  const cluster = membership?.cluster ?? "";
  const whole = config.positions.markerTerm(held, cluster) >= term &&
    config.positions.contains(held, base.position);
  return whole ? null : { name: "successor_not_in_step", node };
}
