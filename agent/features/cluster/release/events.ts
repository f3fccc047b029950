/**
 * Disables the events of a replica that is released. A former primary or a copy has them enabled, and
 * without an agent they would run whenever super_read_only is off, and while mysqld starts.
 */
import { DatabaseError } from "../../../../mysql/client/client_error.ts";
import { listEvents, SchedulerPause } from "../../../../mysql/operations/scheduler_pause.ts";
import {
  allEnabledEventsQuery,
  markReplicated,
  readEvents,
} from "../../../../mysql/plans/events.ts";
import { setLogBin } from "../../../../mysql/sql/binary_logging.ts";
import type { Config } from "../../../config/config_shape.ts";
import { ServerSession } from "../../mysql/server/server_changes.ts";

export interface DisabledEvents {
  readonly changes: readonly string[];
  /** Whether some stay enabled. */
  readonly remain: boolean;
}

/** With `applierBusy`, turning super_read_only back on would wait for a long transaction. */
export function disableEvents(
  config: Config,
  { dryRun, applierBusy }: { readonly dryRun: boolean; readonly applierBusy: boolean },
): Promise<DisabledEvents> {
  // The statements change the session's time and character set.
  return ServerSession.use(config, async (session) => {
    const { query } = session;
    const readEnabled = async () => readEvents(await listEvents(query, allEnabledEventsQuery));
    const events = await readEnabled();
    if (events.length === 0 || applierBusy) return { changes: [], remain: events.length > 0 };
    const { state, startup } = await session.read();
    const statements = markReplicated(events, startup.version);
    const changes = statements.filter(({ sql }) => sql.startsWith("ALTER")).map(({ what }) => what);
    if (!dryRun && statements.length > 0) {
      await using cleanup = new AsyncDisposableStack();
      const pause = new SchedulerPause();
      await pause.begin(query);
      cleanup.defer(() => ServerSession.use(config, (other) => restore(other, pause, state)));
      for (const sql of ["SET GLOBAL super_read_only = OFF", setLogBin(false)]) await query(sql);
      for (const { sql } of statements) await query(sql).catch(unlessRefused);
    }
    const left = dryRun ? events.length - changes.length : (await readEnabled()).length;
    return { changes: left === events.length ? [] : changes, remain: left > 0 };
  });
}

/** As under a backup lock. The event then stays enabled. */
function unlessRefused(error: unknown): void {
  if (!(error instanceof DatabaseError && error.kind === "sql")) throw error;
}

/** The scheduler stays stopped if super_read_only cannot be turned on again. */
async function restore(
  { query }: ServerSession,
  pause: SchedulerPause,
  { superReadOnly }: { readonly superReadOnly: boolean },
): Promise<void> {
  if (superReadOnly) await query("SET GLOBAL super_read_only = ON");
  await pause.end(query);
}
