/**
 * One agent process's handling of the virtual IP: take, renew and release. It uses the real rules
 * of `agent/features/routing/vip/vip.ts`. There is no conflict probe, because a partition that hides the old leader
 * would hide its reply too.
 */
import {
  addressLifeMs,
  afterCommand,
  confirmedAt,
  type Leadership,
  leaseFreshness,
  renewalDue,
  waitBeforeAddMs,
} from "../../agent/features/routing/vip/vip.ts";
import type { Promotion } from "../../raft/model/effect.ts";
import type { State } from "../../raft/model/state.ts";
import { leaseEnd } from "../../raft/model/timing.ts";
import type { Config } from "../../raft/model/types.ts";
import type { HostAddress } from "./address.ts";
import type { Flaws } from "./flaws.ts";

const freshEveryMs = 10;

export interface KeptBy {
  /** The agent may resume its leadership, so the address is kept. */
  readonly stays: boolean;
  readonly config: Config;
  readonly flaws: Flaws;
  readonly host: HostAddress;
  readonly addressMs: number;
  /** The lifetime that a new leader assumes for the address of the former one. */
  readonly addressWaitMs: number;
  /** The agent's own clock. */
  readonly now: () => number;
  readonly state: () => State | null;
  /** Notifies the fault injector that a command was sent. */
  readonly sent: () => void;
  /** Schedules work in this agent process. A frozen agent runs it when it resumes. */
  readonly later: (afterMs: number, action: () => void) => void;
}

export class AddressKeeper {
  readonly #agent: KeptBy;
  /** Incremented by each take and drop, so that a late one can detect that it was superseded. */
  #turn = 0;
  #wanted = false;
  #freeAt = Infinity;
  #renewedFor = -Infinity;
  #renewedAt = -Infinity;
  /** Finished commands whose results the agent has not seen yet. */
  #unseen = 0;
  /** Whether the last removal failed. */
  stuck = false;

  constructor(agent: KeptBy) {
    this.#agent = agent;
    if (!agent.stays) agent.host.remove();
  }

  get unseen(): boolean {
    return this.#unseen > 0;
  }

  /** Resumes renewing the address that the previous process left. */
  resumeLeading(): void {
    this.#turn++;
    this.#wanted = true;
  }

  /** After an election: waits for the old leader's lease in parallel with the promotion. */
  take(promotion: Promotion): void {
    const { flaws, addressWaitMs, now, config } = this.#agent;
    this.#turn++;
    // After a pause the lease is so long that only the probe would find it, and the model has none.
    const waits = config.hasVip || promotion.sincePauseMs !== null;
    const atOnce = flaws.addressTakenAtOnce || !waits;
    const waitMs = atOnce ? 0 : waitBeforeAddMs(promotion, addressWaitMs);
    this.#freeAt = now() + waitMs;
  }

  /** A promotion ends with the virtual IP. */
  get openAfterMs(): number {
    return Math.max(0, this.#freeAt - this.#agent.now());
  }

  /** The server is writable: adds the address once it is free. */
  opened(): void {
    const turn = this.#turn;
    this.#agent.later(Math.max(0, this.#freeAt - this.#agent.now()), () => this.#addWhenSure(turn));
  }

  /** Called after every step of a leader. */
  renew(): void {
    const { flaws, now, host } = this.#agent;
    const underWay = host.commandUnderWay;
    const renewals = {
      renewedFor: this.#renewedFor,
      renewedAt: this.#renewedAt,
      underWay,
      addressMs: this.#lifeMs,
    };
    if (!this.#wanted) return;
    const due = flaws.addressUnverified
      ? !underWay
      : renewalDue(renewals, this.#leadership(), now());
    if (due) this.#replace();
  }

  /** Releases the address and verifies that it is gone. */
  drop(): void {
    this.#turn++;
    if (this.#agent.flaws.addressKept) return;
    this.#wanted = this.stuck = false;
    this.#agent.host.remove();
  }

  /** Like `drop`, but returns false if the address remains until its lease expires. */
  tryDrop(): boolean {
    if (this.#agent.flaws.addressRemovalFails) {
      this.#turn++;
      this.#wanted = false;
      this.stuck = true;
      return false;
    }
    this.drop();
    return true;
  }

  #addWhenSure(turn: number): void {
    if (turn !== this.#turn) return;
    const sure = leaseFreshness(this.#leadership(), this.#agent.now());
    if (sure === "over") return;
    if (sure !== "fresh") {
      return this.#agent.later(freshEveryMs, () => this.#addWhenSure(turn));
    }
    this.#wanted = true;
    this.#replace();
  }

  #replace(): void {
    const { host, now, later, flaws, sent } = this.#agent;
    const leadership = this.#leadership();
    this.#renewedFor = leadership.confirmedAt;
    this.#renewedAt = now();
    const wordAgeMs = flaws.addressUnverified ? 0 : now() - leadership.confirmedAt;
    host.replace({ leaseMs: this.#lifeMs, wordAgeMs }, () => {
      this.#unseen++;
      later(0, () => {
        this.#unseen--;
        const sure = leaseFreshness(this.#leadership(), now());
        const verdict = afterCommand({ wanted: this.#wanted, standing: sure });
        if (verdict === "keep" || flaws.addressBroughtBack) return;
        if (verdict === "remove" || flaws.addressNotRestored) this.#wanted = false;
        host.remove();
      });
    });
    sent();
  }

  get #lifeMs(): number {
    return addressLifeMs(this.#agent.addressMs, this.#leadership().paused);
  }

  #leadership(): Leadership {
    const { config, state, now } = this.#agent;
    const known = state();
    const { leaseMs } = config;
    if (known?.role !== "leader") return { confirmedAt: -Infinity, leaseMs, paused: false };
    const endAt = leaseEnd(config, known);
    const { paused } = known;
    return { confirmedAt: confirmedAt({ endAt, leaseMs }, now()), leaseMs, paused };
  }
}
