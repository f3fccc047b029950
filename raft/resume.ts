/**
 * Resumes a leadership after the agent restarts during a pause. Either no other leader was elected,
 * or the first heartbeat replies reveal one. The node therefore continues its term, and MySQL stays
 * writable, which an election would not allow.
 */
import type { Event } from "./event.ts";
import type { Fencing, Leader, State } from "./state.ts";
import type { Config, Durable, Millis, NodeId, ServerView } from "./types.ts";
import { commonOf, type Step } from "./common.ts";
import { beginning, fenceServer, heartbeats } from "./leader.ts";
import { sameRun } from "./restart.ts";

/** If no poll succeeds within this time, the server is fenced as after a normal start. */
const firstPollMs = 5_000;

/**
 * Whether this node was the leader when its agent stopped, and may continue. `date` is wall-clock
 * time. An unsettled list prevents it, because earlier lists can still elect and are not persisted.
 */
export function mayResume(id: NodeId, durable: Durable, date: Millis): boolean {
  const { pause, lastLeader, term, votedFor, resigned, disabled, membership } = durable;
  const settled = membership !== null && membership.unsettled !== true;
  return pause !== null && date < pause.until && settled && !disabled &&
    lastLeader?.id === id && lastLeader.term === term && votedFor === id && resigned < term;
}

/** Waits for the first poll, without fencing or voting. */
export function beginResume(state: State, at: Millis): Step {
  const because = { name: "agent_returns" } as const;
  const waiting: Fencing = {
    ...commonOf(state),
    role: "fencing",
    fenceOp: 0,
    lookBy: at + firstPollMs,
    released: false,
    because,
    why: because,
  };
  return [waiting, []];
}

/**
 * Handles the first poll. If the same mysqld process is still writable, the node resumes leading.
 */
export function onResumed(
  config: Config,
  state: Fencing,
  { view, at }: Event & { readonly kind: "server" },
): Step {
  if (view.health === "unknown") return [state, []];
  const may = mayResume(config.id, state.durable, at + state.dateAhead);
  if (!may || !isStillWritable(state.durable, view)) {
    return onResumeFailed({ ...state, server: view });
  }
  const leader: Leader = {
    ...commonOf(state),
    server: view,
    leaderHeardAt: at,
    ...beginning(config, at),
    stage: "leading",
    votes: {},
    promoteOp: 0,
    // The GTID set at the election; everything since then was written by this server.
    base: { position: state.durable.promised, origin: view.origin },
    acks: {},
  };
  const { term } = state.durable;
  const sentence = `resumed leading term ${term}: MySQL stayed writable`;
  return [leader, [
    { kind: "leadOn", term },
    ...heartbeats(config, leader, at),
    { kind: "log", sentence },
  ]];
}

/** Fences the server, as after a normal start. */
export function onResumeFailed(state: Fencing): Step {
  return fenceServer(state, { name: "agent_started", witness: false });
}

/** Whether MySQL stays writable if the agent stops now, so that the next agent can resume. */
export function keepsLeading(state: State): boolean {
  if (state.role === "fencing") return state.lookBy !== null;
  return state.role === "leader" && state.paused && state.stage === "leading" &&
    state.handover === null;
}

function isStillWritable({ incarnation }: Durable, view: ServerView): boolean {
  const responds = view.health === "alive" || view.health === "blocked";
  return responds && view.writable && incarnation !== null &&
    sameRun(incarnation, view.incarnation);
}
