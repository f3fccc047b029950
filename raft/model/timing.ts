/** Timers and deadlines. The agent's loop sleeps until the earliest deadline or the next event. */
import type { Common, Leader, State } from "./state.ts";
import type { Config, Millis } from "./types.ts";
import { failsPromotion, priorityWaitMs, readOnlyPolicy } from "../election/priority.ts";
import { spread } from "./prng.ts";
import { othersCanElect, quorum, voters, waitCount } from "./quorum.ts";
import { divergedBy } from "../data/errant.ts";

/** The monotonic time of the next tick. */
export function nextDeadline(config: Config, state: State): Millis {
  return Math.min(
    roleDeadline(config, state),
    successionDeadline(config, state),
    pauseDeadline(state),
  );
}

function pauseDeadline({ paused, durable: { pause }, wallClockOffset }: State): Millis {
  return paused && pause !== null ? pause.until - wallClockOffset : Infinity;
}

/** Whether the virtual IP is released. A fence reports this before it completes. */
export function isVipReleased(state: State): boolean {
  return state.role !== "fencing" || state.vipReleased;
}

/** How long a resigned leader waits for the voters' GTID sets. */
export function successionMs(config: Config): Millis {
  return Math.max(config.electionMs / 5, 50);
}

/** The maximum time from a resignation to the naming of a successor. */
export function successionMaxMs(config: Config): Millis {
  return successionMs(config) + addressWaitMs(config);
}

/**
 * The deadline for naming a successor. It is extended while the virtual IP is being removed: a
 * successor that does not know the address is free must wait for its whole lease.
 */
export function successionDeadline(config: Config, state: State): Millis {
  if (state.succession === null) return Infinity;
  const { decideAt } = state.succession;
  return isVipReleased(state) ? decideAt : decideAt + addressWaitMs(config);
}

function addressWaitMs(config: Config): Millis {
  return config.electionMs / 4;
}

function roleDeadline(config: Config, state: State): Millis {
  switch (state.role) {
    case "follower":
      return state.electionAt;
    case "candidate":
      return state.giveUpAt;
    case "leader": {
      const next = Math.min(state.heartbeatAt, fenceDeadline(config, state));
      // No tick ends a demotion, so its transfer's deadline could stay in the past.
      return state.transfer?.stage === "repointing"
        ? Math.min(next, state.transfer.giveUpAt)
        : next;
    }
    case "fencing":
      return state.pollDeadline ?? Infinity;
  }
}

/** A lower bound for the time to apply one transaction. */
const applyMs = 0.1;

/**
 * The scale of the delays that order candidates. They must exceed the duration of an election, which
 * depends on the network. They need not grow with a timeout that only tolerates longer disturbances.
 */
export function staggerMs({ electionMs, heartbeatMs }: Config): Millis {
  return Math.min(electionMs, Math.max(1_200, 6 * heartbeatMs));
}

/**
 * One election timeout plus a random delay. The spread can be small because the pre-vote resolves
 * simultaneous campaigns.
 */
export function electionTimer(config: Config, state: Common, at: Millis): [number, Millis] {
  const [seed, wait] = spread(state.seed, config.electionMs, staggerMs(config) / 4);
  return [seed, at + wait + deferenceMs(config, state)];
}

/**
 * The delay after a lost election. It can be short because pre-votes protect a live leader. Its
 * spread exceeds the duration of an election, so that two candidates do not collide again.
 */
export function retryTimer(config: Config, state: Common, at: Millis): [number, Millis] {
  const [seed, wait] = spread(state.seed, staggerMs(config) / 8, staggerMs(config) / 4);
  return [seed, at + wait + deferenceMs(config, state)];
}

/** How long a node delays its campaign in favor of better candidates. */
function deferenceMs(config: Config, state: Common): Millis {
  const { durable, server, campaignsLater } = state;
  if (state.defersToLastLeader) return 2 * config.electionMs + staggerMs(config) / 2;
  const { uncertain, lastLeader } = durable;
  // An uncertain node needs all votes, whereas its own vote counts fully for the leader that it
  // last followed.
  if (uncertain !== null && lastLeader?.id !== config.id) return config.electionMs;
  // The leader has named better nodes, which may be crashing.
  if (campaignsLater && failsPromotion(server)) return 2 * config.electionMs + staggerMs(config);
  // Another node should fetch what it lacks, and win.
  if (server.crashing) return 2 * config.electionMs;
  // This node could only be an interim leader.
  if ((divergedBy(config, server) ?? readOnlyPolicy(config)) !== null) return config.electionMs;
  // The backlog must be applied before a promotion. Waiting costs nothing, because the applier
  // keeps running.
  const longestMs = staggerMs(config) / 2;
  const applyingMs = Math.min(
    Math.max(server.unapplied * applyMs, server.unappliedMs ?? 0),
    longestMs,
  );
  return Math.max(
    applyingMs,
    priorityWaitMs(config, longestMs),
    campaignsLater || failsPromotion(server) ? longestMs : 0,
  );
}

/**
 * The end of the leader's lease: `leaseMs` after the sending of the last heartbeat that a quorum
 * answered, counting the leader itself. Infinity if no lease is needed.
 */
export function leaseEnd(config: Config, state: Leader): Millis {
  const { durable: { membership }, resumed, paused } = state;
  if (membership === null) return Infinity;
  const at = confirmedAt(config, state);
  // An operator may have forced a failover while the agent was down.
  const unconfirmed = resumed === true && !paused && at === -Infinity;
  return othersCanElect(membership) || unconfirmed ? at + config.leaseMs : Infinity;
}

/** The send time of the last heartbeat that a quorum answered. Infinity for a single voter. */
export function confirmedAt(config: Config, { durable: { membership }, acks }: Leader): Millis {
  if (membership === null) return Infinity;
  const { q } = quorum(membership);
  if (q === 1) return Infinity;
  const others = voters(membership).filter((voter) => voter.id !== config.id);
  const newestFirst = others.map((voter) => acks[voter.id] ?? -Infinity).sort((a, b) => b - a);
  return newestFirst[q - 2] ?? -Infinity;
}

/**
 * When a leader without a quorum fences its server. Voting stops the receivers, so a primary that
 * waits for k acknowledgements cannot commit after another election. It therefore keeps its
 * connections for a grace period, or for the whole of a pause, in case the quorum returns.
 */
export function fenceDeadline(config: Config, state: Leader): Millis {
  if (state.paused) return Infinity;
  const firstLeaseEnd = state.resumed ? state.since + config.leaseMs : -Infinity;
  return Math.max(leaseEnd(config, state), firstLeaseEnd) + gracePeriodMs(config, state);
}

/** 0 while the wait count or the set of acknowledging replicas is wrong or may be changing. */
export function gracePeriodMs(config: Config, state: Leader): Millis {
  const { stage, transfer, change, server, durable: { membership } } = state;
  if (stage !== "leading" || transfer !== null || change !== null) return 0;
  if (membership === null || membership.unsettled || server.unmanagedAcknowledger) return 0;
  return (server.waitsFor ?? 0) >= waitCount(state.durable) ? config.graceMs : 0;
}
