/**
 * Holds a virtual IP on this host as a kernel lease. The Raft core awaits none of these
 * commands, and the timing rules are in `./vip.ts`.
 *
 * The kernel ends the lease whatever happens to this process. Safety therefore needs only one thing
 * here: a late command must not bring back an address that was given up.
 */
import { type ProcessResult, type run, succeeded } from "../../../../lib/process.ts";
import type { VipConfig } from "../../../config/config_shape.ts";
import {
  AddressInUse,
  addressLifeMs,
  afterCommand,
  type Claim,
  describeAddress,
  kernelLateMs,
  type Leadership,
  type LeaseFreshness,
  leaseFreshness,
  renewalDue,
  type VipRelease,
  type VirtualIp,
  waitBeforeAddMs,
} from "./vip.ts";
import { atMost, pollUntil, waitUnless } from "../../../../lib/clock.ts";
import { KernelAddress } from "./kernel_address.ts";
import { ClientReset } from "./client_reset.ts";
import { ClientTracker, type ClientTrackerOptions } from "./client_tracker.ts";
import { VipAnnouncer, type VipAnnouncerOptions, whyFailed } from "./announcer.ts";
import {
  type Kernel,
  prepareProbes,
  probeHolder,
  probeWindowMs,
  whyNotFree,
} from "./conflict_probe.ts";
import { messageOf } from "../../../../lib/text.ts";
import type { Context } from "../../context.ts";
import type { Occupancy } from "./vip_commands.ts";

