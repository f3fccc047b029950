/**
 * The stored fact that this server has changes that are in no binary log, and that other members lack.
 * `raft/data/unlogged.ts` acts on it. It outlasts a new server_uuid, as after a rewind, and ends when
 * the members are equal, or with a rebuild.
 */
import { includesUnlogged, requiredUnlogged } from "../../../../raft/data/unlogged.ts";
import type { Finding } from "../../../diagnosis/registry/finding.ts";
import type { UnloggedCopy } from "../../../schemas/verify.ts";
import { copyRowsAdvice, tablesMax } from "../../../operations/verify/only_copy.ts";
import type { NodeMemory } from "../../../state/store.ts";
import type { Context } from "../../context.ts";
import { commands } from "../../../diagnosis/registry/commands.ts";

type Stored = Pick<Context, "store">;

/** The state file is written in every election, so it must stay small. */
export const namesMax = 20;

/** The memory of a server whose data is known to equal the primary's. */
export const compared = { unloggedSince: null, unloggedHint: null, uncompared: false } as const;

export function unloggedOf({ store }: Stored): UnloggedCopy | null {
  const { unlogged = null } = store.current.memory;
  if (unlogged === null) return null;
  const { serverUuid: _, firstAt = unlogged.changedAt, ...rest } = unlogged;
  return { ...rest, firstAt };
}

/** Whether this server may have unlogged writes that no comparison has looked for. */
export function isUncompared({ uncompared, unloggedSince }: NodeMemory): boolean {
  // 0.9.0 has no such flag, and stores `unloggedSince` on every former primary.
  return typeof unloggedSince === "number" || (uncompared ?? unloggedSince !== undefined);
}

/** Brings the record up to date with the polled server and the member list. */
export async function updateUnlogged(options: Stored, serverUuid: string): Promise<void> {
  const { store } = options;
  const { memory: { unlogged = null }, durable: { membership } } = store.current;
  const record = unloggedOf(options);
  if (unlogged === null || record === null) return;
  const isCurrent = unlogged.serverUuid === serverUuid;
  // 0.9.0 keeps the record of a server that it has rebuilt.
  const isReplaced = unlogged.firstAt === undefined && !isCurrent;
  if (isReplaced || membership?.unlogged?.ended && includesUnlogged(membership.unlogged, record)) {
    await store.remember({ unlogged: null });
  } else if (!isCurrent || unlogged.firstAt === undefined) {
    await store.remember({ unlogged: { ...record, serverUuid } });
  }
}

/**
 * `found.schemas` must contain every table that may differ; without it, any table may. With
 * `keepsVersion`, every copy of the recorded writes has these too.
 */
export function recordUnlogged(
  options: Pick<Context, "store" | "date">,
  serverUuid: string,
  found: Pick<UnloggedCopy, "tables" | "schemas">,
  keepsVersion = false,
): Promise<void> {
  const known = unloggedOf(options);
  const listed = options.store.current.durable.membership?.unlogged;
  const changedAt = known && keepsVersion ? known.changedAt : Math.max(
    Math.round(options.date()),
    ...[known, listed].map((earlier) => (earlier?.changedAt ?? 0) + 1),
  );
  const tables = [...new Set([...known?.tables ?? [], ...found.tables])].slice(0, tablesMax);
  const schemas = [...new Set([...known?.schemas ?? [], ...found.schemas ?? []])];
  const isComplete = found.schemas && (known === null || known.schemas) &&
    schemas.length <= namesMax;
  const firstAt = known?.firstAt ?? changedAt;
  const unlogged = { serverUuid, firstAt, changedAt, tables, ...isComplete && { schemas } };
  return options.store.remember({ unlogged });
}

/** After a complete verification that began at this time has found this member equal to all others. */
export async function recordEqual(options: Stored, serverUuid: string, since: number) {
  const { store } = options;
  const { memory, durable: { membership } } = store.current;
  const record = unloggedOf(options);
  const required = requiredUnlogged(membership);
  if (record !== null && record.changedAt >= since || (required?.changedAt ?? 0) >= since) return;
  // A member that was not compared may still lack them, so the leader decides when they end.
  const unlogged = required && {
    serverUuid,
    firstAt: required.firstAt,
    changedAt: required.changedAt,
    tables: required.tables,
  };
  const isWatching = typeof memory.unloggedSince === "number";
  await store.remember({ unlogged, uncompared: false, ...!isWatching && compared });
}

/** The selection of tables in which another member must equal this server to have the changes. */
export function scopeOf({ tables, schemas = [] }: UnloggedCopy): readonly string[] {
  return tables.length < tablesMax ? tables : schemas;
}

export function unloggedFinding(
  { tables, confirmed }: { readonly tables: readonly string[]; readonly confirmed: boolean },
  isPrimary: boolean,
): Finding {
  const names = tables.slice(0, tablesMax).join(", ");
  const name = "unlogged_writes";
  const repair = isPrimary
    ? "rebuild each OTHER member that lacks them, which copies them from a server that has them"
    : `do not rebuild it, but ${copyRowsAdvice}`;
  if (!confirmed) {
    const message = "a dump was loaded with sql_log_bin = 0, and the members cannot be compared " +
      `now, so rows may exist ONLY ON THIS SERVER${names && `, for example in ${names}`}`;
    return { name, message, fix: repair };
  }
  const message =
    "this server has changes that are in no binary log and that OTHER MEMBERS LACK, " +
    `at least in ${names}`;
  const command = commands.verify;
  const fix = `${repair}, or see "Unlogged writes" in docs/verify.md for other repairs; ` +
    `"${command.line}" lists the rows`;
  return { name, message, fix, command };
}
