/**
 * Reports the data that a copy method would lose, with the remedy. A remedy names a method but not
 * the option --method, which `backup now` and `join` do not have.
 */
import {
  describeTable,
  type EngineTable,
  fileEngines,
  isFileTable,
  quoteTable,
  toInnodb,
} from "../../mysql/facts/engines.ts";
import { has } from "../../mysql/capabilities.ts";
import { parseVersion } from "../../mysql/version.ts";
import type { Copied, CopyMethodName } from "./copy_method.ts";
import { entriesMax, type Inventory } from "./inventory.ts";
import { tableFinder } from "./table_files.ts";

export interface CopyKind {
  readonly method: CopyMethodName;
  /** For `cluster follow`, which can only clone. */
  readonly seeds?: boolean | undefined;
  /** The donor's, as its server reports it. */
  readonly version?: string;
  readonly purpose: "rebuild" | "backup";
  /** True for a backup that includes its keyring. */
  readonly storesKeys?: boolean;
  /** True for a rebuild that deletes the old data before the copy. */
  readonly discardsOld?: boolean;
  /** True for a backup that may leave MEMORY tables empty. */
  readonly skipsMemory?: boolean;
}

const shownMax = 8;

/** Empty if this kind of copy transfers all data. */
export function inventoryProblems(inventory: Inventory, kind: CopyKind): readonly string[] {
  // The method's own check names the version, and no change of the data would help.
  if (kind.method === "clone" && !canClone(kind)) return [];
  return [
    grantProblem(inventory),
    engineProblem(inventory, kind),
    discardProblem(inventory, kind),
    encryptionProblem(inventory, kind),
    externalProblem(inventory, kind),
  ].filter((problem) => problem !== null);
}

/** The tables that are empty in a finished copy. */
export function emptyTables(
  { tables }: Inventory,
  { method, hasFileTables }: Pick<CopyKind, "method"> & Pick<Copied, "hasFileTables">,
): readonly EngineTable[] {
  const isComplete = method === "xtrabackup" || hasFileTables === true;
  return tables.filter((table) => !(isComplete && isFileTable(table)));
}

/** Tables that XtraBackup copies without a lock that flushes them, so that any write invalidates their copy. */
export function unlockedTables(
  { tables, hasBackupLocks }: Inventory,
  method: CopyMethodName,
): readonly EngineTable[] {
  const locks = tables.some(({ engine }) => engine.toUpperCase() === "MYISAM");
  if (method !== "xtrabackup" || (locks && !hasBackupLocks)) return [];
  const unlocked = locks ? ["ARCHIVE", "CSV"] : fileEngines;
  return tables.filter(({ engine }) => unlocked.includes(engine.toUpperCase()));
}

/** The error for `Copied.unverified`. A file that belongs to none of `tables` is named itself. */
export function unverifiedError(files: readonly string[], tables: readonly EngineTable[]): Error {
  const tablesOf = tableFinder(tables);
  const names = new Set(files.map((file) => tablesOf(file).map(describeTable).join(", ") || file));
  const [first] = files.flatMap(tablesOf);
  const statement = first === undefined ? "ALTER TABLE ... ENGINE=InnoDB" : toInnodb(first);
  return new Error(
    `The copy is incomplete: the rows of ${abbreviateNames([...names])} are not copied, because ` +
      "they differ from the donor's or could not be compared: repeat the command while no " +
      `statement uses these tables, or convert each on the primary with "${statement}"`,
  );
}

/** Null unless such a table was dropped from the donor between the clone and the search for them. */
export function droppedProblem(
  inventory: Inventory,
  copy: Parameters<typeof emptyTables>[1],
): string | null {
  const names = emptyTables(inventory, copy).filter(isFileTable).map(describeTable);
  return names.length === 0 ? null : `${abbreviateNames(names)} changed during the copy: ` +
    "repeat the command";
}

/** The first names of a list, and how many more there are. */
export function abbreviateNames(names: readonly string[]): string {
  const shown = names.slice(0, shownMax).join(", ");
  const more = names.length - shownMax;
  if (more <= 0) return shown;
  return `${shown} and ${names.length === entriesMax ? "at least " : ""}${more} more`;
}

