/**
 * Resets the clients of a virtual IP that leaves this host; see `./client_reset_commands.ts`.
 * Without this they only wait longer, so nothing here may fail or block.
 */
import { type ProcessResult, type run, succeeded } from "../../../../lib/process.ts";
import type { VipConfig } from "../../../config/config_shape.ts";
import {
  type AddressTarget,
  admitCommand,
  closingCommand,
  connectedCommand,
  hasUnsentData,
  heldCommand,
  parseHeld,
  type Refusal,
  refusalMs,
  refuseCommand,
  resetCommand,
} from "./client_reset_commands.ts";
import type { Command } from "./vip_commands.ts";
import type { ClientConnection } from "../../../schemas/node.ts";
import type { ListedAddress } from "../../../config/ip_address.ts";
import { pollUntil, wait } from "../../../../lib/clock.ts";
import { whyFailed } from "./announcer.ts";
import type { Context } from "../../context.ts";

export interface ClientResetOptions extends Pick<Context, "clock" | "log"> {
  readonly vip: VipConfig;
  readonly runCommand: typeof run;
  /** As printed by `uname -r`. Without it, the kernel is assumed to be old. */
  readonly kernelRelease?: string;
}

/** nft(8) normally takes a few milliseconds. */
const limits = { deadlineMs: 500, termMs: 0 } as const;
/** An older reject rule is renewed, or it would expire too soon after the address is removed. */
const freshMs = 1_000;
/** The poll interval while waiting for connections to close. */
const connectedEveryMs = 20;
/** Enough for two TCP retransmissions. */
const flushMs = 700;

export class ClientReset {
  readonly #options: ClientResetOptions;
  #target: AddressTarget;
  /** The reject rule may be active until this time. */
  #until = -Infinity;
  #refused: Promise<void> = Promise.resolve();
  #how: Refusal = "reject";
  /** The list of the held clients: "kernel" until it is read, and empty once they are taken. */
  #held: "kernel" | readonly ClientConnection[] = [];
  /** The clients that `listHeld` has found. */
  #listed: Promise<readonly ClientConnection[]> | null = null;
  #warned = false;
  /** True while the last removal of the reject rule has timed out. */
  #leftOver = false;
  /** Cancels the removal of the table at the rule's expiry; null if none is due. */
  #cancelRemoval: (() => void) | null = null;
  /** That removal while it runs. A new rule must follow it. */
  #removal: Promise<void> | null = null;

  constructor(options: ClientResetOptions) {
    this.#options = options;
    this.#target = options.vip;
  }

  /** Records the interface on which the kernel lists the address. */
  found({ interface: name, hardware }: ListedAddress): void {
    const { address } = this.#options.vip;
    this.#target = { address, interface: name, ...hardware === undefined ? {} : { hardware } };
  }

