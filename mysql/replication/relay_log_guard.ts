/**
 * Every statement that can delete a relay log runs through `guardRelayLog`. RESET REPLICA always
 * deletes it. CHANGE REPLICATION SOURCE does if both threads are stopped, and a running applier may
 * fail at any moment. Unapplied transactions are therefore saved first, as hard links, which take
 * neither time nor space. The links are removed if the relay log survives.
 */
import { basename, dirname } from "node:path";
import { unlessMissing } from "../../lib/files.ts";
import { messageOf } from "../../lib/text.ts";
import { listLogFiles } from "../binary_log/files.ts";
import { contains, formatLine, isEmpty, parse, subtract } from "../gtid.ts";
import type { Statement } from "../plans/plan.ts";
import { quoteString } from "../sql/quote.ts";
import { flag, type Query, text } from "../sql/rows.ts";

export interface SavedRelayLog {
  readonly gtids: string;
  readonly directory: string;
}

interface Guarded extends Pick<Statement, "sql" | "relayLog"> {
  readonly query: Query;
  readonly warn: (message: string) => void;
}

/** Matching the text covers statements whose author did not think of the relay log. */
const deleting =
  /^(?:(RESET) (?:REPLICA|SLAVE)|CHANGE (?:REPLICATION SOURCE|MASTER)) [^]*FOR CHANNEL '(\w*)'$/;
/** A rebuild leaves such directories in place. */
const prefix = ".xenon-relay-";
const gtidsName = "gtids";
/** Names the server that may prune the directory. A rebuilt one may have reused GTIDs. */
const prunerName = "server_uuid";

/** Calls `send`, which runs the statement. */
export async function guardRelayLog(guarded: Guarded, send: () => Promise<unknown>): Promise<void> {
  const { sql, relayLog, query, warn } = guarded;
  const [, resets, channel] = deleting.exec(sql) ?? [];
  if (channel === undefined || relayLog === "resent") return void await send();
  const before = await readChannel(query, channel);
  const unapplied = subtract(before.received, before.executed);
  if (isEmpty(unapplied)) return void await send();
  const gtids = formatLine(unapplied);
  if (!resets && before.stopped && relayLog === undefined) {
    throw new Error(`The applier has stopped, so changing the channel would delete ${gtids}`);
  }
  const directory = `${dirname(before.base)}/${prefix}${Date.now()}`;
  const base = channel === "" ? before.base : `${before.base}-${channel}`;
  const pruner = relayLog === "onlyCopy" ? "" : before.uuid;
  const failure = await link(base, { gtids, directory }, pruner).then(() => null, messageOf);
  if (failure !== null) await discard(directory);
  if (failure !== null && relayLog === "onlyCopy") {
    throw new Error(`Cannot save ${gtids} (${failure}): copy ${base}.* and run ${sql}`);
  }
  try {
    await send();
  } finally {
    const after = await readChannel(query, channel).catch(() => null);
    if (after && contains(after.received, subtract(unapplied, after.executed))) {
      void discard(directory);
    } else if (failure === null) warn(describeSaved({ gtids, directory }));
    else warn(`The unapplied transactions ${gtids} could not be saved: ${failure}`);
  }
}

export function describeSaved({ gtids, directory }: SavedRelayLog): string {
  return `The received transactions ${gtids} were not applied; their relay log is saved in ${directory}`;
}

/** Lists the saved relay logs, after removing those whose transactions have arrived again. */
export async function pruneSavedRelayLogs(
  { relayLogBase, executed, serverUuid }: Readonly<
    Record<"relayLogBase" | "executed" | "serverUuid", string>
  >,
): Promise<readonly SavedRelayLog[]> {
  const saved: SavedRelayLog[] = [];
  for await (const { name } of Deno.readDir(dirname(relayLogBase))) {
    if (!name.startsWith(prefix)) continue;
    const directory = `${dirname(relayLogBase)}/${name}`;
    const gtids = await unlessMissing(Deno.readTextFile(`${directory}/${gtidsName}`));
    if (!gtids) continue;
    const missing = subtract(parse(gtids), parse(executed));
    const pruner = await unlessMissing(Deno.readTextFile(`${directory}/${prunerName}`));
    if (!isEmpty(missing)) saved.push({ gtids: formatLine(missing), directory });
    else if (pruner === serverUuid) await discard(directory);
  }
  return saved;
}

async function readChannel(query: Query, channel: string) {
  const [row = { stopped: 1 }] = await query(
    "SELECT @@GLOBAL.relay_log_basename AS base, @@GLOBAL.gtid_executed AS executed, " +
      "@@GLOBAL.server_uuid AS uuid, receiver.RECEIVED_TRANSACTION_SET AS received, " +
      "receiver.SERVICE_STATE = 'OFF' AND applier.SERVICE_STATE = 'OFF' AS stopped " +
      "FROM performance_schema.replication_connection_status AS receiver " +
      "JOIN performance_schema.replication_applier_status AS applier " +
      "ON applier.CHANNEL_NAME = receiver.CHANNEL_NAME " +
      `WHERE receiver.CHANNEL_NAME = ${quoteString(channel)}`,
  );
  return {
    uuid: text(row, "uuid", ""),
    base: text(row, "base", ""),
    executed: parse(text(row, "executed", "")),
    received: parse(text(row, "received", "")),
    stopped: flag(row, "stopped"),
  };
}

async function link(
  base: string,
  { gtids, directory }: SavedRelayLog,
  pruner: string,
): Promise<void> {
  const paths = await listLogFiles(base);
  if (paths.length === 0) throw new Error("there are no relay log files");
  // MySQL scans its directories at startup. The files keep their own permissions.
  await Deno.mkdir(directory);
  await Deno.chmod(directory, 0o755);
  // A running applier deletes the files that it has applied.
  await Promise.all(
    paths.map((path) => unlessMissing(Deno.link(path, `${directory}/${basename(path)}`))),
  );
  await Deno.writeTextFile(`${directory}/${prunerName}`, pruner);
  await Deno.writeTextFile(`${directory}/${gtidsName}`, gtids);
}

/** What remains is pruned later. */
function discard(directory: string): Promise<void> {
  return Deno.remove(directory, { recursive: true }).catch(() => {});
}
