/** The temporary server that turns row images into rows. */
import type { Buffer } from "node:buffer";
import { columnType } from "../../mysql/binary_log/row_events.ts";
import { DatabaseError } from "../../mysql/client/client_error.ts";
import { quoteTable } from "../../mysql/facts/engines.ts";
import { versionOf } from "../../mysql/server/server.ts";
import { dialectOf } from "../../mysql/sql/dialect.ts";
import { tableLabel } from "../../mysql/verify/table.ts";
import type { TableReader } from "../../mysql/verify/table_reader.ts";
import type { Version } from "../../mysql/version.ts";
import { ScratchTemplate } from "../physical/clone/scratch_server.ts";
import type { RestoreHost } from "../restore/restore_checks.ts";
import { runDdlBytes } from "../table_import/session.ts";
import { isolateServer } from "../temporary/isolation.ts";
import {
  emptyServerMs,
  initializeServer,
  killServerIn,
  TemporaryServer,
} from "../temporary/server.ts";
import { imageSchema, type writeImages } from "./images.ts";
import { UndoRefusal } from "./refusal.ts";
import { longMs, numberColumn } from "./sql.ts";
import { checkSpaceForCopy, type WorkDirectory } from "./work_files.ts";

/** ER_UNKNOWN_ERROR, which BINLOG returns if the column types of an event differ from its table's. */
const conversionError = 1105;
const integerTypes: Readonly<Record<number, string>> = {
  [columnType.tiny]: "tinyint",
  [columnType.short]: "smallint",
  [columnType.int24]: "mediumint",
  [columnType.long]: "int",
};

interface Decoding {
  /** The work directory, which has the tables. */
  readonly directory: string;
  readonly progress: (line: string) => void;
  /** A column may have got a larger type. */
  readonly widens: boolean;
}

export interface DecoderOptions {
  readonly host: RestoreHost;
  readonly signal: AbortSignal;
  /** Where the files of an empty server are kept for the next undo. They never hold a row. */
  readonly templateDirectory?: string | undefined;
}

/** Starts in the background, while the binary log is read. Disposing of it ends the start too. */
export function startDecoder(options: DecoderOptions, work: WorkDirectory) {
  const unneeded = new AbortController();
  const signal = AbortSignal.any([options.signal, unneeded.signal]);
  const ready = startServer({ ...options, signal }, work);
  const settled = ready.catch(() => null);
  return {
    ready,
    async [Symbol.asyncDispose]() {
      unneeded.abort();
      // An initialization would take seconds to end by itself.
      await killServerIn(work.path);
      await (await settled)?.[Symbol.asyncDispose]();
    },
  };
}

/** Its root account has no password, and only the directory's owner can reach its socket. */
async function startServer(
  { host, signal, templateDirectory }: DecoderOptions,
  { path, owner }: WorkDirectory,
): Promise<TemporaryServer> {
  checkSpaceForCopy(path, 0);
  // For mysqld, a colon in --tmpdir separates directories.
  if (path.includes(":")) throw new Error(`MySQL cannot use ${path}: give a --dir without a colon`);
  const place = { workDirectory: path, owner };
  const isolation = await isolateServer(host.variables, { ...place, sharesKeys: false });
  const options = [
    ...isolation.options,
    `--tmpdir=${path}`,
    "--performance-schema=OFF",
    "--gtid-mode=OFF",
    "--innodb-flush-method=nosync",
    "--innodb-flush-log-at-trx-commit=0",
    "--loose-innodb-log-writer-threads=OFF",
    "--innodb-use-native-aio=OFF",
    "--innodb-doublewrite=OFF",
    "--loose-innodb-redo-log-capacity=16M",
    "--max-allowed-packet=1G",
    "--temptable-max-ram=64M",
    "--join-buffer-size=32M",
  ];
  const server = {
    ...place,
    mysqld: host.mysqld,
    dataDirectory: `${path}/data`,
    memoryBytes: 64 * 2 ** 20,
    options,
    signal,
  };
  const version = await versionOf(host.mysqld);
  const account = { user: "root", password: "" };
  const start = () =>
    TemporaryServer.start({ ...server, version, account, deadlineMs: emptyServerMs });
  if (templateDirectory === undefined) return await initializeServer(server).then(start);
  const template = new ScratchTemplate({ parent: templateDirectory, version: version.text, owner });
  return await template.start(server, start);
}

export function acceptLargerTypes(version: Version): string {
  return `SET GLOBAL ${dialectOf(version).variables.replicaTypeConversions} = 'ALL_NON_LOSSY'`;
}

/** MyISAM numbers the images without gaps. */
export async function decodeImages(
  decoder: TableReader,
  { table, statements }: ReturnType<typeof writeImages>,
  { directory, progress, widens }: Decoding,
): Promise<void> {
  await decoder.query(`CREATE DATABASE IF NOT EXISTS ${imageSchema}`);
  if (widens) await decoder.query(acceptLargerTypes(decoder.version));
  const { images, columns, layout } = table;
  // MySQL would convert an unsigned number as a signed one.
  const definitions = columns.map(({ definition }, at) => {
    const logged = widens ? integerTypes[layout.columns[at]!.type] : undefined;
    return logged ? definition.replace(/(?<=` )[a-z]*int\b(?=[^`]*$)/, logged) : definition;
  });
  await runDdlBytes(
    decoder,
    `CREATE TABLE ${quoteTable(images)} (${definitions}, ` +
      `${numberColumn} INT UNSIGNED AUTO_INCREMENT PRIMARY KEY) ` +
      "ENGINE=MyISAM ROW_FORMAT=DYNAMIC DELAY_KEY_WRITE=1",
  );
  let bytes = 0;
  const beforeEach = (statement: Buffer) => {
    // Ordering the changes takes about as much space again.
    checkSpaceForCopy(directory, bytes += statement.length);
    const percent = Math.floor(100 * table.newImages.length / (table.records.length || 1));
    progress(`Decoding the rows: ${percent}%`);
  };
  await runAll(decoder, statements, beforeEach).catch((error) => {
    if (!(error instanceof DatabaseError && error.errno === conversionError)) throw error;
    throw new UndoRefusal(
      "ddl",
      `a column of ${tableLabel(table)} has another type than in the binary log`,
    );
  });
  const [row = {}] = await decoder.query(
    `SELECT COUNT(*) AS count, MAX(${numberColumn}) AS last FROM ${quoteTable(images)}`,
  );
  if ([row.count, row.last].every((count) => Number(count) === table.sizes.length - 1)) return;
  throw new UndoRefusal("value", `MySQL did not decode all rows of ${tableLabel(table)}`);
}

/** Each statement is written while the previous one runs. */
async function runAll(
  decoder: TableReader,
  statements: Iterable<Buffer>,
  beforeEach: (statement: Buffer) => void,
): Promise<void> {
  let running: Promise<unknown> = Promise.resolve();
  try {
    for (const statement of statements) {
      await running;
      beforeEach(statement);
      running = decoder.query(statement.toString("latin1"), longMs);
    }
  } finally {
    await running;
  }
}
