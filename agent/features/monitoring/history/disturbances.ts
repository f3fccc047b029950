/**
 * Records interruptions that ended without a change of primary. Their lengths show how close the
 * cluster comes to its timeouts. Each node records what it observes.
 */
import { isLeading, type State } from "../../../../raft/model/state.ts";
import { leaseEnd } from "../../../../raft/model/timing.ts";
import type { Config, Millis } from "../../../../raft/model/types.ts";
import { blockedMs } from "../../mysql/watch/view.ts";
import type { Disturbance, DisturbanceKind } from "../../../schemas/history.ts";

/** Ordinary scheduling delays are shorter. */
const reportedMsMin = 500;

export interface DisturbanceRecorderOptions {
  readonly protocol: Config;
  readonly date: () => string;
  /** Time since the start of this process. */
  readonly uptimeMs: () => number;
  readonly record: (disturbance: Disturbance) => void;
}

export class DisturbanceRecorder {
  readonly #options: DisturbanceRecorderOptions;
  /** The latest time in this term at which each condition was known to be normal. */
  readonly #normalAt = new Map<DisturbanceKind, Millis>();
  #term = 0;
  #calledAt = -Infinity;
  #restartRecorded = false;

  constructor(options: DisturbanceRecorderOptions) {
    this.#options = options;
  }

  /** Called after every Raft event. */
  changed(state: State, at: Millis): void {
    const { protocol, uptimeMs } = this.#options;
    if (state.durable.term !== this.#term) this.#normalAt.clear();
    this.#term = state.durable.term;
    const wasSuspended = at - this.#calledAt > this.#thresholdMs;
    this.#calledAt = at;
    if (state.role === "follower" && state.leader?.writable && state.leaderHeardAt !== null) {
      // A voter still knows the leader of the previous term.
      if (state.leader.term === this.#term) this.#normal("heartbeats", state.leaderHeardAt);
    }
    if (!isLeading(state)) return;
    const confirmedAt = leaseEnd(protocol, state) - protocol.leaseMs;
    if (Number.isFinite(confirmedAt)) this.#normal("quorum", confirmedAt);
    else this.#normalAt.delete("quorum");
    if (state.resumed && confirmedAt > -Infinity && !this.#restartRecorded) {
      this.#restartRecorded = true;
      this.#record("agent_restart", uptimeMs());
    }
    // No poll counts while the agent is suspended or is changing the server.
    if (wasSuspended || state.transfer || state.change || !this.#normalAt.has("mysql")) {
      this.#normalAt.set("mysql", at);
    }
    const { logEndAt: polledAt, health } = state.server;
    this.#normal("mysql", polledAt);
    const waitedSince = this.#normalAt.get("acknowledgements");
    if (health === "blocked") this.#normalAt.set("acknowledgements", waitedSince ?? at - blockedMs);
    else if (health === "alive" && waitedSince !== undefined) {
      this.#normalAt.delete("acknowledgements");
      this.#record("acknowledgements", at - waitedSince);
    }
    const downSince = this.#normalAt.get("virtual_ip");
    if (state.server.reachable === false) this.#normalAt.set("virtual_ip", downSince ?? at);
    else if (downSince !== undefined) {
      this.#normal("virtual_ip", at);
      this.#normalAt.delete("virtual_ip");
    }
  }

  /** More than one heartbeat must be missing. */
  get #thresholdMs(): Millis {
    return Math.max(reportedMsMin, 2.5 * this.#options.protocol.heartbeatMs);
  }

  #normal(kind: DisturbanceKind, at: Millis): void {
    const before = this.#normalAt.get(kind) ?? at;
    this.#normalAt.set(kind, Math.max(before, at));
    if (at - before > this.#thresholdMs) this.#record(kind, at - before);
  }

  #record(kind: DisturbanceKind, ms: Millis): void {
    const { protocol, date, record } = this.#options;
    record({ at: date(), node: protocol.id, term: this.#term, kind, durationMs: Math.round(ms) });
  }
}
