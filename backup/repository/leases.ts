/**
 * Writes and reads the lease of a cluster. A versioned bucket may limit the versions of an object,
 * so the record in the catalog is rewritten only every ten minutes. The renewals in between go to
 * numbered keys, which are reused after each rewrite.
 */
import { DamagedObject, keys, type Lease, leaseSchema } from "./records.ts";
import type { Repository } from "./repository.ts";

const recordMs = 600_000;

/** Returns the lease that is now stored. `stored` is the previous one, with its last renewal. */
export async function renewLease(
  repository: Pick<Repository, "write">,
  stored: Lease | undefined,
  lease: Lease,
): Promise<Lease> {
  const { cluster, renewedAt, durationMs } = lease;
  // A clock that was set back makes an age negative.
  const isWithin = (ms: number, at: number) => at <= renewedAt && renewedAt < at + ms;
  let renewals = stored?.renewals;
  if (!renewals || !isWithin(recordMs, renewals.since) || termsOf(stored!) !== termsOf(lease)) {
    renewals = { since: renewedAt, count: 0 };
    await repository.write(keys.lease(cluster), { ...lease, renewals });
  } else if (renewals.count > 0 && isWithin(durationMs / 4, stored!.renewedAt)) {
    return stored!;
  }
  const renewal = { ...lease, renewals: { ...renewals, count: renewals.count + 1 } };
  await repository.write(keys.renewal(cluster, renewals.count), renewal);
  return renewal;
}

/** What the readers of the record alone must see at once. */
function termsOf({ recipients, settings }: Lease): string {
  return JSON.stringify([recipients, settings]);
}

/** The last renewal of a record in the catalog, or else the record. */
export async function lastRenewal(
  repository: Pick<Repository, "store" | "read">,
  record: Lease,
): Promise<Lease> {
  if (record.renewals === undefined) return record;
  const objects = await Array.fromAsync(repository.store.list(keys.renewals(record.cluster)));
  objects.sort((a, b) => b.modifiedAt - a.modifiedAt || (a.key < b.key ? 1 : -1));
  for (const { key } of objects.filter(({ key }) => key.endsWith(".json"))) {
    const renewal = await repository.read(leaseSchema, key).catch((error) => {
      // The next renewal replaces it.
      if (error instanceof DamagedObject) return null;
      throw error;
    });
    if (renewal?.renewals?.since === record.renewals.since) return renewal;
  }
  return record;
}
