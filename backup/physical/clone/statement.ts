/** Runs one CLONE statement, and follows its progress on a second connection to the same server. */
import { waitUnless } from "../../../lib/clock.ts";
import { after } from "../../../lib/real_clock.ts";
import type { Connection } from "../../../mysql/client/client.ts";
import { DatabaseError } from "../../../mysql/client/client_error.ts";
import { takesConnections } from "../../../mysql/server/reach.ts";
import { rowsOf, text } from "../../../mysql/sql/rows.ts";
import {
  type Copied,
  type CopyControl,
  CopyInterrupted,
  type CopyProgress,
  type CopyRequest,
} from "../copy_method.ts";
import { untilReady } from "../early_copy.ts";

const connectMs = 5_000;
const pollMs = 500;
/**
 * Timeout without progress if the donor is unreachable: a tenth of the copy's duration so far,
 * within these limits. MySQL resumes a clone for five minutes.
 */
const unreachableMs = { min: 10_000, max: 300_000 };
/** Timeout without progress if the donor is reachable. A clone waits five minutes for DDL. */
const stalledMs = 600_000;
/** The longest timer possible: the copy has no overall timeout. */
export const copyMsMax = 2_147_483_000;
/** ER_TOO_MANY_CONCURRENT_CLONES on the donor. The recipient reports it only in its error text. */
const tooManyClones = /Clone Donor Error: 3634\b/;
/** ER_NET_READ_ERROR to ER_NET_WRITE_INTERRUPTED, on the connection to the donor. */
const networkErrors = [1158, 1159, 1160, 1161];
/** ER_PLUGIN_IS_NOT_LOADED. A server starts without a plugin whose library it cannot load. */
const pluginNotLoaded = 1524;
/** Length limit for server error texts. */
const shownMax = 300;

/**
 * A donor serves only one clone at a time, and refuses another before any data is sent. If this
 * throws, the statement may still be running, and the caller must end it.
 */
export async function cloneOnce(
  { receiver, watcher, clone, request, control }: {
    readonly receiver: Connection;
    readonly watcher: Connection;
    readonly clone: string;
    readonly request: CopyRequest;
    readonly control: CopyControl;
  },
): Promise<Copied | "donor busy"> {
  const cloning = receiver.query(clone, { deadlineMs: copyMsMax });
  const watch = new AbortController();
  const signal = AbortSignal.any([control.signal, watch.signal]);
  const monitoring = monitorProgress(watcher, request, control, signal);
  try {
    await untilReady(Promise.race([cloning, monitoring]).then(() => {}), control.signal);
  } catch (error) {
    control.signal.throwIfAborted();
    // More text follows it.
    const errorText = reasonOf(error).replace(/\.$/, "");
    if (tooManyClones.test(errorText)) return "donor busy";
    if (error instanceof DatabaseError && error.errno === pluginNotLoaded) {
      throw new Error(
        `Cannot clone ${request.donor.id}: ${errorText}. Check that mysql_clone.so in plugin_dir of ` +
          "this host is readable, and from the same package as mysqld",
      );
    }
    // Both connections are to the receiver. It reports a lost donor as an SQL error.
    const cause = error instanceof DatabaseError && error.kind === "lost"
      ? `the receiving mysqld on this host closed its connection, and may have been killed (${errorText})`
      : errorText;
    const message = `Cannot clone ${request.donor.id}: ${cause}`;
    const isLost = error instanceof CopyInterrupted ||
      error instanceof DatabaseError && networkErrors.includes(error.errno) ||
      !await takesConnections(request.donor.mysql, connectMs);
    throw isLost ? new CopyInterrupted(message, "any") : new Error(message);
  } finally {
    watch.abort();
    cloning.catch(() => {});
  }
  const done = await progressOf(watcher);
  control.progress(done);
  return { gtids: null, bytes: done.bytesDone };
}

/** Reports progress. Rejects if the donor is unreachable or stalls, or on abort. */
async function monitorProgress(
  watcher: Connection,
  request: CopyRequest,
  control: CopyControl,
  signal: AbortSignal,
): Promise<never> {
  const startedAt = performance.now();
  let bytes = -1;
  let movedAt = performance.now();
  let reachedAt = performance.now();
  for (;;) {
    await waitUnless(signal, { after }, pollMs);
    const progress = await progressOf(watcher);
    const now = performance.now();
    // The final sync transfers nothing, and takes as long as the disk needs.
    if (progress.bytesDone !== bytes || await isSyncing(watcher)) {
      bytes = progress.bytesDone;
      movedAt = now;
      reachedAt = now;
      control.progress(progress);
      continue;
    }
    if (await takesConnections(request.donor.mysql, connectMs)) reachedAt = performance.now();
    const silence = `sent no data for ${Math.round((now - movedAt) / 1_000)} s`;
    const { min, max } = unreachableMs;
    if (now - reachedAt > Math.min(max, Math.max(min, (movedAt - startedAt) / 10))) {
      throw new CopyInterrupted(`the donor's MySQL server is unreachable and ${silence}`, "any");
    }
    if (now - movedAt > stalledMs) throw new CopyInterrupted(`the donor ${silence}`, "any");
  }
}

async function isSyncing(watcher: Connection): Promise<boolean> {
  const sql = "SELECT 1 FROM performance_schema.clone_progress " +
    "WHERE STAGE = 'FILE SYNC' AND STATE = 'In Progress'";
  return (await watcher.query(sql, { deadlineMs: stalledMs })).length > 0;
}

async function progressOf(watcher: Connection): Promise<CopyProgress> {
  const sql = "SELECT COALESCE(SUM(DATA), 0) AS bytes, COALESCE(SUM(ESTIMATE), 0) AS estimate " +
    "FROM performance_schema.clone_progress WHERE STAGE IN ('FILE COPY', 'PAGE COPY', 'REDO COPY')";
  const [row = {}] = rowsOf(await watcher.query(sql, { deadlineMs: stalledMs }));
  const estimate = Number(text(row, "estimate", "0"));
  const bytesDone = Number(text(row, "bytes", "0"));
  return { bytesDone, bytesTotal: estimate > 0 ? Math.max(estimate, bytesDone) : null };
}

/** The statement contains the password, so only the server's own error text is shown. */
function reasonOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const serverText = error instanceof DatabaseError ? error.detail : error.message;
  return /IDENTIFIED/i.test(serverText)
    ? "the server rejected the statement"
    : serverText.slice(0, shownMax);
}
