/** Turns the images of a transaction into ordered changes, whose values are ready on the primary. */
import { setSession } from "../../mysql/client/session_settings.ts";
import { quoteIdentifier } from "../../mysql/sql/quote.ts";
import type { TableReader } from "../../mysql/verify/table_reader.ts";
import { computingSettings, preparePrimary, withSettings } from "../table_import/session.ts";
import { type ChangedTable, findChanges } from "./changes.ts";
import { checkLaterStatements, checkLogged, checkVersion, checkWrites } from "./checks.ts";
import { findDependencies, KeyMatcher, markDisplaced } from "./dependencies.ts";
import type { History } from "./history.ts";
import type { LoggedTable } from "./images.ts";
import type { Dependencies, Order } from "./order.ts";
import { type Servers, type StagedTable, stageTable, type StagingOptions } from "./staging.ts";
import { States } from "./states.ts";
import { readFingerprint, readTable, type Table } from "./tables.ts";

export interface Plan extends Servers {
  readonly gtid: string;
  readonly history: History;
  /** The statement that has set the time zone and SQL mode of the session on the primary. */
  readonly settings: string;
  readonly tables: readonly StagedTable[];
  /** By table. */
  readonly fingerprints: readonly string[];
  readonly dependencies: Dependencies;
  readonly order: Order;
  readonly states: States;
  /** By change: 1 if it updates a row under the same key and needs no other change. The preview sets it. */
  readonly plainUpdates: Uint8Array;
}

interface PlanOptions extends Pick<Plan, "gtid" | "history" | "primary">, StagingOptions {
  readonly logged: readonly LoggedTable[];
  /** Returns a session on a server that has the images of these tables. */
  readonly decode: (tables: readonly Table[]) => Promise<TableReader>;
}

const undoSettings = setSession([
  // It takes no gap locks, and each statement sees the newest rows.
  { name: "transaction_isolation", value: "'READ-COMMITTED'" },
  { name: "innodb_lock_wait_timeout", value: "1" },
  { name: "foreign_key_checks", value: "OFF" },
  { name: "binlog_format", value: "'ROW'" },
  { name: "binlog_rows_query_log_events", value: "OFF" },
  // Only temporary tables are created.
  { name: "innodb_strict_mode", value: "OFF" },
  // Rows are looked up one by one, instead of scanning a table.
  {
    name: "optimizer_switch",
    value: "'use_invisible_indexes=on,block_nested_loop=off,materialization=off'",
  },
]);

export async function createPlan(options: PlanOptions): Promise<Plan> {
  const { gtid, history, primary, logged, decode, progress } = options;
  checkVersion(primary);
  await preparePrimary(primary);
  await primary.query(undoSettings);
  const { forTable } = await computingSettings(primary);
  // DDL before the fingerprints is in the binary log, and DDL after them changes them.
  const fingerprints = await withSettings(
    primary,
    forTable,
    () => Array.fromAsync(logged, (table) => readFingerprint(primary, table)),
  );
  const defined = await Array.fromAsync(logged, (table) => readTable(primary, table));
  progress("Reading the later transactions");
  const restored = await checkLaterStatements(history, gtid, defined);
  for (const table of defined) await checkLogged(primary, table);

  const decoder = await decode(defined);
  progress("Ordering the rows");
  const changed: ChangedTable[] = [];
  let count = 0;
  for (const table of defined) {
    changed.push(await findChanges(decoder, table, count));
    count += changed.at(-1)!.oldImages.length;
  }
  const states = new States(count);
  for (const { first, last } of restored) {
    for (let change = first; change <= Math.min(last, count - 1); change++) {
      states.set(change, "alreadyRestored");
    }
  }
  const matcher = new KeyMatcher(decoder);
  for (const table of restored.length > 0 ? changed : []) {
    await markDisplaced(matcher, table, states);
  }
  const dependencies = await findDependencies(matcher, changed, count);
  const order = dependencies.order();
  checkWrites(changed, order, states);

  const servers = { decoder, primary };
  const tables = await Array.fromAsync(changed, (table) => stageTable(servers, table, options));
  // Generated columns are computed as for the server's clients.
  await primary.query(forTable);
  // DELETE resolves an alias only with a default database.
  await primary.query(`USE ${quoteIdentifier(logged[0]!.schema)}`);
  return {
    ...servers,
    gtid,
    history,
    settings: forTable,
    tables,
    fingerprints,
    dependencies,
    order,
    states,
    plainUpdates: new Uint8Array(count),
  };
}
