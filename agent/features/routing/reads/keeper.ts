/** Adds, renews and removes the read address on this host, as the coordinator decides. */
import { backoffMs } from "../../../../lib/backoff.ts";
import { messageOf } from "../../../../lib/text.ts";
import type { ReadsMessage } from "../../../schemas/reads.ts";
import type { Context } from "../../context.ts";
import { callOrNull } from "../../peer_calls.ts";
import { AddressInUse, type ReadAddress } from "../vip/vip.ts";
import type { ReadsCoordinator } from "./coordinator.ts";

export interface KeeperOptions extends Pick<Context, "protocol" | "clock" | "log" | "peers"> {
  readonly lease: ReadAddress;
  readonly coordinator: ReadsCoordinator;
  /** Why this member does not qualify, or null. */
  readonly obstacle: () => string | null;
}

const retryMs = 1_000;
/** Each attempt interrupts the readers, so a replica waits twice as long after each failure. */
const suspension = { firstMs: 15_000, maxMs: 64 * 60_000 };
const noFailure = { message: "", at: -Infinity, count: 0 };

export class ReadAddressKeeper {
  readonly #options: KeeperOptions;
  /** Set from the start of an attempt to take the address until its release. */
  #attempt: { readonly abort: AbortController; running: Promise<void> | null } | null = null;
  #releasing: Promise<void> | null = null;
  /** An earlier agent process or an operator may have added the address. */
  #mayBePresent = true;
  #conflict: string | null = null;
  #failure = noFailure;

  constructor(options: KeeperOptions) {
    this.#options = options;
  }

  /** Why this host is still waiting for the address, or null. */
  get conflict(): string | null {
    return this.#conflict;
  }

  /** Why this host has recently failed to add or renew the address, or null. */
  get failure(): string | null {
    const { message, at, count } = this.#failure;
    return this.#options.clock.now() - at < backoffMs(suspension, count) ? message : null;
  }

  /** Called after every poll, message and change of state. Returns at once. */
  update(): void {
    const { coordinator, lease, protocol } = this.#options;
    const duty = coordinator.duty();
    if (this.#releasing !== null) return;
    if (duty === "release") {
      const isElsewhere = (coordinator.notice?.holder ?? protocol.id) !== protocol.id;
      if (this.#attempt === null && !(this.#mayBePresent && isElsewhere)) return;
      this.#releasing = this.#release().finally(() => this.#releasing = null);
    } else if (lease.holds()) lease.renew();
    // An expired lease is not renewed without a probe, because another host may have the address.
    else if (duty === "take" && !this.#attempt?.running) this.#take({ isFree: false });
  }

  /** Resolves when this host has reacted to a direct message. */
  async receive(message: ReadsMessage): Promise<void> {
    const { coordinator, lease } = this.#options;
    const isNamed = coordinator.duty() === "take" && this.#releasing === null;
    // If two hosts had the address, clients may have learned the other one's MAC address.
    if (message.released) lease.announce();
    if (!isNamed || lease.holds() || !coordinator.isHandedOver(message)) return this.update();
    this.#take({ isFree: true });
    await this.#attempt?.running;
  }

  /** Asks the leader for another holder, and resolves when the address has moved or has to stay. */
  async moveAway(): Promise<void> {
    if (this.#attempt !== null) await this.#tell(this.#options.coordinator.notice?.leader);
    this.update();
    await this.#releasing;
  }

  /** Leaves the address as it is, because the agent stops or is not in a cluster. */
  stop(): void {
    this.#endAttempt();
    this.#mayBePresent = true;
  }

  #take({ isFree }: { readonly isFree: boolean }): void {
    const { lease, clock } = this.#options;
    if (clock.now() - this.#failure.at < retryMs) return;
    this.#attempt?.abort.abort();
    const abort = new AbortController();
    const { signal } = abort;
    const claim = { oldLeaderUnreachableMs: null, sincePauseMs: null, opened: Promise.resolve() };
    const taken = isFree
      ? lease.take({ ...claim, vipReleased: true, signal })
      : lease.resumeLeading(signal);
    const running = taken.then(() => null, (error: unknown) => error).then((error) => {
      if (signal.aborted) return;
      this.#attempt = { abort, running: null };
      this.#conflict = error instanceof AddressInUse ? error.message : null;
      const hasFailed = error !== null && this.#conflict === null;
      this.#failure = hasFailed
        ? { message: messageOf(error), at: clock.now(), count: this.#failure.count + 1 }
        : noFailure;
    });
    this.#attempt = { abort, running };
  }

  /** The next heartbeats would move the address too, but readers would wait for them. */
  async #release(): Promise<void> {
    const { lease, coordinator, log } = this.#options;
    const held = lease.holds();
    if (held) log.write("info", `Releasing the read address: ${this.#whyReleased()}`, {});
    this.#endAttempt();
    this.#mayBePresent = false;
    try {
      await Promise.all([
        lease.hold().then(() => lease.drop()),
        held && this.#tell(coordinator.notice?.leader),
      ]);
      if (held) await this.#tell(coordinator.notice?.holder, { released: true });
      await lease.wakeClients();
    } catch (error) {
      log.write("warning", messageOf(error), {});
    }
  }

  #whyReleased(): string {
    const { coordinator: { notice }, protocol, obstacle } = this.#options;
    const holder = notice?.holder ?? protocol.id;
    return obstacle() ??
      (holder === protocol.id ? "no leader is heard" : `the leader has named ${holder}`);
  }

  #endAttempt(): void {
    this.#attempt?.abort.abort();
    this.#attempt = this.#conflict = null;
  }

  async #tell(id?: string | null, more: Pick<ReadsMessage, "released"> = {}): Promise<void> {
    const { coordinator, peers, protocol } = this.#options;
    if (!id || id === protocol.id) return;
    const call = { params: { ...coordinator.message(), ...more }, deadlineMs: protocol.requestMs };
    const reply = await callOrNull(peers, id, { method: "node.reads", ...call });
    if (reply !== null) coordinator.receive(reply);
  }
}
