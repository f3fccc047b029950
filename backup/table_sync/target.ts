/** The replica whose tables are compared with those of its source, and the changes to them. */
import { quoteTable, type TableName } from "../../mysql/facts/engines.ts";
import { quoteIdentifier } from "../../mysql/sql/quote.ts";
import type { TableReader } from "../../mysql/verify/table_reader.ts";
import { createObject, readTriggers } from "../table_import/objects.ts";
import { readBytes, runDdl, runDdlBytes, writeMs } from "../table_import/session.ts";
import { masked, withoutMatches } from "../table_import/sql.ts";

export interface ComparedTarget {
  readonly reader: TableReader;
  /** Whether it has executed `gtids` within `waitMs`. Throws if its applier cannot continue. */
  catchUp(gtids: string, waitMs: number): Promise<boolean>;
}

/** Its session writes no binary log, and has the settings of `preparePrimary`. */
export interface WritableTarget extends ComparedTarget {
  pauseApplier(): Promise<AsyncDisposable>;
  /** Lets `work` change tables. Each call is short. */
  write(work: () => Promise<void>): Promise<void>;
}

/** The bytes of SHOW CREATE TABLE. */
export async function readDefinition(server: TableReader, table: TableName): Promise<string> {
  return (await readBytes(server, `SHOW CREATE TABLE ${quoteTable(table)}`))["Create Table"] ?? "";
}

/** Like `target.write`, but the table has no triggers meanwhile, because a session cannot disable them. */
export async function writerOf(
  target: WritableTarget,
  table: TableName,
): Promise<WritableTarget["write"]> {
  const { reader } = target;
  const triggers = await readTriggers(reader, table, table);
  return (work) =>
    target.write(async () => {
      await using dropped = new AsyncDisposableStack();
      for (const trigger of triggers.toReversed()) {
        await runDdl(reader, `DROP TRIGGER ${quoteTable(trigger)}`);
        dropped.defer(() => createObject(reader, trigger));
      }
      await work();
    });
}

const counter = / AUTO_INCREMENT=\d+/g;

export function withoutCounter(definition: string): string {
  return withoutMatches(definition, counter);
}

/** Also works on a table with damaged files. `definition` is that of the source. */
export async function emptyTable(
  target: WritableTarget,
  table: TableName,
  definition: string,
): Promise<void> {
  const { reader } = target;
  const quoted = quoteTable(table);
  const plain = masked(definition);
  // ARCHIVE deletes no rows, and refuses those below its counter. MERGE would empty other tables.
  if (/^\) ENGINE=(ARCHIVE|MRG_MyISAM)/im.test(plain)) {
    // The triggers can only be read from a table that opens.
    const write = await writerOf(target, table).catch(async () => {
      await target.write(async () => void await reader.query(repairStatement(table), writeMs));
      return await writerOf(target, table);
    });
    return await write(async () => {
      await reader.query(`USE ${quoteIdentifier(table.schema)}`);
      await runDdl(reader, `DROP TABLE IF EXISTS ${quoted}`);
      await runDdlBytes(reader, withoutCounter(definition));
    });
  }
  await target.write(async () => {
    await runDdl(reader, `TRUNCATE TABLE ${quoted}`);
    // The source may have deleted its last rows. Setting the counter later would copy the table.
    const [next] = plain.match(counter) ?? [];
    if (next !== undefined) await reader.query(`ALTER TABLE ${quoted}${next}`, writeMs);
  });
}

/** Of a MyISAM table, this rebuilds only the indexes. */
export function repairStatement(table: TableName): string {
  return `REPAIR NO_WRITE_TO_BINLOG TABLE ${quoteTable(table)} QUICK`;
}
