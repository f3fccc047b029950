/** Injected bugs in the rules for a member that went back in time. */
import type { Event } from "../../raft/model/event.ts";
import type { State } from "../../raft/model/state.ts";
import { retryTimer } from "../../raft/model/timing.ts";
import { type Config, EMPTY_POSITION, type Position } from "../../raft/model/types.ts";
import { type Core, realCore } from "./core.ts";
import type { InjectedBug } from "./injected.ts";
import {
  onMessage,
  withDisk,
  withEffects,
  withEvents,
  withoutFields,
  withoutHeardRecord,
  withState,
} from "./injected_core.ts";
import { lossProfiles } from "./loss_profiles.ts";
import { lossRun } from "./outage_losses.ts";
import { revertProfiles, revertRun } from "./reverts.ts";
import type { RunOptions } from "./world.ts";

function bug(
  name: string,
  options: RunOptions,
  foundBy: InjectedBug["foundBy"],
  seedsMax = 100,
): InjectedBug {
  return { name, options, foundBy, seedsMax };
}

const disk = { memory: false, paused: true } as const;
const memory = { memory: true, paused: true, restarts: false } as const;
const onlyCopyReturns = {
  layout: "three",
  loss: "revert",
  member: "primary",
  lags: "long",
  second: { loss: "power", when: "together" },
} as const;

export const revertBugs: readonly InjectedBug[] = [
  bug("heartbeats carry no record", {
    ...revertRun("pair", { ...disk, fate: "allBehind" }),
    core: withoutFields("record"),
  }, ["rowsKept"]),
  bug("a restart forgets the heard record", {
    ...revertRun("pair", { ...disk, fate: "allBehind", restarts: true }),
    core: withDisk(({ heard: _, ...disk }) => disk),
  }, ["rowsKept"]),
  bug("a candidate ignores the heard records", {
    ...revertRun("pair", { memory: false, paused: false, fate: "allBehind" }),
    core: onMessage("preVoteReply", ({ heard: _, ...reply }) => reply),
  }, ["rowsKept"]),
  bug("a reverted candidate ignores what a voter has of its own transactions", {
    ...revertRun("pair", { ...disk, fate: "reachable" }),
    core: withoutFields("evidence"),
  }, ["liveness"]),
  bug("a leader ignores a heard record above its own", {
    ...revertRun("pair", { ...memory, fate: "allBehind" }),
    core: onMessage("heartbeatReply", ({ heard: _, ...reply }) => reply),
  }, ["rowsKept"]),
  bug("a leader ignores what a replica has received without its agent", {
    ...lossProfiles.receivedWithoutAgent,
    core: onMessage("heartbeatReply", ({ evidence: _, ...reply }) => reply),
  }, ["liveness", "rowsKept"]),
  bug("a pause waits for a reverted primary", {
    ...revertRun("pair", { ...disk, fate: "reachable" }),
    core: withoutFields("reverted"),
  }, ["liveness"]),
  bug("a replica that returns after the reuse of its GTIDs follows as usual", {
    ...revertRun("three", { ...disk, fate: "returnsLater" }),
    core: withState((state) =>
      state.role === "follower" ? { ...state, durable: { ...state.durable, checked: [] } } : state
    ),
  }, ["rowsKept"]),
  bug("heartbeats carry no term starts", {
    ...revertProfiles.revertedUnheard,
    core: withoutFields("starts"),
  }, ["rowsKept"]),
  bug("a leader forgets the starts of earlier terms", {
    ...revertProfiles.revertedTwoTermsAgo,
    core: onMessage("heartbeat", (sent) => ({ ...sent, starts: sent.starts?.slice(-1) ?? [] })),
  }, ["rowsKept"]),
  bug("the executed set is no evidence after the loss of the relay log", {
    ...revertProfiles.revertedInPowerFailure,
    core: withState(trustRelayLog),
  }, ["rowsKept", "liveness"]),
  bug("a commit in gtid_owned counts as lost", {
    ...revertProfiles.candidateHasWaitingCommit,
    core: withEvents((event) =>
      event.kind === "server" ? { ...event, view: { ...event.view, owned: EMPTY_POSITION } } : event
    ),
  }, ["noFalseRevert"]),
  bug("the heartbeats of two voters carry no record", {
    ...lossProfiles.revertedOfTwo,
    // The replica's evidence alone would also stop the primary.
    core: withoutFields("record", "evidence"),
  }, ["rowsKept"]),
  bug("a leader ignores that a member has seen its resignation", {
    ...lossProfiles.revertedAfterResignation,
    core: withoutFields("resigned"),
  }, ["rowsKept"]),
  bug("a resignation does not name the last transactions", {
    ...lossProfiles.revertedAfterResignation,
    core: withoutFields("executed"),
  }, ["rowsKept"]),
  bug(
    "a witness keeps silent about commits that a new leader lacks",
    {
      ...lossProfiles.forgetfulPair,
      core: withEffects((effects) => effects.filter(({ kind }) => kind !== "log")),
    },
    ["rowsKept"],
    500,
  ),
  bug(
    "a member takes the second leader of a term for the first",
    {
      ...lossProfiles.forgetfulVoter,
      core: withoutHeardRecord(withState(confuseLeaders)),
    },
    ["rowsKept"],
    1_000,
  ),
  bug(
    "a candidate still defers to the last leader after it has adopted a later term",
    {
      ...lossProfiles.emptiedWinner,
      core: keepsDeferring(),
    },
    ["liveness"],
    500,
  ),
  bug(
    "a replica with the new marker forgets what it has heard",
    {
      ...lossProfiles.receiverReturnsFirst,
      core: withState(forgetHeardWithMarker),
    },
    ["rowsKept"],
    300,
  ),
  bug(
    "a marker that was received indirectly ends the evidence",
    {
      ...lossProfiles.ownMarkersRelayed,
      core: withState(trustRelayedMarker),
    },
    ["rowsKept", "liveness"],
    100,
  ),
  bug(
    "a rebuilt replica takes its new GTIDs for the reused ones",
    { ...lossRun(onlyCopyReturns), core: withState(forgetRebuild) },
    ["liveness", "predicted"],
  ),
];

