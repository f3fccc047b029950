/**
 * Holds the cluster's virtual IP on this host as a kernel lease. The Raft core awaits none of these
 * commands, and the timing rules are in `./vip.ts`.
 *
 * The kernel ends the lease whatever happens to this process. Safety therefore needs only one thing
 * here: a late command must not bring back an address that was given up.
 */
import { type ProcessResult, run, succeeded } from "../../lib/process.ts";
import type { VipConfig } from "../config/config_shape.ts";
import type { Clock, Log } from "../ports.ts";
import {
  addressLifeMs,
  afterCommand,
  type Claim,
  kernelLateMs,
  type Leadership,
  type LeaseFreshness,
  leaseFreshness,
  renewalDue,
  type VipRelease,
  type VirtualIp,
  waitBeforeAddMs,
} from "./vip.ts";
import { atMost, waitUnless } from "../../lib/clock.ts";
import { KernelAddress } from "./kernel_address.ts";
import { ClientReset, type ClientResetOptions } from "./client_reset.ts";
import { VipAnnouncer, whyFailed } from "./announcer.ts";
import {
  type Kernel,
  prepareProbes,
  probeHolder,
  probeWindowMs,
  whyNotFree,
} from "./conflict_probe.ts";
import { messageOf } from "../../lib/message_of.ts";

export interface VipLeaseOptions {
  readonly vip: VipConfig;
  /** A clock that keeps running while the host is suspended. */
  readonly clock: Clock;
  readonly log: Log;
  /** The leader's lease (`raft.leaseMs`), as opposed to the address's. */
  readonly leadershipMs: number;
  /** See `Leadership.confirmedAt`. */
  readonly confirmedAt: () => number;
  /** Whether this node is the leader during a pause. */
  readonly paused: () => boolean;
  /** Replaced in tests. */
  readonly runCommand?: typeof run;
  readonly kernel?: Kernel;
  readonly dismissMs?: number;
  readonly will: ClientResetOptions["will"];
}

/** The probe is repeated, because the previous holder may be about to lose the address. */
const probeAgainMs = 100;
/**
 * During a slow promotion another host could take the address, so it is probed again after this
 * time.
 */
const proofMsMax = 1_000;
/** The poll interval while waiting for a fresh quorum confirmation. */
const freshEveryMs = 10;
/** Time allowed for a killed add command to exit. */
const addingEndMs = 100;
/** The longest that resetting clients may delay the removal. */
const dismissMsDefault = 300;

export class VipLease implements VirtualIp {
  readonly #options: VipLeaseOptions;
  readonly #run: typeof run;
  readonly #kernel: KernelAddress;
  readonly #announcer: VipAnnouncer;
  readonly #clients: ClientReset;
  /** Incremented by each take and drop, so that a late one can detect that it was superseded. */
  #generation = 0;
  #wanted = false;
  #expiresAt = -Infinity;
  /** The running add or renew command. */
  #adding: { readonly abort: AbortController; readonly ended: Promise<unknown> } | null = null;
  #renewal: Promise<void> = Promise.resolve();
  /** True while the address is being made permanent. */
  #keeping = false;
  #renewedFor = -Infinity;
  #renewedAt = -Infinity;
  #dismissed: Promise<void> = Promise.resolve();
  /** The lifetime set by the last command. */
  #lifeMs: number;
  readonly #logError = (error: unknown) => this.#options.log.write("error", messageOf(error), {});
  /** The last renewal error, so that it is not logged with every heartbeat. */
  #lastError = "";

  constructor(options: VipLeaseOptions) {
    this.#options = options;
    this.#lifeMs = options.vip.leaseMs;
    this.#run = options.runCommand ?? run;
    this.#kernel = new KernelAddress(options.vip, this.#run);
    this.#announcer = new VipAnnouncer({ ...options, runCommand: this.#run });
    this.#clients = new ClientReset({ ...options, runCommand: this.#run });
  }

  get address(): string {
    return this.#options.vip.address;
  }

  get leaseMs(): number {
    return this.#lifeMs;
  }

  holds(): boolean {
    return this.#wanted && this.#options.clock.now() < this.#expiresAt;
  }

