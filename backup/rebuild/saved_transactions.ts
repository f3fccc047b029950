/**
 * Saves transactions from a running server's binary logs before its data is replaced: as SQL if
 * mysqlbinlog is available, otherwise as the binary log files that contain them.
 */
import { basename, dirname } from "node:path";
import {
  contains,
  count,
  formatLine,
  type GtidSet,
  intersect,
  isEmpty,
  parse,
  subtract,
  union,
} from "../../mysql/gtid.ts";
import type { Connection } from "../../mysql/client/client.ts";
import { run, succeeded } from "../../lib/process.ts";
import { rowsOf, text } from "../../mysql/sql/rows.ts";
import { makeDirectory, syncDirectory } from "../files/trees.ts";
import type { SavedTransactions } from "../job/ports.ts";
import { plural } from "../../lib/text.ts";
import { linesOf } from "../../lib/lines.ts";
import { readPreviousGtids } from "../../mysql/binary_log/previous_gtids.ts";

export interface SaveOptions {
  readonly connection: Connection;
  readonly gtids: GtidSet;
  /** Created with mode 0700. A number is appended if the name is taken. */
  readonly directory: string;
  /** Candidate paths of mysqlbinlog; the first that works is used. */
  readonly tools: readonly string[];
}

const statementMs = 120_000;
const toolMs = 3_600_000;
const versionMs = 10_000;
/** Only the newest files are searched, since errant transactions are usually recent. */
const filesMax = 5_000;

/** Writes the transactions and a README. */
export async function saveTransactions(wanted: SaveOptions): Promise<SavedTransactions> {
  const { connection, gtids } = wanted;
  const executed = parse(await selectValue(connection, "SELECT @@GLOBAL.gtid_executed AS value"));
  const logged = intersect(gtids, executed);
  const paths = await filesWith(connection, { gtids: logged, executed });
  // Never overwrite what an earlier job with the same number saved.
  const directory = await makeDirectory(wanted.directory);
  const sql = paths.length === 0
    ? null
    : await asSql({ ...wanted, directory }, { paths, gtids: logged });
  if (sql === null) {
    for (const path of paths) await Deno.copyFile(path, `${directory}/${basename(path)}`);
  }
  const found = await coverage(connection, { paths, gtids: logged });
  const missing = subtract(gtids, found);
  const names = sql === null ? paths.map((path) => basename(path)) : ["extra.sql"];
  await Deno.writeTextFile(`${directory}/README`, readme({ gtids, missing, names }), {
    mode: 0o600,
  });
  // The server's data may be deleted only after this is on disk.
  await syncDirectory(directory, { deep: true });
  await syncDirectory(dirname(directory), { deep: false });
  const whole = sql === null && names.length > 0
    ? " (complete binary logs, because no suitable mysqlbinlog is installed)"
    : "";
  const fileList = names.join(", ") || "no file";
  const number = `${count(found)} of ${plural(count(gtids), "transaction")} in ${fileList}${whole}`;
  const rest = isEmpty(missing) ? "" : "; the others are only in the old data, which is kept";
  return { directory, what: `${number}${rest}`, complete: isEmpty(missing) };
}

/** The binary logs that hold any of the transactions, oldest first. */
async function filesWith(
  connection: Connection,
  { gtids, executed }: { readonly gtids: GtidSet; readonly executed: GtidSet },
): Promise<readonly string[]> {
  const base = await selectValue(connection, "SELECT @@GLOBAL.log_bin_basename AS value");
  const directory = dirname(base);
  const logs = rowsOf(await connection.query("SHOW BINARY LOGS", { deadlineMs: statementMs }));
  const names = logs.map((row) => text(row, "Log_name")).reverse().slice(0, filesMax);
  const paths: string[] = [];
  let left = gtids;
  let after = executed;
  for (const name of names) {
    if (isEmpty(left)) break;
    const before = await previousOf(connection, name);
    const inside = intersect(left, subtract(after, before));
    if (!isEmpty(inside)) paths.push(`${directory}/${name}`);
    left = subtract(left, inside);
    after = before;
  }
  return paths.reverse();
}

/** The transactions that the files contain: all except purged ones and those of older files. */
async function coverage(
  connection: Connection,
  { paths, gtids }: { readonly paths: readonly string[]; readonly gtids: GtidSet },
): Promise<GtidSet> {
  const [oldest] = paths;
  if (oldest === undefined) return parse("");
  const purged = parse(await selectValue(connection, "SELECT @@GLOBAL.gtid_purged AS value"));
  return subtract(gtids, union(purged, await previousOf(connection, basename(oldest))));
}

/** The GTID set of the file's Previous_gtids event. */
async function previousOf(connection: Connection, name: string): Promise<GtidSet> {
  const query = (sql: string) => connection.query(sql, { deadlineMs: statementMs });
  return parse(await readPreviousGtids(query, name) ?? "");
}

/** The path of the SQL file; null if no mysqlbinlog produced one with every transaction. */
async function asSql(
  { tools, directory }: SaveOptions,
  { paths, gtids }: { readonly paths: readonly string[]; readonly gtids: GtidSet },
): Promise<string | null> {
  for (const tool of tools) {
    const version = await run([tool, "--version"], { deadlineMs: versionMs });
    if (!succeeded(version) || /mariadb/i.test(version.stdoutTail)) continue;
    const path = `${directory}/extra.sql`;
    const result = await run(
      [
        tool,
        "--verbose",
        `--include-gtids=${formatLine(gtids)}`,
        `--result-file=${path}`,
        ...paths,
      ],
      { deadlineMs: toolMs },
    );
    if (succeeded(result) && contains(await gtidsIn(path), gtids)) return path;
    await Deno.remove(path).catch(() => {
      // The file was not created.
    });
  }
  return null;
}

/** The GTIDs in mysqlbinlog output. */
async function gtidsIn(path: string): Promise<GtidSet> {
  const next = /^SET @@SESSION\.GTID_NEXT= ?'([^']+:\d+)'/m;
  let found = parse("");
  for await (const line of linesOf(path, next)) found = union(found, parse(next.exec(line)![1]!));
  return found;
}

async function selectValue(connection: Connection, sql: string): Promise<string> {
  const [row = {}] = rowsOf(await connection.query(sql, { deadlineMs: statementMs }));
  return text(row, "value", "");
}

function readme(
  { gtids, missing, names }: {
    readonly gtids: GtidSet;
    readonly missing: GtidSet;
    readonly names: readonly string[];
  },
): string {
  const selection = `--include-gtids=${formatLine(gtids)} ${names.join(" ")}`;
  const [read, apply] = names.includes("extra.sql")
    ? [
      "grep -av '^# at ' extra.sql",
      `sed "/^SET @@SESSION.GTID_NEXT/s/'.*'/'AUTOMATIC'/" extra.sql`,
    ]
    : [`mysqlbinlog --verbose ${selection}`, `mysqlbinlog --skip-gtids ${selection}`];
  return [
    "Transactions that existed only on this node when it was rebuilt:",
    formatLine(gtids),
    "",
    "Review them before applying any: the cluster continued without them. Rows follow ###.",
    `  ${read}`,
    "To apply all of them on the primary as new transactions:",
    `  ${apply} | mysql --binary-mode`,
    ...(isEmpty(missing) ? [] : ["", `Not in these files: ${formatLine(missing)}`]),
    "",
  ].join("\n");
}