export interface VipLeaseOptions
  extends
    Pick<ClientTrackerOptions, "share" | "tcpCounters" | "kernelRelease" | "tickle">,
    Pick<VipAnnouncerOptions, "sendAnnouncement">,
    Pick<Context, "clock" | "log"> {
  readonly vip: VipConfig;
  /** The lifetime of the address, if another voter waits less than `vip.leaseMs` for it. */
  readonly lifeMs?: () => number;
  /** The leader's lease (`raft.leaseMs`), as opposed to the address's. */
  readonly leadershipMs: number;
  /** See `Leadership.confirmedAt`. */
  readonly confirmedAt: () => number;
  /** Whether this node is the leader during a pause. */
  readonly paused: () => boolean;
  readonly runCommand: typeof run;
  /**
   * Another member may still run the hooks, whose address does not expire. Like them, this lease is
   * then taken although another host has the address, and the status names that host.
   */
  readonly replacesHooks?: boolean;
  /** Replaced in tests. */
  readonly kernel?: Kernel;
  readonly dismissMs?: number;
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
  readonly tracker: ClientTracker;
  readonly #options: VipLeaseOptions;
  readonly #kernel: KernelAddress;
  readonly #announcer: VipAnnouncer;
  readonly #clients: ClientReset;
  /** Incremented by each take and drop, so that a late one can detect that it was superseded. */
  #generation = 0;
  #wanted = false;
  /** Whether connections may exist. At startup, they may be from the previous agent process. */
  #mayHaveClients = true;
  #expiresAt = -Infinity;
  /** The running add or renew command. */
  #adding: { readonly abort: AbortController; readonly ended: Promise<unknown> } | null = null;
  #renewal: Promise<void> | null = null;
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
  #timedOut = false;

  constructor(options: VipLeaseOptions) {
    this.#options = options;
    this.#lifeMs = options.vip.leaseMs;
    this.#kernel = new KernelAddress(options.vip, options.runCommand);
    this.#announcer = new VipAnnouncer(options);
    this.#clients = new ClientReset(options);
    const holds = () => this.holds();
    this.tracker = new ClientTracker({ ...options, holds });
  }

  get address(): string {
    return this.#options.vip.address;
  }

  get leaseMs(): number {
    return Math.max(this.#lifeMs, this.#options.vip.leaseMs);
  }

  holds(): boolean {
    return this.#wanted && this.#options.clock.now() < this.#expiresAt;
  }

  /** Whether this node should have the address. */
  get isWanted(): boolean {
    return this.#wanted;
  }

  /** Why the address has expired although this node should have it, if a renewal has failed. */
  get renewalFailure(): string | null {
    if (!this.#wanted || this.holds() || this.#lastError === "") return null;
    return this.#kernel.cannot("renew", this.#lastError).message;
  }

  /** Whether that renewal was only too slow. */
  get renewalTimedOut(): boolean {
    return this.#timedOut;
  }

  /** Rejects, naming the fix, if the agent lacks the permission to remove addresses. */
  async removeAtBoot(stays = false): Promise<void> {
    await this.#kernel.tryRights();
    if (!stays) await this.drop();
    await this.#clients.begin();
    await this.#announcer.check();
    await prepareProbes(this.#options);
  }

  async resumeLeading(signal: AbortSignal): Promise<void> {
    const generation = ++this.#generation;
    const { clock } = this.#options;
    this.tracker.start();
    this.#mayHaveClients = true;
    // If the lookup fails, treat the address as absent; it is renewed either way.
    const left = await this.#kernel.find().catch(() => null);
    if (generation !== this.#generation) return;
    if (left === null) {
      // The lease expired meanwhile, and another node may have taken the address.
      await this.#waitUntilFresh(signal);
      await this.#proveFree(signal);
    }
    if (left === null || left.validSeconds === Infinity) {
      await this.#waitUntilFresh(signal);
      // An adopted primary has a permanent address. Add the lease first, so that there is no gap.
      return await this.#add(generation, signal, () => this.#kernel.removePermanent());
    }
    this.#clients.found(left);
    this.#wanted = true;
    this.#lifeMs = 1000 * left.validSeconds;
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
      if (claim.vipReleased) this.tracker.postponeIdle();
      await this.#add(generation, signal);
      await opened;
      void this.wakeClients();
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
      underWay: this.#adding !== null || this.#renewal !== null,
      // Use the shorter lifetime when a pause begins or ends.
      addressMs: Math.min(this.#lifeMs, this.#nextLifeMs()),
    };
    if (!this.#wanted || this.#keeping || !renewalDue(renewals, leadership, now)) return;
    this.#renewal = this.#renewOnce().finally(() => this.#renewal = null);
  }

  rejectClients(): void {
    if (this.holds()) void this.#clients.refuse("reject");
  }

  async hold(): Promise<void> {
    if (this.holds()) await this.#clients.refuse("hold");
  }

  async flush(): Promise<void> {
    if (this.holds()) await this.#clients.flush();
  }

  admitClients(): void {
    void this.#clients.admit().then(() => this.wakeClients());
  }

  prepareWake(): void {
    this.#clients.listHeld();
  }

  wakeClients(): Promise<void> {
    return this.#clients.wakeHeld((clients) => this.tracker.tickle(clients, "connecting"));
  }

  async drop(release?: VipRelease): Promise<void> {
    const { vip, log, clock } = this.#options;
    this.#generation++;
    const had = this.holds();
    // The lease may expire during a slow switchover.
    const leavesSockets = had || (this.#wanted && release?.drained);
    const dismissed = this.#release(release);
    const adding = this.#adding;
    adding?.abort.abort(new Error("the address is being released"));
    if (adding !== null) await atMost(addingEndMs, clock, adding.ended);
    await dismissed;
    await this.#kernel.remove();
    if (leavesSockets) this.tracker.released();
    if (had) log.write("info", `Released ${describeAddress(vip)}`, {});
  }

  cleared(): Promise<void> {
    return this.tracker.cleared();
  }

  async leave(): Promise<void> {
    // The next process gets a whole lease to start in, and the longer one if a pause has just begun.
    if (this.holds() && this.#freshness() === "fresh") await this.#addOnce();
  }

  async keep(): Promise<void> {
    this.#generation++;
    this.#keeping = true;
    try {
      // A renewal that finished later would restore the lease.
      await this.#renewal;
      await this.tracker.stopClearing();
      if (!this.#wanted && await this.#kernel.find() === null) {
        await this.#proveFree(new AbortController().signal);
      }
      await this.#kernel.addPermanent();
      this.#wanted = false;
      this.#announcer.stop();
      this.tracker.stop();
    } finally {
      this.#keeping = false;
    }
  }

  announce(): void {
    if (this.holds()) this.#announcer.announceWhile(() => this.holds());
  }

  announced(): Promise<number> {
    return this.#announcer.first;
  }

  /** The agent stops, and could not remove the rules for clients later. */
  removeRules(): Promise<void> {
    return this.#clients.end();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.tracker[Symbol.dispose]();
    await this.drop();
    await this.removeRules();
  }

  /**
   * Resolves when the server is writable, the old leader's lease has expired, and a recent probe
   * found no other holder. Runs in parallel with the promotion.
   */
  async #waitUntilFree(claim: Claim, signal: AbortSignal): Promise<void> {
    const { vip, clock } = this.#options;
    const waitMs = waitBeforeAddMs(claim, vip.leaseMs);
    const freeAt = clock.now() + waitMs;
    if (claim.vipReleased) return;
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
    let found = { kind: "unknown", reason: "it was canceled" } as Occupancy;
    const polling = { everyMs: probeAgainMs, limitMs: vip.leaseMs + kernelLateMs, signal };
    await pollUntil(clock, polling, async () => {
      found = await probeHolder(this.#options);
      return found.kind === "free";
    });
    if (found.kind !== "free" && !this.#options.replacesHooks) {
      const error = this.#kernel.cannot("take", whyNotFree(found));
      throw found.kind === "taken" ? new AddressInUse(error.message) : error;
    }
    signal.throwIfAborted();
  }

  /**
   * Followers count the lease from the last confirmation, so the address is added only after a
   * recent one.
   */
  async #waitUntilFresh(signal: AbortSignal): Promise<void> {
    while (this.#freshness() !== "fresh") {
      await waitUnless(signal, this.#options.clock, freshEveryMs);
    }
    signal.throwIfAborted();
  }

  async #add(generation: number, signal: AbortSignal, added?: () => Promise<void>): Promise<void> {
    const { vip, clock } = this.#options;
    const givenUp = () => this.#kernel.cannot("take", "it was released meanwhile");
    await Promise.all([this.#clients.admit(), this.tracker.stopClearing()]);
    if (generation !== this.#generation) throw givenUp();
    const startedAt = clock.now();
    this.#wanted = this.#mayHaveClients = true;
    const result = await this.#addOnce(signal);
    if (generation !== this.#generation) {
      await this.#removeUnwanted();
      throw givenUp();
    }
    if (!succeeded(result)) throw this.#kernel.cannot("take", whyFailed(result));
    if (this.#verdict() !== "keep") {
      throw this.#kernel.cannot("take", "a quorum no longer confirms this leader");
    }
    this.#expiresAt = startedAt + this.#lifeMs;
    this.#lastError = "";
    // The former holder wakes its clients when the take has ended, and they repeat their SYN only once.
    this.announce();
    this.tracker.start();
    await added?.();
    await this.#verify();
    this.#clients.renewed();
    this.#options.log.write("info", `Added ${describeAddress(vip)} on ${vip.interface}`, {});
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
    const result = await this.#addOnce();
    if (this.#verdict() !== "keep") {
      const message = `Removing ${vip.address} again: its renewal came too late`;
      // A drop during the command is normal and needs no warning.
      if (this.#wanted) log.write("warning", message, {});
      await this.#removeUnwanted();
    } else if (succeeded(result)) {
      const lapsed = !this.holds();
      this.#expiresAt = startedAt + this.#lifeMs;
      this.#lastError = "";
      this.#clients.renewed();
      if (lapsed) this.#lapsed();
    } else if (this.#lastError !== whyFailed(result)) {
      this.#lastError = whyFailed(result);
      this.#timedOut = result.ended.how === "timeout";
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
    const verdict = this.#verdict();
    if (verdict === "keep") return;
    if (verdict === "remove") await this.#release();
    else this.#expiresAt = -Infinity;
    await this.#kernel.remove().catch(this.#logError);
  }

  /**
   * Stops managing the address, and resolves when the clients have been reset. If the leadership
   * ends during a renewal, two callers remove the address and both must wait for this.
   */
  #release(release?: VipRelease): Promise<void> {
    const { clock, dismissMs = dismissMsDefault } = this.#options;
    if (this.holds() && this.tracker.hasLongList) {
      this.#dismissed = this.#dismissMany(release);
    } else if (this.holds()) {
      this.#dismissed = this.#clients.dismiss(release?.serverDied ? dismissMs : 0);
    } else if (this.#mayHaveClients) this.#dismissed = this.#dismissAfterExpiry();
    this.#wanted = this.#mayHaveClients = false;
    this.#expiresAt = -Infinity;
    this.#announcer.stop();
    this.tracker.stop();
    return atMost(dismissMs, clock, this.#dismissed);
  }

  /**
   * Resetting thousands of connections would extend the downtime, so they are tickled after it. Unless
   * they are idle, they are listed first: one that is reset after the address is gone sends no packet,
   * and is in no later list.
   */
  async #dismissMany(release?: VipRelease): Promise<void> {
    await this.#clients.refuse();
    if (release?.drained) this.tracker.postponeIdle();
    else await this.tracker.tickleRemaining();
  }

  /** Without the address, resets may not leave this host, so the clients are also tickled. */
  async #dismissAfterExpiry(): Promise<void> {
    if (await this.tracker.tickleRemaining() && !this.#wanted) await this.#clients.dismiss(0);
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
    const { vip, lifeMs, paused } = this.#options;
    return addressLifeMs(lifeMs?.() ?? vip.leaseMs, paused());
  }

  #verdict(): ReturnType<typeof afterCommand> {
    return afterCommand({ wanted: this.#wanted, standing: this.#freshness() });
  }

  #freshness(): LeaseFreshness {
    return leaseFreshness(this.#leadership(), this.#options.clock.now());
  }
}
