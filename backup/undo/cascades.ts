/** Follows foreign keys from the changes that an undo keeps to unlogged ones that it should reverse. Pure. */
import { quoteTable } from "../../mysql/facts/engines.ts";
import type { TableName } from "../../mysql/verify/table.ts";
import {
  type Filters,
  listsColumn,
  selectsColumn,
  selectsTable,
  selectsVerb,
} from "./selection.ts";
import type { TableLog } from "./table_log.ts";
import type { Definition } from "./tables.ts";

/** Null if the table does not exist. */
export type Define = (table: TableName) => Promise<Definition | null>;

/** The other tables whose changes can cascade into these, directly or indirectly. */
export async function cascadingAncestors(
  tables: readonly TableName[],
  define: Define,
): Promise<readonly Definition[]> {
  const names = new Map(tables.map((table) => [quoteTable(table), table]));
  const ancestors: Definition[] = [];
  for (const name of names.values()) {
    const table = await define(name);
    if (table === null) continue;
    if (!tables.includes(name)) ancestors.push(table);
    for (const { other, actions } of table.parents) {
      const key = quoteTable(other);
      if (/CASCADE|SET/.test(actions) && !names.has(key)) names.set(key, other);
    }
  }
  return ancestors;
}

/** The tables in which the kept changes of `log` may have caused changes that pass the filters. */
export async function selectedCascades(
  log: TableLog,
  filters: Filters,
  define: Define,
): Promise<readonly TableName[]> {
  const found = new Map<string, TableName>();
  const start = { table: log.table, deletes: log.kept.deletes, updated: [...log.kept.updated] };
  const effects = new Map([["", start]]);
  for (const parent of effects.values()) {
    for (const { actions, columns, other, otherColumns } of parent.table.children) {
      const deletes = parent.deletes && actions.includes("ON DELETE CASCADE");
      const updates = parent.deletes && actions.includes("ON DELETE SET") ||
        /ON UPDATE (CASCADE|SET)/.test(actions) &&
          columns.some((one) => parent.updated.includes(one));
      const table = deletes || updates ? await define(other) : null;
      if (table === null) continue;
      const updated = table.columns.filter(({ name }) =>
        updates && listsColumn(otherColumns, name)
      );
      effects.set(JSON.stringify([other, otherColumns, deletes, updates]), {
        table,
        deletes,
        updated,
      });
      const isSelected = deletes && selectsVerb(filters, "DELETE") ||
        selectsVerb(filters, "UPDATE") &&
          updated.some(({ label }) => selectsColumn(filters, label));
      if (isSelected && selectsTable(filters, other)) found.set(quoteTable(other), other);
    }
  }
  return [...found.values()];
}
