/**
 * Clients of a virtual address that leaves this host; see `./client_reset_commands.ts`. Where they cannot be
 * refused they only wait longer, so nothing here may fail or hold anything up.
 */
import { type ProcessResult, type run, succeeded } from "../../lib/process.ts";
import type { VipConfig } from "../config/config_shape.ts";
import type { Clock, Log } from "../ports.ts";
import {
  admitCommand,
  connectedCommand,
  type Place,
  refusalMs,
  refuseCommand,
  resetCommand,
} from "./client_reset_commands.ts";
import type { Command, ListedAddress } from "./vip_commands.ts";
import { wait } from "../../lib/clock.ts";
import type { VipWatchdog } from "./watchdog.ts";
import { whyFailed } from "./announcer.ts";

export interface ClientResetOptions {
  readonly vip: VipConfig;
  readonly clock: Clock;
  readonly log: Log;
  readonly runCommand: typeof run;
  readonly will: Pick<VipWatchdog, "renew" | "revoke">;
}

/** nft(8) takes some milliseconds. */
const commandMs = 500;
/** A refusal that began this long ago would end too soon after the address has gone. */
const freshMs = 1_000;
/** How often connections are looked for that are to end by themselves. */
const connectedEveryMs = 20;

export class ClientReset {
  readonly #options: ClientResetOptions;
  #place: Place;
  /** The kernel may refuse until then. */
  #until = -Infinity;
  #refused: Promise<void> = Promise.resolve();
  #complained = false;

  constructor(options: ClientResetOptions) {
    this.#options = options;
    this.#place = options.vip;
  }

  /** The kernel told where the address is. */
  found({ interface: name, hardware }: ListedAddress): void {
    const { address } = this.#options.vip;
    this.#place = { address, interface: name, ...hardware === undefined ? {} : { hardware } };
  }

  /** The address is here, for one more lease. In a pause the next run of this agent leads on with it. */
  renewed(paused: boolean): void {
    const { will } = this.#options;
    if (paused) void will.revoke();
    else if (will.renew(this.#place)) void this.#admit();
  }

  /** The agent has seen to the address itself, or its next run will. */
  settled(): Promise<void> {
    return this.#options.will.revoke();
  }

  /** Ends when they are refused, or cannot be. */
  refuse(): Promise<void> {
    const now = this.#options.clock.now();
    if (now + refusalMs - freshMs > this.#until) {
      this.#until = now + refusalMs;
      this.#refused = this.#refuse();
    }
    return this.#refused;
  }

  /**
   * Right before the address goes: later on their ends would not reach them. Where the kernel resets no
   * connection on request, they get `patienceMs` to end by themselves.
   */
  async dismiss(patienceMs: number): Promise<void> {
    const { clock } = this.#options;
    const endsAt = clock.now() + patienceMs;
    await this.refuse();
    if (await this.#listsAny(resetCommand(this.#place))) return;
    while (clock.now() < endsAt && await this.#listsAny(connectedCommand(this.#place))) {
      await wait(clock, connectedEveryMs);
    }
  }

  /** The address stays, or is about to come back. */
  async admit(): Promise<void> {
    if (this.#options.clock.now() < this.#until) await this.#admit();
  }

  /** At the start: an earlier run of this agent may have refused. Better said then which program is missing. */
  async begin(): Promise<void> {
    const result = await this.#admit();
    if (result.ended.how === "notStarted") this.#complain(result);
  }

  async #listsAny(command: Command): Promise<boolean> {
    const result = await this.#options.runCommand(command, { deadlineMs: commandMs, termMs: 0 });
    return result.stdoutTail.trim() !== "";
  }

  async #admit(): Promise<ProcessResult> {
    this.#until = -Infinity;
    await this.#refused;
    return await this.#options.runCommand(admitCommand(this.#place), {
      deadlineMs: commandMs,
      termMs: 0,
    });
  }

  async #refuse(): Promise<void> {
    const { runCommand } = this.#options;
    const { command, stdin = "" } = refuseCommand(this.#place);
    const result = await runCommand(command, { stdin, deadlineMs: commandMs, termMs: 0 });
    if (!succeeded(result)) this.#complain(result);
  }

  #complain(result: ProcessResult): void {
    if (this.#complained) return;
    this.#complained = true;
    const sentence =
      "Clients that connect while the virtual address moves wait a second longer as " +
      whyFailed(result);
    this.#options.log.write("warning", sentence, {});
  }
}
