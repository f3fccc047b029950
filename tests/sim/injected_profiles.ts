/** Injected bugs in the rules that only the fault profiles reach. */
import type { Effect } from "../../raft/model/effect.ts";
import { isHeld } from "../../raft/data/held.ts";
import { type Durable, EMPTY_POSITION } from "../../raft/model/types.ts";
import type { CheckerName } from "./checkers.ts";
import { type Core, realCore } from "./core.ts";
import type { Flaws } from "./flaws.ts";
import type { InjectedBug } from "./injected.ts";
import {
  onEffect,
  onMessage,
  withDisk,
  withEvents,
  withoutWaitAfterRestart,
  withState,
} from "./injected_core.ts";
import { compactPositions } from "./transactions.ts";
import { profiles } from "./profiles.ts";
import { isReadOnly, type State } from "../../raft/model/state.ts";

interface ProfileBug {
  readonly name: string;
  readonly profile: keyof typeof profiles;
  readonly core?: Partial<Core>;
  readonly flaws?: Flaws;
  readonly foundBy: readonly CheckerName[];
}

const lostWrite = ["acknowledgedIsKept"] as const;
const twoPrimaries = ["oneAcknowledger", "acknowledgedIsKept"] as const;

const bugs: readonly ProfileBug[] = [
  {
    name: "a switchover reports a virtual IP as free although its removal failed",
    profile: "stuckAddress",
    flaws: { addressRemovalFails: true },
    core: onMessage("transferGrant", (grant) => ({ ...grant, vipReleased: true })),
    foundBy: ["oneAddress"],
  },
  {
    name: "an unfinished promotion is resumed during a pause",
    profile: "stuckAddress",
    flaws: { addressRemovalFails: true },
    core: withDisk(withoutPromotingTerm),
    foundBy: ["oneAddress"],
  },
  {
    name: "a winner that is elected again does not wait for the long lease of a pause",
    profile: "stuckAddress",
    flaws: { addressRemovalFails: true },
    core: withState((state) =>
      state.role === "candidate"
        ? { ...state, durable: withoutPromotingTerm(state.durable) }
        : state
    ),
    foundBy: ["oneAddress"],
  },
  {
    name: "a candidate ignores the commit record",
    profile: "reverted",
    core: onMessage("preVoteReply", ({ committed: _, ...reply }) => reply),
    foundBy: lostWrite,
  },
  {
    name: "a restarted candidate does not wait for all commit records",
    profile: "reverted",
    core: withoutWaitAfterRestart(realCore),
    foundBy: lostWrite,
  },
  {
    name: "a restart forgets the commit record",
    profile: "revertedAndRestarted",
    core: withDisk(({ committed: _, ...disk }) => disk),
    foundBy: lostWrite,
  },
  {
    name: "a candidate forgets a commit record that it lacks",
    profile: "revertedAndUnreachable",
    core: withState((state, _, { id }) => {
      const { committed: __, ...durable } = state.durable;
      return durable.lastLeader?.id === id ? state : { ...state, durable };
    }),
    foundBy: lostWrite,
  },
  {
    name: "a server that lost its own transactions follows as usual",
    profile: "revertedFormerPrimary",
    core: onMessage("heartbeat", (heartbeat, { state: { server } }) => {
      const { subtract, ofOrigin } = compactPositions;
      const { base } = heartbeat;
      const lost = ofOrigin(subtract(base.position, server.position), server.origin);
      return { ...heartbeat, base: { ...base, position: subtract(base.position, lost) } };
    }),
    foundBy: ["liveness"],
  },
  {
    name: "a held replica always acknowledges",
    profile: "heldAhead",
    core: onMessage(
      "heartbeat",
      (heartbeat) => ({ ...heartbeat, forHeld: { spare: false, purged: EMPTY_POSITION } }),
    ),
    foundBy: ["liveness"],
  },
  {
    name: "a held replica counts as its own replacement",
    profile: "heldAlone",
    core: onMessage("heartbeat", ({ forHeld, ...heartbeat }) => ({
      ...heartbeat,
      ...forHeld && { forHeld: { ...forHeld, counted: [] } },
    })),
    foundBy: ["liveness"],
  },
  {
    name: "the vote of a held replica covers its whole relay log",
    profile: "heldAhead",
    core: withEvents((event) => {
      if (event.kind !== "server") return event;
      const { acknowledged: _, ...view } = event.view;
      return { ...event, view };
    }),
    foundBy: ["liveness"],
  },
  {
    name: "the vote of a held replica omits what it acknowledged",
    profile: "heldAcknowledges",
    core: withState((state) =>
      isHeld(state.server)
        ? { ...state, server: { ...state.server, acknowledged: EMPTY_POSITION } }
        : state
    ),
    foundBy: [...lostWrite, "relayLogKept"],
  },
  {
    name: "a relay log is deleted before a leader is elected",
    profile: "heldAcknowledges",
    core: { relayLogReplacement: () => "needed" },
    foundBy: ["relayLogKept"],
  },
  {
    name: "a relay log is deleted although the primary has purged its transactions",
    profile: "heldAndPurged",
    core: onMessage("heartbeat", ({ forHeld, ...heartbeat }) => ({
      ...heartbeat,
      ...forHeld && { forHeld: { ...forHeld, purged: EMPTY_POSITION } },
    })),
    foundBy: ["relayLogKept"],
  },
  {
    name: "a relay log is deleted although a forced failover gave up its writes",
    profile: "heldAndEvicted",
    core: {
      relayLogReplacement(config, state, unapplied) {
        const durable = { ...state.durable, membership: null };
        return realCore.relayLogReplacement(config, { ...state, durable }, unapplied);
      },
    },
    foundBy: ["relayLogKept"],
  },
  {
    name: "a primary with purged logs does not yield to a member that has them",
    profile: "purgedPrimary",
    core: onMessage(
      "heartbeatReply",
      (reply) => ({ ...reply, purged: compactPositions.union(reply.purged, reply.position) }),
    ),
    foundBy: ["liveness"],
  },
  {
    name: "replicas campaign before they have heard the adopted primary",
    profile: "adoptionWithLag",
    core: withState((state, _, { id }) => {
      const { adoptedPrimary = id } = state.durable.membership ?? {};
      return adoptedPrimary === id
        ? state
        : { ...state, durable: { ...state.durable, bootstrap: null } };
    }),
    foundBy: [...twoPrimaries, "oneLeaderATerm"],
  },
  {
    name: "an adopted primary leads before its commits are replicated",
    profile: "adoptionWithLag",
    flaws: { adoptsUnprotected: true },
    foundBy: lostWrite,
  },
  {
    name: "the quorum of a release counts members instead of voters",
    profile: "releaseWithIdle",
    core: {
      quorumRefusal: ({ plan }, released) =>
        realCore.quorumRefusal({ plan, voters: plan.members }, released),
    },
    foundBy: twoPrimaries,
  },
  {
    name: "a voter of a later term is released",
    profile: "releaseAfterElection",
    core: {
      detachRefusal: (self, state, plan) =>
        realCore.detachRefusal(self, state, { ...plan, term: Infinity }),
    },
    foundBy: twoPrimaries,
  },
  {
    name: "every state is written in the background",
    profile: "slowDisks",
    core: onEffect("persist", (effect): Effect => ({ ...effect, background: true })),
    foundBy: ["persistBeforeSend"],
  },
  {
    name: "a background write completes after a later one",
    profile: "slowDisks",
    flaws: { writesUnordered: true },
    foundBy: ["durableNeverGoesBack"],
  },
  {
    name: "heartbeats wait for a background write",
    profile: "stalledDisks",
    core: onEffect("persist", ({ background: _, ...effect }) => effect),
    foundBy: ["primaryStays"],
  },
  {
    name: "a shutdown without replicas confirms waiting commits",
    profile: "shutdown",
    flaws: { shutdownUnguarded: true },
    foundBy: lostWrite,
  },
  {
    name: "nothing guards a primary whose agent has died",
    profile: "shutdownWithoutAgent",
    flaws: { agentUnwatched: true },
    foundBy: lostWrite,
  },
  {
    name: "the watcher guards a primary only after the election",
    profile: "shutdownAtElection",
    flaws: { watcherAwaitsLoss: true },
    foundBy: lostWrite,
  },
  {
    name: "the watcher fences a primary whose agent restarts",
    profile: "agentRestart",
    flaws: { watcherFencesAtOnce: true },
    foundBy: ["primaryStays"],
  },
  {
    name: "a new primary ignores the read-only state",
    profile: "readOnly",
    core: onEffect(
      "promote",
      ({ promotion: { readOnly: _, ...promotion }, ...effect }) => ({ ...effect, promotion }),
    ),
    foundBy: ["accessStays"],
  },
  {
    name: "privileged accounts can write beside the term marker",
    profile: "readOnly",
    flaws: { markerAdmitsSuper: true },
    foundBy: ["accessStays"],
  },
  {
    name: "read-only is confirmed while commits wait",
    profile: "readOnly",
    flaws: { closeReadsEarly: true },
    foundBy: ["accessStays"],
  },
  {
    name: "read-only is confirmed before other voters have stored it",
    profile: "readOnlyIsolated",
    core: {
      step(config, state, event) {
        const [next, effects] = realCore.step(config, state, event);
        const request = event.kind === "readOnlySet" && next.role === "leader" &&
          next.change?.request;
        return [next, request ? [...effects, { kind: "answer", request, refused: null }] : effects];
      },
    },
    foundBy: ["accessStays"],
  },
  {
    name: "a standby applies what the upstream has not committed",
    profile: "standby",
    core: {
      applyLimit: (config, sets) =>
        realCore.applyLimit(config, { ...sets, committed: sets.received }),
    },
    foundBy: ["standbyMatches"],
  },
  {
    name: "a clone keeps the GTIDs of discarded rows",
    profile: "plainUpstream",
    flaws: { seedKeepsGtids: true },
    foundBy: ["standbyMatches"],
  },
  {
    name: "a standby overlooks reused GTIDs",
    profile: "plainUpstream",
    flaws: { reuseUnnoticed: true },
    foundBy: ["standbyMatches"],
  },
  {
    name: "voters demand the transactions that a seed discarded",
    profile: "plainUpstream",
    core: {
      step: (config, state, event) =>
        realCore.step(
          { ...config, positions: { ...config.positions, seeds: () => 0 } },
          state,
          event,
        ),
    },
    foundBy: ["liveness"],
  },
  {
    name: "a standby keeps rewound transactions in its relay log",
    profile: "standby",
    flaws: { upstreamRelayLogKept: true },
    foundBy: ["liveness"],
  },
  {
    name: "a standby continues after the upstream has lost transactions",
    profile: "standbyAhead",
    core: { lostUpstream: () => EMPTY_POSITION },
    foundBy: ["standbyMatches"],
  },
  {
    name: "a switchover takes the upstream's newest transactions for errant ones",
    profile: "standbySwitchovers",
    core: {
      step(config, state, event) {
        if (event.kind === "received" && event.envelope.message.kind === "takeover") {
          const [next, effects] = realCore.step(config, withoutAccess(state), event);
          if (next.role === "leader" && next.transfer === null) return [state, effects];
        }
        return realCore.step(config, state, event);
      },
    },
    foundBy: ["liveness"],
  },
  {
    name: "a standby is promoted before it has the last transaction",
    profile: "siteSwitches",
    flaws: { promotesEarly: true },
    foundBy: ["oneWritableSite"],
  },
  {
    name: "a promotion ignores that its site was demoted meanwhile",
    profile: "siteSwitches",
    core: withEvents((event) =>
      event.kind === "setAccess" ? { ...event, expected: undefined } : event
    ),
    foundBy: ["oneWritableSite"],
  },
  {
    name: "the demotion of a standby writes no new version",
    profile: "siteSwitches",
    core: {
      step: (config, state, event) =>
        event.kind === "setAccess" && event.access.readOnly && isReadOnly(state.durable)
          ? [state, [{ kind: "answer", request: event.request, refused: null }]]
          : realCore.step(config, state, event),
    },
    foundBy: ["oneWritableSite"],
  },
  {
    name: "a site that follows a third one accepts a demotion",
    profile: "threeSites",
    core: { demotionOf: () => "follow" },
    foundBy: ["oneWritableSite"],
  },
  {
    name: "a replaced site gives the writes to another standby",
    profile: "forcedPromotion",
    core: { demotionOf: (upstream, demotion) => realCore.demotionOf(upstream, demotion) },
    foundBy: ["oneWritableSite"],
  },
  {
    name: "a replaced site follows the new one although it has extra transactions",
    profile: "forcedPromotion",
    core: {
      demotionOf: (upstream, { cluster }) =>
        realCore.demotionOf(upstream, { cluster, forced: false }),
    },
    foundBy: ["standbyMatches"],
  },
  {
    name: "a replaced site can be made writable without force",
    profile: "forcedPromotion",
    core: { readWriteRefusal: (access) => realCore.readWriteRefusal(access, { force: true }) },
    foundBy: ["oneWritableSite"],
  },
  {
    name: "a standby can be made writable without a promotion",
    profile: "forcedPromotion",
    core: { readWriteRefusal: (access) => access?.replacedBy ? "replaced" : null },
    foundBy: ["oneWritableSite"],
  },
  {
    name: "a site that was promoted by force calls the old one only once",
    profile: "forcedPromotion",
    flaws: { oldSiteCalledOnce: true },
    foundBy: ["oneWritableSite"],
  },
];

export const profileBugs: readonly InjectedBug[] = bugs.map((
  { name, profile, core, flaws = {}, foundBy },
) => ({
  name,
  options: { ...profiles[profile], core: { ...realCore, ...core }, flaws },
  foundBy,
  seedsMax: 100,
}));

function withoutPromotingTerm({ promotingTerm: _, ...durable }: Durable): Durable {
  return durable;
}

function withoutAccess(state: State): State {
  if (state.durable.membership === null) return state;
  const { access: _, ...membership } = state.durable.membership;
  return { ...state, durable: { ...state.durable, membership } };
}
