/**
 * The virtual IP address of the cluster as a lease of this host, none of whose commands is awaited by the
 * protocol. The decisions are in `./vip.ts`.
 *
 * Whatever happens to this process, the kernel ends the lease. So nothing here has to succeed for
 * safety, except that no command may bring an address back that nobody wants.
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
  /** A clock that also counts the time of a suspended host. */
  readonly clock: Clock;
  readonly log: Log;
  /** The lease of the leadership, not of the address: `raft.leaseMs`. */
  readonly leadershipMs: number;
  /** See `Leadership.confirmedAt`. */
  readonly confirmedAt: () => number;
  /** Does this node lead in a pause? */
  readonly paused: () => boolean;
  /** How commands are run; tests bring a kernel of their own. */
  readonly runCommand?: typeof run;
  readonly kernel?: Kernel;
  readonly will: ClientResetOptions["will"];
}

/** The last holder may only just be losing it. */
const probeAgainMs = 100;
/** While the server takes its time to open, somebody else could take the address: it is looked again. */
const proofMsMax = 1_000;
/** How often a fresh word of the quorum is looked for before the address is added. */
const freshEveryMs = 10;
/** A command that adds the address when it has to go is killed, and gets this long to end. */
const addingEndMs = 100;
/** No longer than this the address stays for the sake of its clients. */
const dismissMs = 300;

/** The address as a lease. One for each agent. */
export class VipLease implements VirtualIp {
  readonly #options: VipLeaseOptions;
  readonly #run: typeof run;
  readonly #here: KernelAddress;
  readonly #neighbours: VipAnnouncer;
  readonly #moved: ClientReset;
  /** Counts takings and droppings, so that a late one knows that it is no longer meant. */
  #turn = 0;
  #wanted = false;
  #expiresAt = -Infinity;
  /** The command on its way that adds or renews. */
  #adding: { readonly abort: AbortController; readonly ended: Promise<unknown> } | null = null;
  #renewal: Promise<void> = Promise.resolve();
  /** While the address is made permanent. */
  #keeping = false;
  #renewedFor = -Infinity;
  #renewedAt = -Infinity;
  #dismissed: Promise<void> = Promise.resolve();
  /** What the last command gave it. */
  #lifeMs: number;
  readonly #logError = (error: unknown) => this.#options.log.write("error", messageOf(error), {});
  /** The last failure of a renewal, so that it is not said with every heartbeat. */
  #complaint = "";