function trustRelayLog(state: State, event: Event): State {
  if (event.kind !== "received" || event.envelope.message.kind !== "preVote") return state;
  const server = { ...state.server, received: state.server.received || "r1" as Position };
  return { ...state, server, durable: { ...state.durable, uncertain: null } };
}

function forgetRebuild(state: State, event: Event): State {
  const { reused, bound: _, ...durable } = state.durable;
  const isRebuilt = reused !== undefined && durable.resetOrigin !== durable.origin;
  const isHeartbeat = event.kind === "received" && event.envelope.message.kind === "heartbeat";
  return isRebuilt && isHeartbeat ? { ...state, durable } : state;
}

function forgetHeardWithMarker(state: State, event: Event, { positions }: Config): State {
  if (event.kind !== "received" || event.envelope.message.kind !== "heartbeat") return state;
  const { term } = event.envelope.message;
  if (positions.markerTerm(state.server.position, "") < term) return state;
  // The last leader's origin is changed instead, so that the checkers still see the heard record.
  const checked = state.durable.checked.map((leader) => ({ ...leader, origin: "none" }));
  return { ...state, durable: { ...state.durable, checked } };
}

function trustRelayedMarker(state: State, event: Event, { positions }: Config): State {
  const { position } = event.kind === "server" ? event.view : state.server;
  const term = positions.markerTerm(position, "");
  const last = state.durable.checked.at(-1);
  if (last === undefined || last.term >= term) return state;
  return { ...state, durable: { ...state.durable, checked: [{ ...last, term }] } };
}

function confuseLeaders(state: State, event: Event): State {
  if (event.kind !== "received" || state.role !== "follower") return state;
  const { from: id, message } = event.envelope;
  if (message.kind !== "heartbeat") return state;
  const renamed = <T extends { readonly term: number }>(leader: T) =>
    leader.term === message.term ? { ...leader, id } : leader;
  const { lastLeader, checked } = state.durable;
  const known = { lastLeader: lastLeader && renamed(lastLeader), checked: checked.map(renamed) };
  const leader = state.leader && renamed(state.leader);
  return { ...state, leader, durable: { ...state.durable, ...known } };
}

function keepsDeferring(): Core {
  return {
    ...realCore,
    step(config, state, event) {
      const [next, effects] = realCore.step(config, state, event);
      const hasLost = state.role === "candidate" && next.role === "follower" &&
        next.leader === null;
      if (!hasLost || !state.defersToLastLeader || next.defersToLastLeader) return [next, effects];
      const deferring = { ...next, defersToLastLeader: true };
      const [seed, electionAt] = retryTimer(config, deferring, event.at);
      return [{ ...deferring, seed, electionAt }, effects];
    },
  };
}
