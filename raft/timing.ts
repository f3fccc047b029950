/** Timers and deadlines. The agent's loop sleeps until the earliest deadline or the next event. */
import type { Common, State } from "./state.ts";
import type { Config, Membership, Millis, NodeId } from "./types.ts";
import { priorityWaitMs, readOnlyPolicy } from "./priority.ts";
import { spread } from "./prng.ts";
import { othersCanElect, quorum, voters } from "./quorum.ts";
import { divergedBy } from "./errant.ts";

/** The monotonic time of the next tick. */
export function nextDeadline(config: Config, state: State): Millis {
  return Math.min(
    roleDeadline(config, state),
    successionDeadline(config, state),
    pauseDeadline(state),
  );
}

function pauseDeadline({ paused, durable: { pause }, dateAhead }: State): Millis {
  return paused && pause !== null ? pause.until - dateAhead : Infinity;
}

/** Whether the virtual IP is released. A fence reports this before it completes. */
export function released(state: State): boolean {
  return state.role !== "fencing" || state.released;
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
  return released(state) ? decideAt : decideAt + addressWaitMs(config);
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
      const lease = state.paused
        ? Infinity
        : leaseEnd(config, state.durable.membership, state.acks);
      const next = Math.min(state.heartbeatAt, lease);
      // No tick ends a demotion, so its transfer's deadline could stay in the past.
      return state.handover?.stage === "pointing" ? Math.min(next, state.handover.giveUpAt) : next;
    }
    case "fencing":
      return state.lookBy ?? Infinity;
  }
}

/** A lower bound for the time to apply one transaction. */
const applyMs = 0.1;

/**
 * One election timeout plus a random delay of up to a quarter of it. The spread can be small
 * because the pre-vote resolves simultaneous campaigns.
 */
export function electionTimer(config: Config, state: Common, at: Millis): [number, Millis] {
  const [seed, wait] = spread(state.seed, config.electionMs, config.electionMs / 4);
  return [seed, at + wait + deferenceMs(config, state)];
}

/**
 * The delay after a lost election. It can be short because pre-votes protect a live leader. Its
 * spread exceeds the duration of an election, so that two candidates do not collide again.
 */
export function retryTimer(config: Config, state: Common, at: Millis): [number, Millis] {
  const [seed, wait] = spread(state.seed, config.electionMs / 8, config.electionMs / 4);
  return [seed, at + wait + deferenceMs(config, state)];
}

/** How long a node delays its campaign in favor of better candidates. */
function deferenceMs(config: Config, { durable, server, second }: Common): Millis {
  const { uncertain, lastLeader } = durable;
  // An uncertain node needs all votes, whereas its own vote counts fully for the leader that it
  // last followed. If it campaigned first, that leader would lose this advantage, because a node
  // that votes for another candidate clears `lastLeader`.
  if (uncertain !== null && lastLeader?.id !== config.id) return config.electionMs;
  // This node could only be an interim leader.
  if ((divergedBy(config, server) ?? readOnlyPolicy(config)) !== null) return config.electionMs;
  // The backlog must be applied before a promotion. Waiting costs nothing, because the applier
  // keeps running.
  const applyingMs = Math.min(server.unapplied * applyMs, config.electionMs / 2);
  return Math.max(applyingMs, priorityWaitMs(config), second ? config.electionMs / 2 : 0);
}

/**
 * The end of the leader's lease: `leaseMs` after the sending of the last heartbeat that a quorum
 * answered, counting the leader itself. Infinity if no lease is needed.
 */
export function leaseEnd(
  config: Config,
  membership: Membership | null,
  acks: Readonly<Record<NodeId, Millis>>,
): Millis {
  if (membership === null) return Infinity;
  if (!othersCanElect(membership)) return Infinity;
  const { q } = quorum(membership);
  const others = voters(membership).filter((voter) => voter.id !== config.id);
  const newestFirst = others.map((voter) => acks[voter.id] ?? -Infinity).sort((a, b) => b - a);
  return (newestFirst[q - 2] ?? -Infinity) + config.leaseMs;
}
