/** Gives a server that no agent manages yet the account of the cluster that it joins. */
import { DatabaseError, secretReason } from "../client/client_error.ts";
import { SchedulerPause } from "../operations/scheduler_pause.ts";
import { disableBinaryLog, superReadOnlyOff, superReadOnlyOn } from "../plans/statements.ts";
import { readReplicationState } from "../replication/state.ts";
import type { Query } from "../sql/rows.ts";
import { createAdministrator } from "./own_accounts.ts";
import { dialectOf } from "../sql/dialect.ts";
import { quoteString } from "../sql/quote.ts";
import { readVersion } from "../version.ts";

/** Writes no transaction, and leaves super_read_only as it was. `query` must use one session. */
export async function setUpAdministrator(
  query: Query,
  user: string,
  password: string,
): Promise<void> {
  const { superReadOnly, channels } = await readReplicationState(query);
  const applying = channels.filter(({ applier }) => applier === "running");
  // Turning super_read_only on again would wait for whatever the applier has begun by then.
  if (superReadOnly && applying.length > 0) {
    const { stopReplica } = dialectOf(await readVersion(query));
    const stops = applying.map(({ name }) => stopReplica.replace("''", () => quoteString(name)));
    throw new Error(`the applier of this read-only replica is running: run "${stops.join("; ")}"`);
  }
  await query(disableBinaryLog.sql);
  const pause = new SchedulerPause();
  if (superReadOnly) {
    await pause.begin(query);
    await query(superReadOnlyOff.sql);
  }
  try {
    for (const { sql, secret } of createAdministrator(user, password)) {
      await query(sql).catch((error) => {
        throw secret && error instanceof DatabaseError ? new Error(secretReason(error)) : error;
      });
    }
  } finally {
    if (superReadOnly) await query(superReadOnlyOn.sql);
    await pause.end(query);
  }
}
