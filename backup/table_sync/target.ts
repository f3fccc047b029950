/** The replica whose tables are compared with those of its source, and the changes to them. */
import { type EngineTable, quoteTable, type TableName } from "../../mysql/facts/engines.ts";
import { quoteIdentifier } from "../../mysql/sql/quote.ts";
import type { TableReader } from "../../mysql/verify/table_reader.ts";
import { createObject, readTriggers, type StoredObject } from "../table_import/objects.ts";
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

/** What is needed to empty a table, as the source has it. */
export interface Creation {
  readonly definition: string;
  /** Null unless the table must be dropped and created. */
  readonly triggers: readonly StoredObject[] | null;
}

/** ARCHIVE deletes no rows, and MERGE would empty other tables. A clone has no files for either. */
export function needsCreation({ engine }: Pick<EngineTable, "engine">): boolean {
  return /^(ARCHIVE|MRG_MyISAM)$/i.test(engine);
}

export async function readCreation(source: TableReader, table: EngineTable): Promise<Creation> {
  const triggers = needsCreation(table) ? await readTriggers(source, table, table) : null;
  return { definition: await readDefinition(source, table), triggers };
}

/** Also works on a table with damaged or missing files. */
export function emptyTable(
  target: WritableTarget,
  table: TableName,
  { definition, triggers }: Creation,
): Promise<void> {
  const { reader } = target;
  const quoted = quoteTable(table);
  return target.write(async () => {
    if (triggers !== null) {
      await reader.query(`USE ${quoteIdentifier(table.schema)}`);
      await runDdl(reader, `DROP TABLE IF EXISTS ${quoted}`);
      // ARCHIVE refuses rows below its counter.
      await runDdlBytes(reader, withoutCounter(definition));
      for (const trigger of triggers) await createObject(reader, trigger);
      return;
    }
    await runDdl(reader, `TRUNCATE TABLE ${quoted}`);
    // The source may have deleted its last rows. Setting the counter later would copy the table.
    const [next] = masked(definition).match(counter) ?? [];
    if (next !== undefined) await reader.query(`ALTER TABLE ${quoted}${next}`, writeMs);
  });
}
