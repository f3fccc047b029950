/** The calls with which a candidate gets transactions from another member's logs; see `raft/data/fetch.ts`. */
import * as v from "valibot";

const transfer = v.pipe(v.string(), v.maxLength(64));
const count = v.pipe(v.number(), v.safeInteger(), v.minValue(0));

export const findParams = v.object({ transfer, have: v.string() });

/** `position` is the member's GTID set. */
export const foundSchema = v.object({
  position: v.string(),
  gtids: v.string(),
  bytes: count,
  serverIds: v.array(count),
});

export const readParams = v.object({ transfer, offset: count });

/** Encrypted, because it has row values. */
export const chunkSchema = v.object({ sealed: v.string() });

/** The outcome for each member. */
export const outcomesSchema = v.array(
  v.object({ result: v.picklist(["done", "failed", "interrupted"]), message: v.string() }),
);

export type FetchOutcome = v.InferOutput<typeof outcomesSchema>[number];
