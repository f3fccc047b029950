/**
 * The virtual IP as a lease: its interface and its timing rules.
 *
 * The kernel removes the address unless it is renewed, so a dead or frozen leader loses it
 * automatically. This works under two conditions: a leader renews only after a fresh quorum
 * confirmation, and a new leader waits until the old lease must have expired.
 *
 * An address that expires while its host is still the leader returns with the next confirmation.
 * Its connections stall meanwhile, and are reset only when the leadership ends.
 */
import { waitUnless } from "../../../../lib/clock.ts";
import type { VipConfig } from "../../../config/config_shape.ts";

/** The cluster's virtual IP on this host, implemented by `VipLease` and `noVirtualIp`. */
export interface VirtualIp {
  /** The configured address; empty for none. */
  readonly address: string;
  /** The longest that a kernel keeps the address after a renewal; 0 without an address. */
  readonly leaseMs: number;
  /**
   * Runs first at startup, because the previous agent process may have left the address. With
   * `stays` it is kept, because this host may continue to lead or is not in a cluster.
   */
  removeAtBoot(stays?: boolean): Promise<void>;
  /**
   * Resumes renewing the address of a primary that stayed writable, once a quorum has confirmed it.
   * Rejects if another host has the address, or if `signal` aborts the wait.
   */
  resumeLeading(signal: AbortSignal): Promise<void>;
  /**
   * During the promotion, waits for the old leader's lease and probes for a conflict. Adds the
   * address once clients may write and announces it, then waits for `opened`. If it rejects, this
   * host does not have the address.
   */
  take(claim: Claim): Promise<void>;
  /** Renews the lease after a new quorum confirmation. Returns at once; renewals never overlap. */
  renew(): void;
  /** Starts rejecting new connections, because the address is about to move. Returns at once. */
  rejectClients(): void;
  /** Like `rejectClients`, but ignores new connections, so that clients retry them. Never rejects. */
  hold(): Promise<void>;
  /** Waits briefly until clients have received the last replies on closed connections. Never rejects. */
  flush(): Promise<void>;
  /** Undoes `rejectClients` or `hold`: the server is writable again. */
  admitClients(): void;
  /** The address is about to have a holder again: lists the clients for `wakeClients` in advance. */
  prepareWake(): void;
  /** The address has a holder again: makes the connections that `hold` delayed continue now. */
  wakeClients(): Promise<void>;
  /** Removes the address and verifies that it is gone. Idempotent, and safe at any time. */
  drop(release?: VipRelease): Promise<void>;
  /** After `drop`, waits for the attempt to destroy the remaining sockets. Never rejects. */
  cleared(): Promise<void>;
  /** The agent stops and leaves the address for its next process. */
  leave(): Promise<void>;
  /** Makes the address permanent on this host, and stops managing it. Idempotent. */
  keep(): Promise<void>;
  /** Announces the address again, after a partition has healed. */
  announce(): void;
  /** After `take`, resolves with the time of the first announcement. Stays pending without one. */
  announced(): Promise<number>;
  /** True from `take` until the lease or the leadership ends. */
  holds(): boolean;
}

/** The read address is a lease too, which its holder renews without a quorum. */
export type ReadAddress = Omit<
  VirtualIp,
  "rejectClients" | "admitClients" | "prepareWake" | "flush" | "cleared"
>;

/** A probe found the address on another host. */
export class AddressInUse extends Error {}

/** Names an address in messages. */
export function describeAddress({ address, forReaders }: VipConfig): string {
  return `the ${forReaders ? "read address" : "virtual IP"} ${address}`;
}

/** How to treat connected clients when the address is removed. */
export interface VipRelease {
  /** The kernel will close their connections, which is worth a short wait. */
  readonly serverDied: boolean;
  /** A switchover has closed the active sessions. */
  readonly drained?: true;
}

/** What a new leader knows when it claims the address. */
export interface Claim {
  /** The shortest time since any voter heard the old leader; null if a voter does not know. */
  readonly oldLeaderUnreachableMs: number | null;
  /** The old leader confirmed that it removed the address. */
  readonly vipReleased: boolean;
  /** Time since the end of a pause in which the old leader may have last been heard, or null. */
  readonly sincePauseMs: number | null;
  /** Resolves when clients may write. Defaults to `opened`. */
  readonly admitted?: Promise<unknown>;
  /** Resolves when the server is verified to be writable. */
  readonly opened: Promise<unknown>;
  /** Aborted when the leadership ends. */
  readonly signal: AbortSignal;
}

/** For a cluster without a virtual IP. */
export const noVirtualIp: VirtualIp = {
  address: "",
  leaseMs: 0,
  removeAtBoot: () => Promise.resolve(),
  resumeLeading: () => Promise.resolve(),
  take: async ({ opened }) => void await opened,
  renew: () => {},
  rejectClients: () => {},
  hold: () => Promise.resolve(),
  flush: () => Promise.resolve(),
  admitClients: () => {},
  prepareWake: () => {},
  wakeClients: () => Promise.resolve(),
  drop: () => Promise.resolve(),
  cleared: () => Promise.resolve(),
  leave: () => Promise.resolve(),
  keep: () => Promise.resolve(),
  announce: () => {},
  announced: () => new Promise(() => {}),
  holds: () => false,
};