  constructor(options: VipLeaseOptions) {
    this.#options = options;
    this.#lifeMs = options.vip.leaseMs;
    this.#run = options.runCommand ?? run;
    this.#here = new KernelAddress(options.vip, this.#run);
    this.#neighbours = new VipAnnouncer({ ...options, runCommand: this.#run });
    this.#moved = new ClientReset({ ...options, runCommand: this.#run });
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

  /** Rejected where the agent could not remove the address later either; the error names the fix. */
  async removeAtBoot(stays = false): Promise<void> {
    await this.#here.tryRights();
    if (!stays) await this.drop();
    await this.#moved.begin();
    await this.#neighbours.check();
    await prepareProbes(this.#options);
  }

  async leadOn(signal: AbortSignal): Promise<void> {
    const turn = ++this.#turn;
    const { clock } = this.#options;
    // Without an answer it may be gone too, and it is renewed either way.
    const left = await this.#here.find().catch(() => null);
    // It ended meanwhile, and another node may have taken it.
    if (left === null) await this.#proveFree(signal);
    if (turn !== this.#turn) return;
    if (left?.validSeconds === Infinity) {
      // The address of an adopted primary: the lease is added first, so that there is no gap.
      await this.#waitUntilFresh(signal);
      return await this.#add(turn, signal, () => this.#here.removePermanent());
    }
    this.#wanted = true;
    this.#lifeMs = 1000 * (left?.validSeconds ?? 0);
    this.#expiresAt = clock.now() + this.#lifeMs;
    this.announce();
  }

  async take(claim: Claim): Promise<void> {
    const turn = ++this.#turn;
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
      await this.#add(turn, signal);
      await opened;
    } catch (error) {
      // Not when somebody dropped it meanwhile: that one has removed it, or is about to.
      if (turn === this.#turn) await this.drop().catch(this.#logError);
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
      // The short one where a pause begins or ends.
      addressMs: Math.min(this.#lifeMs, this.#nextLifeMs()),
    };
    if (!this.#wanted || this.#keeping || !renewalDue(renewals, leadership, now)) return;
    this.#renewal = this.#renewOnce();
  }

  part(): void {
    if (this.holds()) void this.#moved.refuse();
  }

  stay(): void {
    void this.#moved.admit();
  }

  async drop(parting?: VipRelease): Promise<void> {
    const { vip, log, clock } = this.#options;
    this.#turn++;
    const had = this.holds();
    const dismissed = this.#dismiss(parting);
    this.#wanted = false;
    this.#expiresAt = -Infinity;
    this.#neighbours.stop();
    const adding = this.#adding;
    adding?.abort.abort(new Error("the address is given up"));
    if (adding !== null) await atMost(addingEndMs, clock, adding.ended);
    await dismissed;
    await this.#here.remove();
    void this.#moved.settled();
    if (had) log.write("info", `This host has given ${vip.address} up`, {});
  }

  async leave(): Promise<void> {
    // The pause may have begun a moment ago: the short life would end before the next run.
    if (this.holds() && this.#standing() === "fresh") await this.#addOnce();
    await this.#moved.settled();
  }

  async keep(): Promise<void> {
    this.#turn++;
    this.#keeping = true;
    try {
      // A renewal that ends later would bring the lease back.
      await this.#renewal;
      if (!this.#wanted && await this.#here.find() === null) {
        await this.#proveFree(new AbortController().signal);
      }
      await this.#here.addPermanent();
      this.#wanted = false;
      this.#neighbours.stop();
      await this.#moved.settled();
    } finally {
      this.#keeping = false;
    }
  }

  announce(): void {
    if (this.holds()) this.#neighbours.announceWhile(() => this.holds());
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.drop();
  }

  /**
   * Ends when the server is open, the old leader's lease must be over, and nobody else was found to have
   * the address a moment ago. All of it runs beside the opening.
   */
  async #waitUntilFree(claim: Claim, signal: AbortSignal): Promise<void> {
    const { vip, clock } = this.#options;
    const waitMs = waitBeforeAddMs(claim, vip.leaseMs);
    const freeAt = clock.now() + waitMs;
    if (claim.released) return;
    let isOpen = false;
    const opened = claim.opened.then(() => isOpen = true, () => isOpen = true);
    // The probe needs some time as well, so it runs in the last part of the wait.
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
      if (clock.now() >= giveUpAt) throw this.#here.cannot("take", whyNotFree(found));
      await waitUnless(signal, clock, probeAgainMs);
    }
  }

  /** The followers count the lease from the last confirmation, so an old one adds no address. */
  async #waitUntilFresh(signal: AbortSignal): Promise<void> {
    while (this.#standing() !== "fresh") {
      if (this.#standing() === "over") throw this.#here.cannot("take", "this node leads no longer");
      await waitUnless(signal, this.#options.clock, freshEveryMs);
    }
    signal.throwIfAborted();
  }

  async #add(turn: number, signal: AbortSignal, added?: () => Promise<void>): Promise<void> {
    const { vip, clock } = this.#options;
    const givenUp = () => this.#here.cannot("take", "it was given up meanwhile");
    await this.#moved.admit();
    if (turn !== this.#turn) throw givenUp();
    const startedAt = clock.now();
    this.#wanted = true;
    const result = await this.#addOnce(signal);
    if (turn !== this.#turn) {
      await this.#removeUnwanted();
      throw givenUp();
    }
    if (!succeeded(result)) throw this.#here.cannot("take", whyFailed(result));
    if (this.#standing() === "over") throw this.#here.cannot("take", "this node leads no longer");
    this.#expiresAt = startedAt + this.#lifeMs;
    this.announce();
    await added?.();
    await this.#verify();
    this.#moved.renewed(this.#options.paused());
    this.#options.log.write("info", `This host has ${vip.address} on ${vip.interface} now`, {});
  }

  /** Reads back what the kernel has: an address without an end would outlive its holder. */
  async #verify(): Promise<void> {
    const found = await this.#here.find();
    if (found === null) throw this.#here.cannot("take", "it is absent after it was added");
    if (found.validSeconds > Math.ceil(this.#lifeMs / 1000)) {
      throw this.#here.cannot("take", `it lives for ${found.validSeconds} s in place of its lease`);
    }
    this.#moved.found(found);
  }

  async #renewOnce(): Promise<void> {
    const { vip, log, clock } = this.#options;
    const startedAt = clock.now();
    const lapsed = !this.holds();
    const result = await this.#addOnce();
    const verdict = afterCommand({ wanted: this.#wanted, standing: this.#standing() });
    if (verdict === "remove") {
      const sentence = `Removing ${vip.address} again: its renewal came too late`;
      // Without being wanted it was dropped while the command ran, which is nothing special.
      if (this.#wanted) log.write("warning", sentence, {});
      await this.#removeUnwanted();
    } else if (succeeded(result)) {
      this.#expiresAt = startedAt + this.#lifeMs;
      this.#complaint = "";
      this.#moved.renewed(this.#options.paused());
      if (lapsed) this.#lapsed();
    } else if (this.#complaint !== whyFailed(result)) {
      this.#complaint = whyFailed(result);
      log.write("warning", this.#here.cannot("renew", this.#complaint).message, {});
    }
  }

  /** Rounds were answered too late for a while, so the kernel had removed it meanwhile. */
  #lapsed(): void {
    const { vip, log } = this.#options;
    log.write("warning", `Added ${vip.address} again: it had run out between two renewals`, {});
    this.announce();
  }

  /** After a command that came too late; a later taking may own the address by now. */
  async #removeUnwanted(): Promise<void> {
    if (this.#wanted && this.#standing() !== "over") return;
    const dismissed = this.#dismiss();
    this.#wanted = false;
    this.#expiresAt = -Infinity;
    this.#neighbours.stop();
    await dismissed;
    await this.#here.remove().catch(this.#logError);
  }

  /**
   * Ends when the clients know that the address goes. A leadership may end while its last renewal runs: then two
   * remove it, and neither may do so before. Where the lease is over, nobody is left to tell.
   */
  #dismiss(parting?: VipRelease): Promise<void> {
    if (this.holds()) this.#dismissed = this.#moved.dismiss(parting?.serverDied ? dismissMs : 0);
    return atMost(dismissMs, this.#options.clock, this.#dismissed);
  }

  /** Adds the address or lengthens its life; `drop` can end the command while it runs. */
  async #addOnce(signal?: AbortSignal): Promise<ProcessResult> {
    const leaseMs = this.#lifeMs = this.#nextLifeMs();
    this.#renewedFor = this.#leadership().confirmedAt;
    this.#renewedAt = this.#options.clock.now();
    const abort = new AbortController();
    const either = AbortSignal.any(signal === undefined ? [abort.signal] : [abort.signal, signal]);
    const ended = this.#here.add(leaseMs, either);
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

  #standing(): LeaseFreshness {
    return leaseFreshness(this.#leadership(), this.#options.clock.now());
  }
}
