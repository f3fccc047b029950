/** What one primary's retention passes on to the next: the policy in force, and the time. */
import * as v from "valibot";
import { DamagedObject, historySchema, keys, leaseSchema } from "./records.ts";
import type { Repository } from "./repository.ts";
import { mapAhead } from "./streams.ts";

const amount = v.pipe(v.number(), v.finite(), v.minValue(0));
/** The values of repository.keep-count, keep-days and keep-months. */
const policySchema = v.object({ keepCount: amount, keepDays: amount, keepMonths: amount });

const recordSchema = v.object({
  /** The policy in force, which can differ from `configured`. */
  policy: policySchema,
  /** The members whose settings it came from; null if it came from a lease. */
  sources: v.nullable(v.pipe(v.array(v.string()), v.readonly())),
  /** The member that wrote this record, and its own settings. */
  primary: v.string(),
  configured: policySchema,
  /** The time without any jump of the clock, and for how long the clock has differed from it. */
  clock: v.object({ at: amount, differsForMs: amount }),
});

export type Policy = Readonly<v.InferOutput<typeof policySchema>>;
export type RetentionRecord = Readonly<v.InferOutput<typeof recordSchema>>;

export interface StoredRetention {
  readonly record: RetentionRecord | null;
  /** From the lease, which can be newer than the record, or exist without one. */
  readonly leased: Policy | null;
  /** The cluster's newest history; null if it has none. */
  readonly history: number | null;
}

const directory = "retention/";
const requestsInFlight = 8;

/** Writes nothing, so it works in a full repository. */
export async function readRetention(
  repository: Repository,
  cluster: string,
): Promise<StoredRetention> {
  const read = <Schema extends v.GenericSchema>(schema: Schema, key: string) =>
    repository.read(schema, key).catch((error) => {
      if (error instanceof DamagedObject) return null;
      throw error;
    });
  const { settings = {} } = await read(leaseSchema, keys.lease(cluster)) ?? {};
  const leased = v.safeParse(policySchema, {
    keepCount: settings["repository.keep-count"],
    keepDays: settings["repository.keep-days"],
    keepMonths: settings["repository.keep-months"] || 0,
  });
  const listed = await Array.fromAsync(repository.store.list("catalog/histories/"));
  const newestFirst = listed.map(({ key }) => key).sort().reverse();
  let history = null;
  for await (
    const one of mapAhead(newestFirst, requestsInFlight, (key) => read(historySchema, key))
  ) {
    if (one?.cluster !== cluster) continue;
    history = one.number;
    break;
  }
  return {
    record: await read(recordSchema, keyOf(cluster)),
    leased: leased.success ? leased.output : null,
    history,
  };
}

/** Returns the time of the write by the storage's own clock. */
export async function writeRetention(
  repository: Repository,
  cluster: string,
  record: RetentionRecord,
): Promise<number | undefined> {
  await repository.write(keyOf(cluster), record);
  const objects = await Array.fromAsync(repository.store.list(directory));
  return objects.find(({ key }) => key === keyOf(cluster))?.modifiedAt;
}

function keyOf(cluster: string): string {
  return `${directory}${cluster}.json`;
}
