/**
 * What one life of an agent does about the virtual address: takes it as a winner, renews it on the word
 * of a majority, gives it up. The decisions are the real ones of `agent/vip/vip.ts`. There is no probe for
 * a duplicate here: a network that hides the old leader would hide its answer too.
 */
import {
  addressLifeMs,
  afterCommand,
  confirmedAt,
  type Leadership,
  leaseFreshness,
  renewalDue,
  waitBeforeAddMs,
} from "../../agent/vip/vip.ts";
import type { Promotion } from "../../raft/effect.ts";
import type { State } from "../../raft/state.ts";
import { leaseEnd } from "../../raft/timing.ts";
import type { Config } from "../../raft/types.ts";
import type { HostAddress } from "./address.ts";
import type { Flaws } from "./flaws.ts";

const freshEveryMs = 10;

export interface KeptBy {
  /** The agent may lead on, so that the address is left as it is. */
  readonly stays: boolean;
  readonly config: Config;
  readonly flaws: Flaws;
  readonly host: HostAddress;
  readonly addressMs: number;
  /** The agent's own clock. */
  readonly now: () => number;
  readonly state: () => State | null;
  /** Tells the faults that a command was sent. */
  readonly sent: () => void;
  /** Later, in this life of the agent; a frozen one does it when it goes on. */
  readonly later: (afterMs: number, action: () => void) => void;
}

export class AddressKeeper {
  readonly #agent: KeptBy;
  /** Counts takings and droppings, so that a late one knows that it is no longer meant. */
  #turn = 0;
  #wanted = false;
  #freeAt = Infinity;
  #waitsLong = false;
  #renewedFor = -Infinity;
  #renewedAt = -Infinity;
  /** Commands that have ended and of which this agent does not know yet. */
  #unseen = 0;

  constructor(agent: KeptBy) {
    this.#agent = agent;
    if (!agent.stays) agent.host.remove();
  }

  get unseen(): boolean {
    return this.#unseen > 0;
  }

  /** The address that the last life left is renewed from now on. */
  leadOn(): void {
    this.#turn++;
    this.#wanted = true;
  }

  /** Won: the wait for the old leader's address runs beside the opening. */
  take(promotion: Promotion): void {
    const { flaws, addressMs, now, config } = this.#agent;
    this.#turn++;
    // After a pause the address lives so long that only the probe finds it, which is missing here.
    const waits = config.knowsAddress || promotion.sincePauseMs !== null;
    const atOnce = flaws.addressTakenAtOnce || !waits;
    const waitMs = atOnce ? 0 : waitBeforeAddMs(promotion, addressMs);
    this.#freeAt = now() + waitMs;
    this.#waitsLong = promotion.sincePauseMs !== null || promotion.staysClosed === true;
  }

  /**
   * A promotion ends with the address; only after a pause that takes so long that it matters here, or where the next
   * leader is told that the address is free.
   */
  get openAfterMs(): number {
    return this.#waitsLong ? Math.max(0, this.#freeAt - this.#agent.now()) : 0;
  }

  /** The server is open: the address is added once it is free. */
  opened(): void {
    const turn = this.#turn;
    this.#agent.later(Math.max(0, this.#freeAt - this.#agent.now()), () => this.#addWhenSure(turn));
  }

  /** After every step of a leader. */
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

  /** Gives the address up, and is sure that it is gone. */
  drop(): void {
    this.#turn++;
    if (this.#agent.flaws.addressKept) return;
    this.#wanted = false;
    this.#agent.host.remove();
  }

  #addWhenSure(turn: number): void {
    if (turn !== this.#turn) return;
    const sure = leaseFreshness(this.#leadership(), this.#agent.now());
    if (sure === "over") return;
    if (sure === "aging") {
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
        this.#wanted = false;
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
    const endAt = leaseEnd(config, known.durable.membership, known.acks);
    const { paused } = known;
    return { confirmedAt: confirmedAt({ endAt, leaseMs }, now()), leaseMs, paused };
  }
}