  /** The lease was renewed. Repeats a removal of the reject rule that has timed out. */
  renewed(): void {
    if (this.#leftOver) void this.#admit();
  }

  /** Resolves when the reject rule is active or has failed. */
  refuse(how = this.#how): Promise<void> {
    const now = this.#options.clock.now();
    if (how !== this.#how || now + refusalMs - freshMs > this.#until) {
      this.#how = how;
      this.#held = how === "hold" ? "kernel" : [];
      this.#listed = null;
      this.#leftOver = false;
      this.#until = now + refusalMs;
      this.#refused = this.#refuse(how);
      this.#removeAfter(refusalMs);
    }
    return this.#refused;
  }

  /** Removes the table now, if it exists. */
  async end(): Promise<void> {
    if (this.#cancelRemoval !== null) this.#remove();
    await this.#removal;
  }

  /** Waits until the clients have acknowledged all data on the connections that MySQL has closed. */
  async flush(): Promise<void> {
    const { clock } = this.#options;
    const isSent = async () => !hasUnsentData(await this.#list(closingCommand(this.#target)));
    await pollUntil(clock, { everyMs: connectedEveryMs, limitMs: flushMs }, isSent);
  }

  /**
   * Resets existing connections. Must run just before the address is removed, or the resets would
   * not reach the clients. If the kernel cannot reset connections, waits up to `timeoutMs` for them
   * to close.
   */
  async dismiss(timeoutMs: number): Promise<void> {
    const { clock, kernelRelease = "" } = this.#options;
    const endsAt = clock.now() + timeoutMs;
    await this.refuse();
    if (await this.#listsAny(resetCommand(this.#target, kernelRelease))) return;
    while (clock.now() < endsAt && await this.#listsAny(connectedCommand(this.#target))) {
      await wait(clock, connectedEveryMs);
    }
  }

  /** Removes the reject rule, because the address stays or is about to return. */
  async admit(): Promise<void> {
    if (this.#cancelRemoval !== null) await this.#admit();
  }

  /** Lists the held clients in advance, so that `wakeHeld` need not wait for nft to start. */
  listHeld(): void {
    if (this.#held === "kernel") this.#listed ??= this.#readHeld();
  }

  /** Passes on the clients that wait to repeat their first packet, once for each hold. */
  async wakeHeld(wake: (clients: readonly ClientConnection[]) => Promise<void>): Promise<void> {
    const held = this.#held;
    const listed = this.#listed;
    this.#held = [];
    this.#listed = null;
    if (held !== "kernel") return await wake(held);
    const first = await listed ?? [];
    await wake(first);
    const woken = new Set(first.map(String));
    await wake((await this.#readHeld()).filter((client) => !woken.has(String(client))));
  }

  /**
   * At startup, removes a reject rule left by the previous process, and warns if nft is missing.
   */
  async begin(): Promise<void> {
    const result = await this.#admit();
    if (result?.ended.how === "notStarted") this.#warnOnce(result);
  }

  #removeAfter(ms: number | null): void {
    this.#cancelRemoval?.();
    this.#cancelRemoval = ms === null ? null : this.#options.clock.after(ms, () => this.#remove());
  }

  /** Unlike `#admit`, keeps the kind of refusal, because a switchover may still be running. */
  #remove(): void {
    this.#removeAfter(null);
    this.#until = -Infinity;
    this.#leftOver = false;
    this.#removal = this.#refused.then(async () => {
      const { ended } = await this.#options.runCommand(admitCommand(this.#target), limits);
      this.#removal = null;
      if (ended.how === "timeout" && this.#until === -Infinity) this.#removeAfter(freshMs);
    });
  }

  async #readHeld(): Promise<readonly ClientConnection[]> {
    return parseHeld(await this.#list(heldCommand(this.#target)));
  }

  async #listsAny(command: Command): Promise<boolean> {
    return await this.#list(command) !== "";
  }

  async #list(command: Command): Promise<string> {
    const result = await this.#options.runCommand(command, limits);
    return result.stdoutTail.trim();
  }

  /** Null if a new rule is wanted meanwhile. */
  async #admit(): Promise<ProcessResult | null> {
    this.#until = -Infinity;
    this.#how = "reject";
    this.#leftOver = false;
    this.#removeAfter(null);
    await this.#refused;
    const held = this.#held === "kernel" ? await this.#readHeld() : this.#held;
    if (this.#until !== -Infinity) return null;
    this.#held = held;
    const result = await this.#options.runCommand(admitCommand(this.#target), limits);
    // A rule that was added meanwhile must stay.
    this.#leftOver = result.ended.how === "timeout" && this.#until === -Infinity;
    if (this.#leftOver) this.#removeAfter(refusalMs);
    return result;
  }

  async #refuse(how: Refusal): Promise<void> {
    if (this.#removal !== null) await this.#removal;
    const { command, stdin = "" } = refuseCommand(this.#target, how);
    const result = await this.#options.runCommand(command, { stdin, ...limits });
    if (succeeded(result)) return;
    if (how === "hold" && this.#how === how && result.ended.how === "exit") {
      await this.#refuse("drop");
    } else this.#warnOnce(result);
  }

  #warnOnce(result: ProcessResult): void {
    if (this.#warned) return;
    this.#warned = true;
    const message = "Clients that connect while the virtual IP moves will wait a second longer: " +
      whyFailed(result);
    this.#options.log.write("warning", message, {});
  }
}
