/** Adjusts a restored server's GTID set before the replay. */
import { quoteShell } from "../../lib/text.ts";
import type { Connection } from "../../mysql/client/client.ts";
import { dialectOf } from "../../mysql/sql/dialect.ts";
import {
  contains,
  emptySet,
  formatLine,
  intersect,
  isEmpty,
  parse,
  subtract,
  union,
} from "../../mysql/gtid.ts";
import { has } from "../../mysql/capabilities.ts";
import { quoteString } from "../../mysql/sql/quote.ts";
import type { Plan, PlanRequest } from "./plan.ts";
import { commitEmpty, executedOn } from "./replay.ts";
import { type RestoreState, writeState } from "./restore_state.ts";
import type { TemporaryServer } from "../temporary/server.ts";

const limits = { deadlineMs: 600_000 };

/** A continued restore may skip more than the interrupted one, but cannot undo what that has done. */
export async function skipTransactions(
  run: { readonly request: PlanRequest; readonly directory: string; readonly work: string },
  connection: Connection,
  state: RestoreState,
): Promise<void> {
  const { skip = emptySet } = run.request;
  const executed = await executedOn(connection);
  const skipped = parse(state.skipped ?? "");
  const changed = intersect(executed, union(subtract(skip, skipped), subtract(skipped, skip)));
  if (!isEmpty(changed)) {
    const passed = formatLine(changed);
    throw new Error(
      `The interrupted restore has passed ${passed} with another --skip: repeat that one, ` +
        `or start again after "xenon restore --stop --dir ${quoteShell(run.directory)}"`,
    );
  }
  await writeState(run.work, { ...state, skipped: formatLine(skip) });
  await commitEmpty(connection, subtract(skip, executed));
}

/** An xtrabackup copy may hold transactions that only its binary log records, which this server does not read. */
export async function completeGtids(server: TemporaryServer, { backup }: Plan): Promise<void> {
  await using connection = await server.connect();
  const executed = await executedOn(connection);
  if (backup.method === "clone" || contains(executed, backup.gtids)) return;
  const appends = has(server.version, "SET PERSIST");
  if (!appends) await connection.query(dialectOf(server.version).resetBinaryLogs, limits);
  const set = appends
    ? `+${formatLine(subtract(backup.gtids, executed))}`
    : formatLine(backup.gtids);
  await connection.query(`SET GLOBAL gtid_purged = ${quoteString(set)}`, limits);
}