function canClone({ version = "" }: CopyKind): boolean {
  const read = parseVersion(version);
  return !read.ok || has(read.version, "the plugin clone");
}

function grantProblem({ missingGrant }: Inventory): string | null {
  return missingGrant === null ? null : "the agent's account cannot see all tables, so their " +
    `storage engines cannot be checked: run "${missingGrant}" on the primary`;
}

export function isMemoryTable({ engine }: EngineTable): boolean {
  return engine.toUpperCase() === "MEMORY";
}

function engineProblem(inventory: Inventory, kind: CopyKind): string | null {
  const { method, seeds, skipsMemory } = kind;
  // MySQL does not start on a clone that has a table outside InnoDB with a backtick in its name.
  const tables = inventory.tables.filter((table) =>
    method === "clone" && describeTable(table).includes("`") ||
    !isFileTable(table) && !(skipsMemory && isMemoryTable(table))
  );
  const [first] = tables;
  if (first === undefined) return null;
  const statement = toInnodb(first);
  const how = inventory.waiting
    ? `on the donor, which cannot commit replicated statements yet, with "SET sql_log_bin = 0; ${statement}"`
    : `on the ${seeds ? "source" : "primary"} with "${statement}"`;
  const other = seeds ? ", or load a dump into this cluster first" : "";
  return `the rows of ${abbreviateNames(tables.map(describeTable))} are not copied: ` +
    `convert ${tables.length === 1 ? "the table" : "each table"} ${how}${other}`;
}

function discardProblem(inventory: Inventory, { method, discardsOld }: CopyKind): string | null {
  const tables = unlockedTables(inventory, method);
  const [first] = tables;
  if (!discardsOld || first === undefined) return null;
  const names = abbreviateNames(tables.map(describeTable));
  return `a write to ${names} would fail the copy after the old data is deleted: omit ` +
    `--discard-old, or convert each table on the primary with "${toInnodb(first)}"`;
}

/** A clone re-encrypts with a key of the receiving host, which a backup has to store beside the data. */
function encryptionProblem(
  inventory: Inventory,
  kind: CopyKind,
): string | null {
  const { method, purpose, storesKeys } = kind;
  if (method === "clone" && (purpose === "rebuild" || storesKeys)) return null;
  const { encryptedTables, encryptedTablespaces, encryptedLogs } = inventory;
  const names = [
    ...encryptedTables.map(({ schema, name }) => `${schema}.${name}`),
    // The tablespace of a single table has that table's name.
    ...encryptedTablespaces.filter((name) => encryptedTables.length === 0 || !name.includes("/")),
    // A clone has no binary log.
    ...encryptedLogs.filter((name) => name !== "binlog_encryption" || method === "xtrabackup"),
  ];
  if (names.length === 0) return null;
  const remedy = encryptionRemedy(kind);
  const listed = abbreviateNames(names);
  return `encrypted data (${listed}) would be unreadable without the keyring: ${remedy}`;
}

function encryptionRemedy(kind: CopyKind): string {
  if (!canClone(kind)) return "copy it with a tool that manages keys, or turn the encryption off";
  if (kind.purpose === "rebuild") return "use the clone method";
  return "it is backed up only by clone, with a file keyring, into a [repository] that was created with a key-file; " +
    "otherwise use a backup tool that manages keys, or turn the encryption off";
}

/** A clone writes such files to the donor's own paths, and xtrabackup does not put them back there. */
function externalProblem(
  { externalFiles }: Inventory,
  kind: CopyKind,
): string | null {
  const { method, purpose } = kind;
  if (externalFiles.length === 0 || (method === "clone" && purpose === "rebuild")) return null;
  const move = `ALTER TABLE ${quoteTable({ schema: "db", name: "t" })} TABLESPACE=`;
  const remedy = purpose === "rebuild" && canClone(kind)
    ? "use the clone method"
    : `use another backup tool, or move their tables on the primary with "${move}innodb_system" ` +
      `and "${move}innodb_file_per_table" and drop the empty general tablespaces`;
  const files = abbreviateNames(externalFiles);
  return `tablespaces outside the data directory, such as ${files}, are not copied: ${remedy}`;
}