/** The kernel rounds its timers, so it may remove an address this much too late. */
export const kernelLateMs = 300;

/**
 * Linux checks lifetimes at most once a second, so an address can expire this late if the host has a
 * second one with a lease. A wait that no probe follows must allow for that.
 */
export const kernelLateMsMax = 1_100;

/**
 * An older quorum confirmation does not renew the lease. Followers measure from the confirmed
 * heartbeat and the kernel from the renewal, so the two times must stay close.
 */
export const confirmationAgeMsMax = 500;

/** During a pause the lease is this many times longer, so that the agent can be restarted. */
const leasesInPause = 5;

/** How long the kernel keeps the address after a renewal. */
export function addressLifeMs(leaseMs: number, paused: boolean): number {
  return paused ? leasesInPause * leaseMs : leaseMs;
}

/** How long a new leader must wait until the old leader's kernel has removed the address. */
export function waitBeforeAddMs(
  { oldLeaderUnreachableMs, vipReleased, sincePauseMs }: Omit<
    Claim,
    "admitted" | "opened" | "signal"
  >,
  leaseMs: number,
  lateMs = kernelLateMs,
): number {
  if (vipReleased) return 0;
  // A newly started voter has heard no leader, so assume a renewal a moment ago.
  const unreachableMs = oldLeaderUnreachableMs ?? 0;
  const longMs = sincePauseMs === null
    ? -Infinity
    : addressLifeMs(leaseMs, true) - Math.max(unreachableMs, sincePauseMs);
  return Math.max(0, lateMs + Math.max(leaseMs - unreachableMs, longMs));
}

/**
 * Resolves when no host can still have the address, so that an interim leader can tell its
 * successor not to wait. Rejects if the leadership ends.
 */
export function untilFree(
  { address, leaseMs }: VirtualIp,
  claim: Omit<Claim, "opened">,
  clock: { after(ms: number, action: () => void): () => void },
): Promise<void> {
  const waitMs = address === "" ? 0 : waitBeforeAddMs(claim, leaseMs, kernelLateMsMax);
  return waitUnless(claim.signal, clock, waitMs);
}

/**
 * How recently a quorum confirmed this leadership. "expired": the node is still the leader, but
 * another may have been elected. "over": it is not the leader.
 */
export type LeaseFreshness = "fresh" | "aging" | "expired" | "over";

export interface Leadership {
  /**
   * Send time of the latest heartbeat that a quorum answered; -Infinity if the node is not the
   * leader.
   */
  readonly confirmedAt: number;
  /** Another leader can be elected if no quorum has answered for this long. */
  readonly leaseMs: number;
  /** During a pause the leadership does not expire. */
  readonly paused: boolean;
}

/** `now` must come from the same clock as `confirmedAt`. */
export function leaseFreshness(
  { confirmedAt, leaseMs, paused }: Leadership,
  now: number,
): LeaseFreshness {
  const ageMs = now - confirmedAt;
  if (ageMs >= leaseMs && !paused) return ageMs === Infinity ? "over" : "expired";
  return ageMs < leaseMs && ageMs <= confirmationAgeMsMax ? "fresh" : "aging";
}

/**
 * Derives the last confirmation time from the end of the leader's lease. A leader that cannot be
 * replaced has an infinite lease and always counts as confirmed.
 */
export function confirmedAt(
  lease: { readonly endAt: number; readonly leaseMs: number },
  now: number,
): number {
  return lease.endAt === Infinity ? now : lease.endAt - lease.leaseMs;
}

export interface Renewals {
  /** The confirmation on which the last renewal was based. */
  readonly renewedFor: number;
  /** When the last renewal began. */
  readonly renewedAt: number;
  readonly underWay: boolean;
  /** The lifetime of the address. */
  readonly addressMs: number;
}

/** Limits the number of commands when heartbeats are frequent. */
const renewalsPerLeaseMax = 8;

/** A renewal needs a new and fresh quorum confirmation, and no running command. */
export function renewalDue(renewals: Renewals, leadership: Leadership, now: number): boolean {
  if (renewals.underWay || leadership.confirmedAt <= renewals.renewedFor) return false;
  if (now - renewals.renewedAt < renewals.addressMs / renewalsPerLeaseMax) return false;
  return leaseFreshness(leadership, now) === "fresh";
}

/**
 * Decides what to do after an add or renew command. The command recreates an absent address, and a
 * host freeze may have delayed it until after the leader's lease ended. The address must then be
 * removed again: permanently, or with "suspend" until the next confirmation.
 */
export function afterCommand(
  { wanted, standing }: { readonly wanted: boolean; readonly standing: LeaseFreshness },
): "keep" | "suspend" | "remove" {
  if (!wanted || standing === "over") return "remove";
  return standing === "expired" ? "suspend" : "keep";
}

/** Announcement times after taking the address. A switch or a lossy link may miss the first. */
const announceAtMs: readonly number[] = [0, 200, 1_000, 3_000, 10_000];
/** The later interval, because a partition between clients and this host can heal unnoticed. */
const announceEveryMs = 30_000;

/** The delay after announcement number `count`, counted from 0. */
export function nextAnnouncementMs(count: number): number {
  const from = announceAtMs[count];
  const to = announceAtMs[count + 1];
  return from === undefined || to === undefined ? announceEveryMs : to - from;
}
