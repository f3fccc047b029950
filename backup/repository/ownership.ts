/**
 * Which cluster may use a repository. A test copy and the replacement of a lost cluster are both restored from it, and
 * differ only in whether the original still runs. So the owner renews a lease, and a newcomer waits until that ends.
 */
import type { Catalog } from "./catalog.ts";
import { isFuture } from "./clock_jumps.ts";
import type { Claim, History, Lease } from "./records.ts";

export const leaseMsMin = 30_000;
const observeEveryMs = 3_000;
/** A cluster that seemed lost may only have been stopped, so its objects stay this long. */
const protectionMs = 7 * 86_400_000;

export type Admission =
  | { readonly kind: "admitted" }
  /** "waiting" ends with the owner's lease, and "refused" only with a claim. */
  | { readonly kind: "waiting" | "refused"; readonly owner: string };

export function admissionOf(catalog: Catalog, cluster: string, now: number): Admission {
  const owners = ownersOf(catalog);
  if (owners.includes(cluster)) return { kind: "admitted" };
  if (catalog.claim?.dismissed.includes(cluster)) {
    return { kind: "refused", owner: catalog.claim.cluster };
  }
  const seenAt = (owner: string) => lastSeen(catalog, owner, now);
  const owner = owners.toSorted((a, b) => seenAt(a) - seenAt(b)).at(-1);
  if (owner === undefined) return { kind: "admitted" };
  // Both have run at the same time, so this is a copy. It must not take over during an outage of the owner.
  if (seenAt(owner) > (leaseOf(catalog, cluster)?.ownerSeenAt ?? Infinity)) {
    return { kind: "refused", owner };
  }
  // One of the clocks is wrong, so only the operator knows whether the owner runs.
  if (isFuture(seenAt(owner), now)) return { kind: "refused", owner };
  return isActive(catalog, owner, now) ? { kind: "waiting", owner } : { kind: "admitted" };
}

type ClaimResult = Claim | { readonly problem: string; readonly fix: string };

interface Observer {
  date(): number;
  sleep(ms: number): Promise<void>;
  report(line: string): void;
}

/** Like `claimFor`. A lease in the future has no known age, so it is read again after its duration. */
export async function observedClaim(
  read: () => Promise<Catalog>,
  cluster: string,
  observer: Observer,
): Promise<ClaimResult> {
  const first = await read().then((catalog) => {
    const now = observer.date();
    const ahead = ownersOf(catalog).filter((owner) => owner !== cluster)
      .map((owner) => renewalOf(catalog, owner))
      .filter(({ renewedAt }) => isFuture(renewedAt, now));
    return { claim: claimFor(catalog, cluster, now), ahead };
  });
  if ("problem" in first.claim || first.ahead.length === 0) return first.claim;
  const waitMs = Math.max(...first.ahead.map(({ durationMs }) => durationMs));
  observer.report(
    `The owner's clock is ahead of this host's. Waiting ${Math.ceil(waitMs / 1_000)} s ` +
      "to see whether it is still archiving",
  );
  await observer.sleep(waitMs);
  const catalog = await read();
  const renewed = first.ahead.find(({ cluster, renewedAt }) =>
    renewalOf(catalog, cluster).renewedAt !== renewedAt
  );
  return renewed ? stillArchiving(renewed.cluster) : claimFor(catalog, cluster, observer.date());
}

/**
 * The owner that renews its lease while it is observed, or null. One that stopped long ago needs no
 * wait, and a long lease is not waited for, because the caller may be recovering from an outage.
 */
export async function runningOwner(
  read: () => Promise<Catalog>,
  observer: Observer,
): Promise<string | null> {
  const startedAt = observer.date();
  const renewals = (catalog: Catalog) =>
    ownersOf(catalog).map((owner) => renewalOf(catalog, owner));
  const first = renewals(await read());
  const expiresAt = Math.max(...first.map(({ renewedAt, durationMs }) => renewedAt + durationMs));
  const until = Math.min(expiresAt, startedAt + leaseMsMin);
  if (until <= startedAt) return null;
  const seconds = Math.ceil((until - startedAt) / 1_000);
  observer.report(
    `Waiting up to ${seconds} s to see whether the original cluster is still running`,
  );
  do {
    await observer.sleep(observeEveryMs);
    const renewed = renewals(await read()).find(({ cluster, renewedAt }) =>
      renewedAt !== first.find((earlier) => earlier.cluster === cluster)?.renewedAt
    );
    if (renewed !== undefined) return renewed.cluster;
  } while (observer.date() < until);
  return null;
}

