/** Parameters and results of the RPC methods for one node's MySQL server and its accounts. */
import * as v from "valibot";

const holdMsMax = 7 * 86_400_000;
const privilegesMax = 64;
const text = v.pipe(v.string(), v.maxLength(1_024));

/** The result of a start or shutdown. */
export const doneSchema = v.object({ message: v.string() });

export const shutdownParams = v.object({ force: v.optional(v.boolean(), false) });

/** Process IDs are below this, so `mysql.prestop` with it tests the stop hook and stops nothing. */
export const noProcess = 2 ** 22;

export const prestopParams = v.object({ pid: v.pipe(v.number(), v.safeInteger(), v.minValue(1)) });

export const setGlobalParams = v.object({ statement: v.pipe(v.string(), v.maxLength(8_192)) });

export const holdParams = v.object({
  forMs: v.pipe(v.number(), v.minValue(1), v.maxValue(holdMsMax)),
  reason: v.pipe(v.string(), v.maxLength(200)),
});

export const releaseParams = v.object({ clearDelay: v.boolean() });

const grantsSchema = v.variant("kind", [
  v.object({ kind: v.literal("everything") }),
  v.object({
    kind: v.literal("some"),
    privileges: v.pipe(v.array(text), v.maxLength(privilegesMax)),
    database: text,
    table: text,
  }),
]);

export const accountChangeParams = v.variant("kind", [
  v.object({
    kind: v.literal("create"),
    user: text,
    host: text,
    password: text,
    requireX509: v.boolean(),
    grants: grantsSchema,
  }),
  v.object({ kind: v.literal("password"), user: text, host: text, password: text }),
  v.object({ kind: v.literal("drop"), user: text, host: text }),
]);

export const accountsSchema = v.object({
  accounts: v.array(v.object({ user: v.string(), host: v.string(), superior: v.boolean() })),
});
