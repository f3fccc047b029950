/** Turns a selection into ordered changes, and makes their values ready on the primary. */
import { setSession } from "../../mysql/client/session_settings.ts";
import { quoteIdentifier } from "../../mysql/sql/quote.ts";
import type { TableReader } from "../../mysql/verify/table_reader.ts";
import { computingSettings, preparePrimary } from "../table_import/session.ts";
import { type ChangedTable, changesOf, takeLoggedState } from "./changes.ts";
import { findDependencies } from "./dependencies.ts";
import { NumberList } from "./number_list.ts";
import type { NumberPages } from "./number_pages.ts";
import type { Dependencies, Order } from "./order.ts";
import type { Refuse } from "./refusal.ts";
import { writeRefusals } from "./rules.ts";
import { type StagedTable, stageTable, type StagingOptions } from "./staging.ts";
import { States } from "./states.ts";

/** What the binary log shows. */
export interface Changes {
  readonly decoder: TableReader;
  readonly pages: NumberPages;
  readonly tables: readonly ChangedTable[];
  readonly dependencies: Dependencies;
  readonly order: Order;
  readonly states: States;
}

export interface Plan extends Changes {
  readonly primary: TableReader;
  /** The GTID set for the markers. */
  readonly gtid: string;
  /** Reads the primary's new transactions, and returns their size. Above `bytesMax`, it throws instead. */
  readonly readLaterWork: (bytesMax?: number) => Promise<number>;
  /** The statement that has set the time zone and SQL mode of the session on the primary. */
  readonly settings: string;
  readonly tables: readonly StagedTable[];
  /** By change: 1 if it updates a row under the same key and needs no other change. The preview sets it. */
  readonly plainUpdates: NumberList;
  /** The changes that the open transaction has written. */
  readonly uncommitted: NumberList;
  /** The GTID of each batch that has been committed. */
  readonly committed: string[];
}

const undoSettings = setSession([
  // It takes no gap locks, and each statement sees the newest rows.
  { name: "transaction_isolation", value: "'READ-COMMITTED'" },
  { name: "innodb_lock_wait_timeout", value: "1" },
  { name: "foreign_key_checks", value: "OFF" },
  { name: "binlog_format", value: "'ROW'" },
  { name: "binlog_row_image", value: "'FULL'" },
  { name: "binlog_rows_query_log_events", value: "OFF" },
  { name: "session_track_gtids", value: "OWN_GTID" },
  // Only temporary tables are created.
  { name: "innodb_strict_mode", value: "OFF" },
  // Rows are looked up one by one, instead of scanning a table.
  {
    name: "optimizer_switch",
    value: "'use_invisible_indexes=on,block_nested_loop=off,materialization=off'",
  },
]);

/** Returns the `settings` of a plan. */
export async function prepareSession(primary: TableReader): Promise<string> {
  await preparePrimary(primary);
  await primary.query(undoSettings);
  return (await computingSettings(primary)).forTable;
}

export async function orderChanges(
  decoder: TableReader,
  tables: readonly ChangedTable[],
  pages: NumberPages,
  refuse: Refuse,
): Promise<Changes> {
  const states = new States(pages, tables);
  for (const table of tables) {
    for (const change of changesOf(table)) takeLoggedState(table, states, change);
  }
  const dependencies = await findDependencies(decoder, tables, pages, refuse);
  const order = dependencies.order();
  for (const refusal of writeRefusals(tables, order, states)) refuse(refusal);
  return { decoder, pages, tables, dependencies, order, states };
}

export async function createPlan(
  parts: Changes & Omit<Plan, "tables" | "plainUpdates" | "uncommitted" | "committed">,
  options: StagingOptions,
): Promise<Plan> {
  const { primary, settings, pages } = parts;
  const tables = await Array.fromAsync(parts.tables, (table) => stageTable(parts, table, options));
  // Generated columns are computed as for the server's clients.
  await primary.query(settings);
  // DELETE resolves an alias only with a default database.
  await primary.query(`USE ${quoteIdentifier(tables[0]!.schema)}`);
  return {
    ...parts,
    tables,
    plainUpdates: new NumberList(pages),
    uncommitted: new NumberList(pages),
    committed: [],
  };
}
