/** The checks that precede the first change of an undo. */
import { has } from "../../mysql/capabilities.ts";
import { text } from "../../mysql/sql/rows.ts";
import { tableLabel } from "../../mysql/verify/table.ts";
import type { TableReader } from "../../mysql/verify/table_reader.ts";
import { nameRule, readNameMode } from "../restore/table_names.ts";
import { type Refuse, UndoRefusal } from "./refusal.ts";
import { alterationRefusal, hiddenCascades } from "./rules.ts";
import type { Selection } from "./selection.ts";
import type { TableLog } from "./table_log.ts";
import { readTriggers, withDescendants } from "./tables.ts";

/** The session of an interrupted run keeps the lock until its last batch is committed or rolled back. */
export async function lockPrimary(primary: TableReader): Promise<void> {
  const [row = {}] = await primary.query(
    "SELECT GET_LOCK('xenon_undo', 5) AS granted, IS_USED_LOCK('xenon_undo') AS id, " +
      "@@GLOBAL.read_only AS closed",
  );
  if (text(row, "closed") !== "0") throw new UndoRefusal("readOnly", "the primary is read-only");
  if (text(row, "granted") === "1") return;
  throw new UndoRefusal("running", `another undo is running in the primary's session ${row.id}`);
}

export function checkVersion({ version }: TableReader): void {
  if (has(version, "expressions in the data dictionary")) return;
  throw new UndoRefusal(
    "version",
    `an undo needs MySQL 8.0.16, and the primary has ${version.text}`,
  );
}

/** Spells the tables as the binary log does. A misspelled one would silently select nothing. */
export async function withStoredNames(
  primary: TableReader,
  selection: Selection,
): Promise<Selection> {
  const rule = nameRule(await readNameMode((sql) => primary.query(sql)));
  const tables = selection.tables.map(({ schema, name }) => ({
    schema: rule(schema),
    name: rule(name),
  }));
  for (const table of tables) {
    if (await primary.describe(table) !== null) continue;
    throw new UndoRefusal("name", `the primary has no table ${tableLabel(table)}`);
  }
  const shapes = selection.shapes?.map((one) => ({
    ...one,
    schema: rule(one.schema),
    name: rule(one.name),
  }));
  return { ...selection, tables, ...shapes && { shapes } };
}

/** Refuses a table whose changes the binary log does not describe in full. */
export async function checkLogged(
  primary: TableReader,
  log: TableLog,
  selected: ReadonlySet<TableLog>,
  refuse: Refuse,
): Promise<void> {
  refuse(alterationRefusal(log));
  const cascading = hiddenCascades(log);
  if (cascading.length === 0) return;
  const children = await withDescendants(primary, cascading);
  const triggers: string[] = [];
  for (const child of children) {
    for (const { name, event } of await readTriggers(primary, child)) {
      if (event === "INSERT") triggers.push(`${name} on ${tableLabel(child)}`);
    }
  }
  const message = `a foreign key cascades from ${tableLabel(log.table)} to ` +
    `${cascading.map(tableLabel).join(", ")}, and the binary log lacks the rows that it changed` +
    (triggers.length > 0 ? `. Inserting them again fires triggers: ${triggers.join(", ")}` : "");
  const refusal = new UndoRefusal("cascade", message, children);
  refusal.hasOnlyDeletes = selected.values().every(({ verbs }) =>
    verbs.size === 1 && verbs.has("DELETE")
  );
  refuse(refusal);
}
