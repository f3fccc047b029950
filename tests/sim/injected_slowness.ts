/** Injected bugs in the rules for slow servers and hosts. */
import type { HeartbeatReply } from "../../raft/model/message.ts";
import type { CheckerName } from "./checkers.ts";
import type { Core } from "./core.ts";
import type { Flaws } from "./flaws.ts";
import type { InjectedBug } from "./injected.ts";
import { onMessage, withEvents, withState } from "./injected_core.ts";
import { profiles } from "./profiles.ts";
import type { ServerView } from "../../raft/model/server_view.ts";

type Row = readonly [name: string, profile: keyof typeof profiles, core: Core];

function foundBy(checker: CheckerName, rows: readonly Row[]): readonly InjectedBug[] {
  return rows.map(([name, profile, core]) => (
    { name, options: { ...profiles[profile], core }, foundBy: [checker], seedsMax: 100 }
  ));
}

function withReply(fields: Partial<HeartbeatReply>): Core {
  return onMessage("heartbeatReply", (reply) => ({ ...reply, ...fields }));
}

function withView(fields: Partial<ServerView>): Core {
  return withEvents((event) =>
    event.kind === "server" ? { ...event, view: { ...event.view, ...fields } } : event
  );
}

function forgetsLastLeader(onLeader: boolean): Core {
  return withState((state, _, { id }) =>
    state.why?.name === "voted" && (state.durable.lastLeader?.id === id) === onLeader
      ? { ...state, durable: { ...state.durable, lastLeader: null } }
      : state
  );
}

const waitsForever = withState((state, { at }) =>
  state.role === "leader" && state.stalledSince !== null ? { ...state, stalledSince: at } : state
);

const needlessKills: readonly (keyof Flaws)[] = [
  "killsAtFenceTimeout",
  "killsInRollback",
  "overloadIsFrozen",
  "candidateIsPrimary",
  "startIsShutdown",
];

export const slownessBugs: readonly InjectedBug[] = [
  ...needlessKills.map((flaw): InjectedBug => ({
    name: flaw,
    options: { ...profiles.slowServers, flaws: { [flaw]: true } },
    foundBy: ["killNeeded"],
    seedsMax: 500,
  })),
  {
    name: "a fence turns semi-sync off before a canceled statement has made the server writable",
    options: { ...profiles.lateStatement, flaws: { fenceForgetsLate: true } },
    foundBy: ["oneAcknowledger", "acknowledgedIsKept"],
    seedsMax: 200,
  },
  {
    name: "fenceAwaitsApplier",
    options: { ...profiles.fenceBehindApplier, flaws: { fenceAwaitsApplier: true } },
    foundBy: ["liveness"],
    seedsMax: 10,
  },
  {
    name: "killsLastCommits",
    options: { ...profiles.stopWithoutSuccessor, flaws: { killsLastCommits: true } },
    foundBy: ["killNeeded"],
    seedsMax: 300,
  },
  ...foundBy("primaryStays", [
    ["an overloaded primary is not resumed", "restartInOverload", withView({ busy: false })],
    [
      "a stalled leader ignores the backlog of its successors",
      "stallInAlter",
      withReply({ applyingMs: 0 }),
    ],
    ["a stalled leader resigns during a pause", "stallInPause", withView({ slow: false })],
    ["a stalled leader of two voters resigns", "stallOfTwo", withView({ slow: false })],
    [
      "a stalled leader counts on a dead replica",
      "stallWithoutQuorum",
      withReply({ serverDown: false }),
    ],
    ["a slow change of source ends a promotion", "slowRepoints", withReply({ repointing: false })],
    ["an elected node yields to a busy one", "unrewoundInAlter", withReply({ canTakeOver: true })],
    [
      "an elected node keeps yielding to one that fails",
      "successorFails",
      withState((state) => ({ ...state, yieldedAt: -Infinity })),
    ],
  ]),
  ...foundBy("liveness", [
    [
      "a stalled leader misses the end of the backlog",
      "stallAfterAlter",
      withReply({ unapplied: 1, applyingMs: 5000 }),
    ],
    ["a frozen primary is kept for the whole backlog", "frozenInAlter", waitsForever],
    ["a shutdown counts as a stall", "shutdownInAlter", withView({ slow: true })],
    ["an elected node never yields", "crashInAlter", withReply({ canTakeOver: false })],
    [
      "an elected node does not yield in a rollback",
      "crashInRollback",
      withView({ inTransaction: false }),
    ],
    ["a vote makes the last leader forget that it led", "powerFailure", forgetsLastLeader(true)],
    ["a vote makes an uncertain voter forget its leader", "powerFailure", forgetsLastLeader(false)],
  ]),
];