function renewalOf(catalog: Catalog, cluster: string): Lease {
  return leaseOf(catalog, cluster) ??
    { cluster, renewedAt: lastSeen(catalog, cluster, Infinity), durationMs: leaseMsMin };
}

function stillArchiving(owner: string): ClaimResult {
  return {
    problem: `the cluster ${owner} is still archiving there`,
    fix: "give one of the two clusters another [repository] url, and wait a minute",
  };
}

/** The record that makes `cluster` the only owner. Refused while another one archives. */
export function claimFor(catalog: Catalog, cluster: string, now: number): ClaimResult {
  const known = new Set([...catalog.histories, ...catalog.leases].map((record) => record.cluster));
  if (!known.has(cluster)) {
    return {
      problem: "that cluster has never opened it",
      fix: "copy the UUID from the warning in xenon cluster status",
    };
  }
  const active = ownersOf(catalog).find((owner) =>
    owner !== cluster && isActive(catalog, owner, now)
  );
  if (active !== undefined) return stillArchiving(active);
  return { cluster, at: now, dismissed: [...known].filter((owner) => owner !== cluster) };
}

/** The history that a restore follows by default. */
export function latestHistory({ histories, claim }: Catalog): History | undefined {
  return histories.findLast(({ cluster }) => !claim?.dismissed.includes(cluster)) ??
    histories.at(-1);
}

/** The owner's clock counts too, because that of the reading host may be behind. */
export function presentOf(catalog: Catalog, now: number): number {
  return Math.max(now, leaseOf(catalog, latestHistory(catalog)?.cluster ?? "")?.renewedAt ?? now);
}

/** A history of another cluster that has archived at the same time, as when a stopped owner returns. */
export function rivalOf(catalog: Catalog, history: History): History | undefined {
  return catalog.histories.findLast((other) => runsBeside(catalog, other, history));
}

/** The numbers of the histories whose objects the cluster that writes `history` may delete. */
export function ownHistories(catalog: Catalog, history: History, now: number): ReadonlySet<number> {
  const dismissed = catalog.claim?.dismissed ?? [];
  if (dismissed.includes(history.cluster)) return new Set();
  const established = now - firstOf(catalog, history).createdAt > protectionMs;
  const own = catalog.histories.filter((other) =>
    other.cluster === history.cluster || dismissed.includes(other.cluster) ||
    (established && !runsBeside(catalog, other, history))
  );
  return new Set(own.map(({ number }) => number));
}

/** By that cluster's clock. Format 1 has no leases, so there only the uploads count. */
export function lastSeen(catalog: Catalog, cluster: string, now = -Infinity): number {
  const renewedAt = leaseOf(catalog, cluster)?.renewedAt;
  const known = Math.max(presentOf(catalog, now), renewedAt ?? now);
  const present = catalog.leases.length === 0 || known === -Infinity ? Infinity : known;
  const histories = catalog.histories.filter((history) => history.cluster === cluster);
  const isOwn = (item: { history: number }) =>
    histories.some(({ number }) => number === item.history);
  return [
    ...histories.map(({ createdAt }) => createdAt),
    ...catalog.backups.filter(isOwn).map(({ takenAt }) => takenAt),
    ...catalog.segments.filter(isOwn).map(({ lastAt }) => lastAt),
  ].filter((at) => !isFuture(at, present)).reduce(
    (a, b) => Math.max(a, b),
    renewedAt ?? 0,
  );
}

export function leaseOf({ leases }: Catalog, cluster: string) {
  return leases.find((lease) => lease.cluster === cluster);
}

function isActive(catalog: Catalog, cluster: string, now: number): boolean {
  const claimedAt = catalog.claim?.cluster === cluster ? catalog.claim.at : 0;
  const durationMs = leaseOf(catalog, cluster)?.durationMs ?? leaseMsMin;
  return [claimedAt, lastSeen(catalog, cluster, now)]
    .some((at) => now < at + durationMs && !isFuture(at, now));
}

function ownersOf({ histories, claim }: Catalog): readonly string[] {
  const clusters = [...histories, ...claim === null ? [] : [claim]].map(({ cluster }) => cluster);
  return [...new Set(clusters)].filter((cluster) => !claim?.dismissed.includes(cluster));
}

function runsBeside(catalog: Catalog, other: History, history: History): boolean {
  if (other.cluster === history.cluster || catalog.claim?.dismissed.includes(other.cluster)) {
    return false;
  }
  const first = firstOf(catalog, history);
  return other.number > first.number || lastSeen(catalog, other.cluster) > first.createdAt;
}

function firstOf({ histories }: Catalog, history: History): History {
  return histories.find(({ cluster }) => cluster === history.cluster) ?? history;
}
