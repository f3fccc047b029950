/**
 * Adds the rows that CLONE leaves out. A temporary server on the copy replicates from the donor while
 * it gets those tables, so the copy ends with a later GTID set, which all its tables match.
 */
import { addAbortListener } from "node:events";
import { stallTimer } from "../../lib/clock.ts";
import { Periodic } from "../../lib/periodic.ts";
import { after } from "../../lib/real_clock.ts";
import { messageOf, plural } from "../../lib/text.ts";
import { Connection } from "../../mysql/client/client.ts";
import { loginMsMax } from "../../mysql/client/slow_logins.ts";
import { type EngineTable, listFileTables, quoteTable } from "../../mysql/facts/engines.ts";
import { contains, parse } from "../../mysql/gtid.ts";
import { CaFile } from "../../mysql/replication/source_tls.ts";
import { commandUuid } from "../../mysql/replication/state.ts";
import { changeSource, dialectOf } from "../../mysql/sql/dialect.ts";
import { quoteString } from "../../mysql/sql/quote.ts";
import { integer, text } from "../../mysql/sql/rows.ts";
import { TableReader } from "../../mysql/verify/table_reader.ts";
import { realDirectories } from "../files/real_directories.ts";
import { syncDirectory } from "../files/trees.ts";
import type { UnfinishedClone } from "../physical/clone/clone.ts";
import { type CopyControl, CopyInterrupted } from "../physical/copy_method.ts";
import { fixedOptions, fixedQuery, readFixed } from "../physical/fixed_settings.ts";
import { loadKeys } from "../physical/keyring.ts";
import { restoreAccount, startReplayServer } from "../restore/replay_server.ts";
import { preparePrimary, writeMs } from "../table_import/session.ts";
import { settingsOfHost, startOptions } from "../temporary/server_settings.ts";
import { Source } from "./source.ts";
import { syncTables } from "./sync_tables.ts";
import type { WritableTarget } from "./target.ts";

/** Beside a running server, as for a backup. */
const sharedMemoryBytes = 256 * 2 ** 20;
const progressEveryMs = 500;
const reportEveryMs = 10_000;
/** Timeout without a received or applied event. One transaction may take long. */
const stalledMs = 3_600_000;
const acknowledgedMs = 60_000;

/** Returns the size of the whole copy. Null if the donor has no such tables, and the copy stays as it is. */
export async function completeClone(
  clone: UnfinishedClone,
  control: CopyControl,
): Promise<number | null> {
  const { request: { donor }, login } = clone;
  const { signal } = control;
  let bytesDone = clone.bytes;
  await using source = new Source(
    () => Connection.connect({ ...login, connectMs: loginMsMax, programName: "xenon-job" }),
    (bytes) => bytesDone += bytes,
  );
  using _closesSource = addAbortListener(signal, () => source.close());
  try {
    const { length } = await listFileTables(await source.reader());
    if (length === 0) return null;
    control.report(`Copying ${plural(length, "table")} outside InnoDB`);
    const run = () => control.progress({ bytesDone, bytesTotal: null });
    using _progress = new Periodic({ clock: { after }, run, intervalMs: progressEveryMs }).start(0);
    await using server = await startOnCopy(clone, source, signal);
    await using connection = await server.connect();
    using _closesTarget = addAbortListener(signal, () => connection.destroy());
    const reader = await TableReader.open(connection);
    await preparePrimary(reader);
    const target = await replicate(clone, reader, source);
    const list = tableLister(reader);
    await syncTables({ source, target, list, signal, isEmpty: true, progress: throttled(control) });
    await finish(reader, source);
    await connection.close();
    await server.stop();
  } catch (error) {
    signal.throwIfAborted();
    const message = `Cannot copy the tables outside InnoDB from ${donor.id}: ${messageOf(error)}`;
    const isLost = await source.reader().then(() => false, () => true);
    throw isLost ? new CopyInterrupted(message, "any") : new Error(message);
  }
  const { target } = clone.request;
  for (const name of ["auto.cnf", "mysqld.my"]) {
    await realDirectories.removeFile(`${target}/${name}`);
  }
  // MySQL does not sync the files of these engines.
  await syncDirectory(target, { deep: true });
  control.report("Verified: the copied tables outside InnoDB have the donor's rows");
  return bytesDone;
}

async function startOnCopy(
  { request, mysqld, isolation, variables }: UnfinishedClone,
  source: Source,
  signal: AbortSignal,
) {
  const { target, workDirectory, owner, inPlace } = request;
  const donor = await source.reader();
  await realDirectories.give(target, owner);
  await loadKeys({ isolation, directory: target, owner });
  // The donor's agent does not take a server with this UUID for an external replica.
  const uuid = commandUuid(crypto.randomUUID());
  await realDirectories.write(`${target}/auto.cnf`, `[auto]\nserver-uuid=${uuid}\n`, owner);
  const ownMemory = inPlace ? Number(variables.get("innodb_buffer_pool_size")) : 0;
  return await startReplayServer({
    mysqld,
    dataDirectory: target,
    workDirectory,
    owner,
    signal,
    memoryBytes: ownMemory || sharedMemoryBytes,
    options: [
      ...isolation.options,
      ...isolation.keyringOptions,
      ...fixedOptions(readFixed(await donor.query(fixedQuery)), variables),
      ...startOptions(settingsOfHost(variables)),
      `--${dialectOf(donor.version).variables.replicaExecMode}=IDEMPOTENT`,
      // Each skipped change would be logged with its row.
      "--log-error-verbosity=1",
      "--innodb-buffer-pool-load-at-startup=OFF",
      "--key-buffer-size=128M",
      "--delay-key-write=ALL",
    ],
  });
}

