/**
 * The timing properties: only one host has the virtual IP, and a leader is fenced before another is
 * promoted.
 */
import type { HostAddress } from "./address.ts";
import type { SimAgent } from "./agent.ts";
import { Violation } from "./checkers.ts";
import type { Clock } from "./clock.ts";
import { nameOf } from "./view.ts";
import { readOnlyPolicy } from "../../raft/priority.ts";

/** The time that a resumed agent gets to check its lease and its commands. */
const wakeMs = 30;
/** Rounding of times and of timers. */
const toleranceMs = 1;

export class TimeChecks {
  readonly #clock: Clock;
  readonly #agents: readonly SimAgent[];
  readonly #addresses: readonly HostAddress[];

  constructor(
    clock: Clock,
    world: { readonly agents: readonly SimAgent[]; readonly addresses: readonly HostAddress[] },
  ) {
    this.#clock = clock;
    this.#agents = world.agents;
    this.#addresses = world.addresses;
    for (const host of world.addresses) host.onLanded = (landed) => this.#oneHolder(landed);
  }

  /**
   * A host has added or renewed the address. Another host may keep it only for the age of the
   * confirmation behind its last renewal, or if a freeze delayed a command.
   */
  #oneHolder(host: HostAddress): void {
    for (const other of this.#addresses) {
      if (other === host || !other.present || host.excuse.late || other.excuse.late) continue;
      if (other.leftMs <= other.excuse.ms + toleranceMs) continue;
      throw new Violation(
        "oneAddress",
        `${nameOf(host.index)} has the address, and ${nameOf(other.index)} has it for another ` +
          `${Math.round(other.leftMs)} ms, renewed on a word ${Math.round(other.excuse.ms)} ms old`,
      );
    }
  }

  /** After each step: a running agent that is not the leader must have removed the address. */
  stepped = (agent: SimAgent): void => {
    const host = this.#addresses[agent.index];
    const orphaned = host?.excuse.late === true && host.excuse.orphaned;
    if (!host?.present || agent.mayHoldAddress || orphaned) return;
    const who = `${nameOf(agent.index)} is ${agent.state?.role}`;
    throw new Violation("oneAddress", `${who} and has the virtual IP`);
  };

  /**
   * At a promotion, every earlier primary whose agent is running must have lost its lease. The rule
   * does not hold if a voter's agent has just restarted and remembers no leader, or if the earlier
   * leader was partitioned during its promotion.
   */
  opened = (index: number, term: number): void => {
    const { now } = this.#clock;
    const opened = this.#agents[index];
    if (opened !== undefined && readOnlyPolicy(opened.config) !== null) {
      throw new Violation("closedStays", `${nameOf(index)} never takes writes, and was opened`);
    }
    for (const agent of this.#agents) {
      const { state } = agent;
      if (agent.index === index || state?.role !== "leader" || state.durable.term >= term) continue;
      // During a pause the lease does not end a leadership.
      if (state.stage !== "leading" || state.paused) continue;
      if (agent.pausedUntil > now - wakeMs || this.#startedLately(agent)) continue;
      throw new Violation(
        "leaseEnds",
        `${nameOf(index)} opened term ${term} while ${nameOf(agent.index)}, awake, leads ` +
          `${state.durable.term}`,
      );
    }
  };

  #startedLately(leader: SimAgent): boolean {
    const since = this.#clock.now - 2 * leader.config.electionMs;
    return this.#agents.some((agent) => agent !== leader && agent.startedAt > since);
  }
}
