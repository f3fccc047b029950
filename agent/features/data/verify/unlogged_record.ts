/**
 * The stored fact that this server has changes that are in no binary log, so that a rebuild would
 * delete their only copy. It lasts until a verification finds the members equal, or a forced rebuild.
 */
import type { Finding } from "../../../diagnosis/registry/finding.ts";
import type { UnloggedRecord } from "../../../schemas/verify.ts";
import { copyRowsAdvice } from "../../../operations/verify/only_copy.ts";
import type { Context } from "../../context.ts";
import { commands } from "../../../diagnosis/registry/commands.ts";

type Stored = Pick<Context, "store">;

/** The state file is written in every election, so it must stay small. */
const tablesMax = 5;

/** `serverUuid` is null while it is unknown. A rebuilt server has a new one. */
export function unloggedOf({ store }: Stored, serverUuid: string | null): UnloggedRecord | null {
  const { unlogged = null } = store.current.memory;
  return serverUuid === null || serverUuid === unlogged?.serverUuid ? unlogged : null;
}

export function recordUnlogged(
  options: Pick<Context, "store" | "date">,
  serverUuid: string,
  labels: readonly string[],
): Promise<void> {
  const known = unloggedOf(options, serverUuid)?.tables ?? [];
  const tables = [...new Set([...known, ...labels])].slice(0, tablesMax);
  return options.store.remember({ unlogged: { serverUuid, changedAt: options.date(), tables } });
}

export function unloggedFinding(
  { tables, confirmed }: { readonly tables: readonly string[]; readonly confirmed: boolean },
  { self, isPrimary }: { readonly self: string; readonly isPrimary: boolean },
): Finding {
  const names = tables.slice(0, tablesMax).join(", ");
  const name = "unlogged_writes";
  const repair = isPrimary
    ? `to keep them through a failover, rebuild each OTHER member with --from=${self}`
    : `do not rebuild it, but ${copyRowsAdvice}`;
  if (!confirmed) {
    const message = "a dump was loaded with sql_log_bin = 0, and the members cannot be compared " +
      `now, so rows may exist ONLY ON THIS SERVER, for example in ${names}`;
    return { name, message, fix: repair };
  }
  const message = `ONLY THIS SERVER has changes that are in no binary log, at least in ${names}`;
  const command = commands.verify;
  const fix = `${repair}, or see "Unlogged writes" in docs/verify.md for other repairs; ` +
    `"${command.line}" lists the rows, and ends this warning once they are equal`;
  return { name, message, fix, command };
}