/** Replication starts only if the donor has more than the copy. */
async function replicate(
  { login, request: { workDirectory: directory } }: UnfinishedClone,
  reader: TableReader,
  source: Source,
): Promise<WritableTarget> {
  const dialect = dialectOf(reader.version);
  await reader.query(forAllChannels(dialect.resetReplicaAll));
  const { options } = await new CaFile("donor").prepare(login.transport, { directory });
  const ssl = options.ssl && (await source.reader()).connection.offersTls;
  // The password is given at each start, so that it is never stored in the copy.
  const channel = { ...login, ...options, ssl, password: "", autoPosition: true, retries: 300 };
  await reader.query(changeSource(dialect, channel));
  const account = `USER = ${quoteString(login.user)} PASSWORD = ${quoteString(login.password)}`;
  const startReceiver = dialect.startReceiver.replace(" FOR", () => ` ${account} FOR`);
  const stalled = stallTimer(performance, stalledMs);
  let receives = false;
  let applies = false;
  const check = async () => {
    const [status = {}] = await reader.query(dialect.showReplicaStatus);
    const read = (name: string) => text(status, dialect.column(name), "");
    for (const thread of ["IO", "SQL"]) {
      if (read(`Replica_${thread}_Running`) !== "No") continue;
      // The message of the applier may quote rows.
      const cause = thread === "IO" ? read("Last_IO_Error") : `error ${read("Last_SQL_Errno")}`;
      throw new Error(`the copy's replication from the donor has stopped: ${cause}`);
    }
    if (stalled(read("Executed_Gtid_Set"))) throw new Error("the copy applies no transactions");
  };
  return {
    reader,
    write: (work) => work(),
    async catchUp(gtids, waitMs) {
      if (contains(parse((await reader.position()).executed), parse(gtids))) return true;
      if (!receives) await reader.query(startReceiver).catch(withoutStatement);
      if (!applies) await reader.query(dialect.startApplier);
      receives = applies = true;
      return await reader.hasExecuted(gtids, waitMs) || check().then(() => false);
    },
    async pauseApplier() {
      if (applies) await reader.query(dialect.stopApplier, writeMs);
      applies = false;
      return new AsyncDisposableStack();
    },
  };
}

function withoutStatement({ errno }: { readonly errno?: number }): never {
  throw new Error(`the copy's replication from the donor does not start: error ${errno}`);
}

function forAllChannels(statement: string): string {
  return statement.replace(/ FOR CHANNEL ''$/, "");
}

/**
 * Lists the tables that may lack rows. One that has left the list may have been converted to InnoDB
 * before it had its rows, so from then on the list has all tables that were created meanwhile.
 */
function tableLister(reader: TableReader): () => Promise<readonly EngineTable[]> {
  const recent = async () => {
    const rows = await reader.query(
      "SELECT TABLE_SCHEMA AS db, TABLE_NAME AS name, UNIX_TIMESTAMP(CREATE_TIME) AS created " +
        "FROM information_schema.TABLES WHERE ENGINE = 'InnoDB' AND TABLE_SCHEMA <> 'mysql' " +
        "AND CREATE_TIME > NOW() - INTERVAL 86400 SECOND",
      writeMs,
    );
    return rows.map((row) => {
      const table = { schema: text(row, "db"), name: text(row, "name"), engine: "InnoDB" };
      return { table, key: `${quoteTable(table)} ${integer(row, "created")}` };
    });
  };
  const listed = new Set<string>();
  let complete: ReadonlySet<string> | undefined;
  return async () => {
    complete ??= new Set((await recent()).map(({ key }) => key));
    const tables = await listFileTables(reader);
    for (const table of tables) listed.add(quoteTable(table));
    if (listed.size === tables.length) return tables;
    const created = (await recent()).filter(({ key }) => !complete!.has(key));
    return [...tables, ...created.map(({ table }) => table)];
  };
}

/** A primary sends its transactions before they are acknowledged, and a failover may discard them. */
async function finish(reader: TableReader, source: Source): Promise<void> {
  const dialect = dialectOf(reader.version);
  await reader.query(dialect.stopReplica, writeMs);
  const [status = {}] = await reader.query(dialect.showReplicaStatus);
  const errno = integer(status, "Last_SQL_Errno");
  if (errno !== 0) throw new Error(`the copy's applier has stopped with error ${errno}`);
  const { executed } = await reader.position();
  if (!await (await source.reader()).hasExecuted(executed, acknowledgedMs)) {
    throw new Error("the donor's commits are waiting for a replica");
  }
  await reader.query(forAllChannels(dialect.resetReplicaAll));
  await reader.query(`DROP USER ${restoreAccount}@localhost`);
}

function throttled({ report }: CopyControl): (text: string) => void {
  let reportedAt = performance.now();
  return (text) => {
    if (performance.now() - reportedAt < reportEveryMs) return;
    reportedAt = performance.now();
    report(text);
  };
}