  /** Rejects, naming the fix, if the agent lacks the permission to remove addresses. */
  async removeAtBoot(stays = false): Promise<void> {
    await this.#kernel.tryRights();
    if (!stays) await this.drop();
    await this.#clients.begin();
    await this.#announcer.check();
    await prepareProbes(this.#options);
  }

  async leadOn(signal: AbortSignal): Promise<void> {
    const generation = ++this.#generation;
    const { clock } = this.#options;
    // If the lookup fails, treat the address as absent; it is renewed either way.
    const left = await this.#kernel.find().catch(() => null);
    // The lease expired meanwhile, and another node may have taken the address.
    if (left === null) await this.#proveFree(signal);
    if (generation !== this.#generation) return;
    if (left?.validSeconds === Infinity) {
      // An adopted primary has a permanent address. Add the lease first, so that there is no gap.
      await this.#waitUntilFresh(signal);
      return await this.#add(generation, signal, () => this.#kernel.removePermanent());
    }
    this.#wanted = true;
    this.#lifeMs = 1000 * (left?.validSeconds ?? 0);
    this.#expiresAt = clock.now() + this.#lifeMs;
    this.announce();
  }

  async take(claim: Claim): Promise<void> {
    const generation = ++this.#generation;
    const failed = new AbortController();
    const signal = AbortSignal.any([claim.signal, failed.signal]);
    const { opened, admitted = opened } = claim;
    opened.catch((error) => failed.abort(error));
    try {
      const admits = Promise.race([admitted, opened]);
      const ends = await Promise.allSettled([
        admits,
        this.#waitUntilFree({ ...claim, opened: admits }, signal),
      ]);
      for (const end of ends) if (end.status === "rejected") throw end.reason;
      await this.#waitUntilFresh(signal);
      await this.#add(generation, signal);
      await opened;
    } catch (error) {
      // A concurrent drop has already removed the address, or is about to.
      if (generation === this.#generation) await this.drop().catch(this.#logError);
      throw error;
    }
  }

  renew(): void {
    const now = this.#options.clock.now();
    const leadership = this.#leadership();
    const renewals = {
      renewedFor: this.#renewedFor,
      renewedAt: this.#renewedAt,
      underWay: this.#adding !== null,
      // Use the shorter lifetime when a pause begins or ends.
      addressMs: Math.min(this.#lifeMs, this.#nextLifeMs()),
    };
    if (!this.#wanted || this.#keeping || !renewalDue(renewals, leadership, now)) return;
    this.#renewal = this.#renewOnce();
  }

  part(): void {
    if (this.holds()) void this.#clients.refuse("reject");
  }

  async hold(): Promise<void> {
    if (this.holds()) await this.#clients.refuse("hold");
  }

  async flush(): Promise<void> {
    if (this.holds()) await this.#clients.flush();
  }

  stay(): void {
    void this.#clients.admit();
  }

  async drop(release?: VipRelease): Promise<void> {
    const { vip, log, clock } = this.#options;
    this.#generation++;
    const had = this.holds();
    const dismissed = this.#dismiss(release);
    this.#wanted = false;
    this.#expiresAt = -Infinity;
    this.#announcer.stop();
    const adding = this.#adding;
    adding?.abort.abort(new Error("the address is being released"));
    if (adding !== null) await atMost(addingEndMs, clock, adding.ended);
    await dismissed;
    await this.#kernel.remove();
    void this.#clients.settled();
    if (had) log.write("info", `Released the virtual IP ${vip.address}`, {});
  }

  async leave(): Promise<void> {
    // If the pause has just begun, the short lease would expire before the agent is back.
    if (this.holds() && this.#freshness() === "fresh") await this.#addOnce();
    await this.#clients.settled();
  }

  async keep(): Promise<void> {
    this.#generation++;
    this.#keeping = true;
    try {
      // A renewal that finished later would restore the lease.
      await this.#renewal;
      if (!this.#wanted && await this.#kernel.find() === null) {
        await this.#proveFree(new AbortController().signal);
      }
      await this.#kernel.addPermanent();
      this.#wanted = false;
      this.#announcer.stop();
      await this.#clients.settled();
    } finally {
      this.#keeping = false;
    }
  }

  announce(): void {
    if (this.holds()) this.#announcer.announceWhile(() => this.holds());
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.drop();
  }

  /**
   * Resolves when the server is writable, the old leader's lease has expired, and a recent probe
   * found no other holder. Runs in parallel with the promotion.
   */
  async #waitUntilFree(claim: Claim, signal: AbortSignal): Promise<void> {
    const { vip, clock } = this.#options;
    const waitMs = waitBeforeAddMs(claim, vip.leaseMs);
    const freeAt = clock.now() + waitMs;
    if (claim.released) return;
    let isOpen = false;
    const opened = claim.opened.then(() => isOpen = true, () => isOpen = true);
    // The probe takes time too, so it runs during the last part of the wait.
    await waitUnless(signal, clock, Math.max(0, waitMs - probeWindowMs));
    await this.#proveFree(signal);
    await waitUnless(signal, clock, Math.max(0, freeAt - clock.now()));
    while (!isOpen) {
      await atMost(proofMsMax, clock, opened);
      if (!isOpen) await this.#proveFree(signal);
    }
  }

  async #proveFree(signal: AbortSignal): Promise<void> {
    const { vip, clock } = this.#options;
    const giveUpAt = clock.now() + vip.leaseMs + kernelLateMs;
    while (true) {
      const found = await probeHolder({ ...this.#options, runCommand: this.#run });
      if (found.kind === "free") return signal.throwIfAborted();
      if (clock.now() >= giveUpAt) throw this.#kernel.cannot("take", whyNotFree(found));
      await waitUnless(signal, clock, probeAgainMs);
    }
  }

  /**
   * Followers count the lease from the last confirmation, so the address is added only after a
   * recent one.
   */
  async #waitUntilFresh(signal: AbortSignal): Promise<void> {
    while (this.#freshness() !== "fresh") {
      if (this.#freshness() === "over") {
        throw this.#kernel.cannot("take", "this node is no longer the leader");
      }
      await waitUnless(signal, this.#options.clock, freshEveryMs);
    }
    signal.throwIfAborted();
  }

  async #add(generation: number, signal: AbortSignal, added?: () => Promise<void>): Promise<void> {
    const { vip, clock } = this.#options;
    const givenUp = () => this.#kernel.cannot("take", "it was released meanwhile");
    await this.#clients.admit();
    if (generation !== this.#generation) throw givenUp();
    const startedAt = clock.now();
    this.#wanted = true;
    const result = await this.#addOnce(signal);
    if (generation !== this.#generation) {
      await this.#removeUnwanted();
      throw givenUp();
    }
    if (!succeeded(result)) throw this.#kernel.cannot("take", whyFailed(result));
    if (this.#freshness() === "over") {
      throw this.#kernel.cannot("take", "this node is no longer the leader");
    }
    this.#expiresAt = startedAt + this.#lifeMs;
    this.announce();
    await added?.();
    await this.#verify();
    this.#clients.renewed(this.#options.paused());
    this.#options.log.write("info", `Added the virtual IP ${vip.address} on ${vip.interface}`, {});
  }

  /** Reads the address back, because one without an expiry would outlive its holder. */
  async #verify(): Promise<void> {
    const found = await this.#kernel.find();
    if (found === null) throw this.#kernel.cannot("take", "it is absent after it was added");
    if (found.validSeconds > Math.ceil(this.#lifeMs / 1000)) {
      throw this.#kernel.cannot(
        "take",
        `its lifetime of ${found.validSeconds} s exceeds the lease`,
      );
    }
    this.#clients.found(found);
  }

  async #renewOnce(): Promise<void> {
    const { vip, log, clock } = this.#options;
    const startedAt = clock.now();
    const lapsed = !this.holds();
    const result = await this.#addOnce();
    const verdict = afterCommand({ wanted: this.#wanted, standing: this.#freshness() });
    if (verdict === "remove") {
      const message = `Removing ${vip.address} again: its renewal came too late`;
      // A drop during the command is normal and needs no warning.
      if (this.#wanted) log.write("warning", message, {});
      await this.#removeUnwanted();
    } else if (succeeded(result)) {
      this.#expiresAt = startedAt + this.#lifeMs;
      this.#lastError = "";
      this.#clients.renewed(this.#options.paused());
      if (lapsed) this.#lapsed();
    } else if (this.#lastError !== whyFailed(result)) {
      this.#lastError = whyFailed(result);
      log.write("warning", this.#kernel.cannot("renew", this.#lastError).message, {});
    }
  }

  /** Heartbeats were confirmed too late for a while, so the kernel had removed the address. */
  #lapsed(): void {
    const { vip, log } = this.#options;
    log.write(
      "warning",
      `Added ${vip.address} again: its lease had expired between two renewals`,
      {},
    );
    this.announce();
  }

  /** Undoes a late command, unless a later take owns the address by now. */
  async #removeUnwanted(): Promise<void> {
    if (this.#wanted && this.#freshness() !== "over") return;
    const dismissed = this.#dismiss();
    this.#wanted = false;
    this.#expiresAt = -Infinity;
    this.#announcer.stop();
    await dismissed;
    await this.#kernel.remove().catch(this.#logError);
  }

  /**
   * Resolves when the clients have been reset. If the leadership ends during a renewal, two callers
   * remove the address and both must wait for this. After the lease has expired there are no
   * clients to reset.
   */
  #dismiss(release?: VipRelease): Promise<void> {
    const { clock, dismissMs = dismissMsDefault } = this.#options;
    if (this.holds()) this.#dismissed = this.#clients.dismiss(release?.serverDied ? dismissMs : 0);
    return atMost(dismissMs, clock, this.#dismissed);
  }

  /** Adds the address or renews its lease. `drop` can abort the command. */
  async #addOnce(signal?: AbortSignal): Promise<ProcessResult> {
    const leaseMs = this.#lifeMs = this.#nextLifeMs();
    this.#renewedFor = this.#leadership().confirmedAt;
    this.#renewedAt = this.#options.clock.now();
    const abort = new AbortController();
    const either = AbortSignal.any(signal === undefined ? [abort.signal] : [abort.signal, signal]);
    const ended = this.#kernel.add(leaseMs, either);
    const adding = { abort, ended };
    this.#adding = adding;
    const result = await ended;
    if (this.#adding === adding) this.#adding = null;
    return result;
  }

  #leadership(): Leadership {
    const { confirmedAt, leadershipMs, paused } = this.#options;
    return { confirmedAt: confirmedAt(), leaseMs: leadershipMs, paused: paused() };
  }

  #nextLifeMs(): number {
    return addressLifeMs(this.#options.vip.leaseMs, this.#options.paused());
  }

  #freshness(): LeaseFreshness {
    return leaseFreshness(this.#leadership(), this.#options.clock.now());
  }
}
