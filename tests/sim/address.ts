/**
 * The kernel's view of one host's virtual IP, whose lifetime only a command can renew. Commands
 * take time, complete even if their agent has died, and can be delayed by a freeze of the agent.
 */
import { kernelLateMs } from "../../agent/features/routing/vip/vip.ts";
import type { Clock } from "./clock.ts";
import type { Random } from "./random.ts";

/** A running command. */
export interface AddressCommand {
  killed: boolean;
  landsAt: number;
  /** A freeze delayed it and it survived the kill, so it may bring back an unwanted address. */
  late: boolean;
  /** Its agent has died, so its result is never seen. */
  orphaned: boolean;
}

/** How long a host may keep the address after a successor has taken it. */
export interface Excuse {
  /** The age of the confirmation behind the last renewal, plus the command's duration. */
  readonly ms: number;
  /** A delayed command restored it. It stays until the agent notices, for at most one lease. */
  readonly late: boolean;
  /** The agent never noticed, so it stays for the whole lease. */
  readonly orphaned: boolean;
}

const commandMsMax = 5;
const stuckMsMax = 400;

export class HostAddress {
  readonly index: number;
  readonly #clock: Clock;
  readonly #random: Random;
  /** Called whenever a command has added or renewed the address. */
  onLanded: (host: HostAddress) => void = () => {};
  /** When the lease expires. */
  #until = -Infinity;
  #excuse: Excuse = { ms: 0, late: false, orphaned: false };
  #command: AddressCommand | null = null;

  constructor(index: number, world: { readonly clock: Clock; readonly random: Random }) {
    this.index = index;
    this.#clock = world.clock;
    this.#random = world.random;
  }

  get present(): boolean {
    return this.#clock.now < this.#until;
  }

  /** The remaining lifetime. */
  get leftMs(): number {
    return Math.max(0, this.#until - this.#clock.now);
  }

  get excuse(): Excuse {
    return this.#excuse;
  }

  get commandUnderWay(): boolean {
    return this.#command !== null;
  }

  /**
   * `ip address replace`. `wordAgeMs` is the age of the quorum confirmation that it is based on.
   */
  replace(
    how: { readonly leaseMs: number; readonly wordAgeMs: number },
    returned: () => void,
  ): void {
    const { now } = this.#clock;
    const command: AddressCommand = {
      killed: false,
      landsAt: now + this.#random.between(0.5, commandMsMax),
      late: false,
      orphaned: false,
    };
    this.#command = command;
    const land = () => {
      if (command.killed) return;
      const restMs = command.landsAt - this.#clock.now;
      if (restMs > 0) return this.#clock.after(restMs, land);
      this.#command = null;
      const { late, orphaned } = command;
      this.#excuse = { ms: how.wordAgeMs + this.#clock.now - now, late, orphaned };
      this.#until = this.#clock.now + how.leaseMs + this.#random.between(0, kernelLateMs);
      this.onLanded(this);
      returned();
    };
    this.#clock.after(command.landsAt - now, land);
  }

  /** A freeze of the agent may also delay its command, slightly beyond the freeze. */
  freeze(forMs: number): void {
    if (this.#command === null || this.#random.chance(0.3)) return;
    this.#command.landsAt += forMs + this.#random.between(0, stuckMsMax);
    this.#command.late = true;
  }

  /** The agent died; its command keeps running. */
  orphan(): void {
    if (this.#command !== null) this.#command.orphaned = true;
  }

  /** The host lost power. */
  powerOff(): void {
    if (this.#command !== null) this.#command.killed = true;
    this.#command = null;
    this.#until = -Infinity;
  }

  /** Removes the address and kills the running command, unless that is stuck. */
  remove(): void {
    if (this.#command?.late === false) {
      this.#command.killed = true;
      this.#command = null;
    }
    this.#until = -Infinity;
  }
}
