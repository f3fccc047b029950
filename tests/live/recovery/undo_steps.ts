/** Shared by the tests of `xenon undo` that run without agents. */
import assert from "node:assert/strict";
import type { UndoOptions } from "../../../backup/undo/preparation.ts";
import { type Selection, type TimeRange, unfiltered } from "../../../backup/undo/selection.ts";
import { Undo } from "../../../backup/undo/undo.ts";
import type { UndoResult } from "../../../cmd/undo/messages.ts";
import { type ClusterNode, outputOf } from "../../../sandbox/cluster_node.ts";
import { formatLine, parse, subtract } from "../../../mysql/gtid.ts";
import { quoteIdentifier } from "../../../mysql/sql/quote.ts";
import { type ArchivedServer, labRestoreHost } from "../../lab/archived_server.ts";
import { findMysqld } from "../../lab/checkout.ts";
import { connectAsXenon } from "../support/lab.ts";
import { type Series, testWithSeries } from "../support/series.ts";
import { RecoveryLab } from "./recovery_lab.ts";
import { patienceMs } from "./repository_steps.ts";

export interface UndoSteps extends Partial<UndoOptions> {
  readonly filters?: Partial<Selection>;
  readonly dryRun?: boolean;
  /** Runs between the plan and its execution. */
  readonly confirm?: () => Promise<unknown>;
  /** Runs before each batch. */
  readonly pace?: (batch: number) => Promise<unknown>;
}

export interface Conflict {
  readonly schema: string;
  readonly table: string;
  readonly change: string;
  readonly reason: string;
  readonly before: Readonly<Record<string, string | null>> | null;
  readonly after: Readonly<Record<string, string | null>> | null;
}

export async function optionsFor(
  lab: RecoveryLab,
  server: ArchivedServer,
  range: string | TimeRange,
  steps: UndoSteps = {},
): Promise<UndoOptions> {
  return {
    selection: {
      ...unfiltered,
      range: typeof range === "string" ? parse(range) : range,
      ...steps.filters,
    },
    repository: null,
    connect: () => connectAsXenon(server.sandbox),
    host: await labRestoreHost(lab.mysqld),
    directory: `${lab.directory}/undo`,
    signal: new AbortController().signal,
    progress() {},
    checkPrimaryDisk: () => Promise.resolve(),
    ...steps,
  };
}

export async function undo(
  lab: RecoveryLab,
  server: ArchivedServer,
  range: string | TimeRange,
  steps: UndoSteps = {},
) {
  await using prepared = await Undo.prepare(await optionsFor(lab, server, range, steps));
  const planned = prepared.counts();
  const samples = await prepared.samples();
  await steps.confirm?.();
  let batch = 0;
  if (!steps.dryRun) await prepared.apply(async () => void await steps.pace?.(batch++));
  const path = `${lab.directory}/${crypto.randomUUID()}.jsonl`;
  await prepared.saveConflicts(path);
  assert.equal((await Deno.stat(path)).mode! & 0o777, 0o600);
  const lines = (await Deno.readTextFile(path)).split("\n").slice(0, -1);
  const conflicts = lines.map((line): Conflict => JSON.parse(line));
  const warnings = prepared.warnings();
  return { ...prepared.extent, planned, samples, tables: prepared.counts(), conflicts, warnings };
}

/** Returns the GTIDs of these statements. Nothing else may write meanwhile. */
export async function gtidsOf(
  server: Pick<ArchivedServer, "sql" | "executed">,
  ...statements: readonly string[]
): Promise<string> {
  const before = parse(await server.executed());
  await server.sql(...statements);
  return formatLine(subtract(parse(await server.executed()), before));
}

export function commit(server: ArchivedServer, ...statements: readonly string[]): Promise<string> {
  return gtidsOf(server, "BEGIN", ...statements, "COMMIT");
}

/** Returns the times around `work`. The servers have this host's clock. */
export async function timesOf(work: () => Promise<unknown>): Promise<TimeRange> {
  const nextMillisecond = () => {
    const next = Date.now() + 1;
    while (Date.now() < next);
    return next;
  };
  const from = nextMillisecond();
  await work();
  return { from, to: nextMillisecond() };
}

/** For a command that needs a terminal or a signal. */
export function commandOn(node: ClusterNode, args: readonly string[]): readonly string[] {
  return [...node.setup.program, "--config", node.configPath, ...args];
}

/** The words of the first `xenon undo` command in a text, whose arguments need no quotes. */
export function commandIn(printed: string): readonly string[] {
  return /xenon (undo .*)/.exec(printed)![1]!.split(" ");
}

export async function firstCommand(node: ClusterNode, table: string): Promise<readonly string[]> {
  return commandIn(await node.xenonOk("backup", "find", "--table", table));
}

/** Runs the command, whose exit code must agree with `complete`, and returns its JSON and the reasons of its warnings. */
export async function undoOn(node: ClusterNode, words: readonly string[]) {
  const run = await node.xenon([...words, "--yes", "-o", "json"], { deadlineMs: patienceMs });
  const result: UndoResult & { readonly complete: boolean } = JSON.parse(
    run.stdoutTail || outputOf(run),
  );
  assert.deepEqual(run.ended, { how: "exit", code: result.complete ? 0 : 3 }, run.stderrTail);
  return { ...result, reasons: result.warnings.map(({ reason }) => reason) };
}

export interface Scene {
  readonly t: Deno.TestContext;
  readonly lab: RecoveryLab;
  readonly server: ArchivedServer;
}

/** Runs a test on a new server of the default series, and of each of `older`. */
export async function testUndo(
  name: string,
  older: readonly Series[],
  test: (scene: Scene) => Promise<void>,
): Promise<void> {
  const run = async (t: Deno.TestContext, mysqld: string) => {
    await using lab = new RecoveryLab(mysqld);
    await test({ t, lab, server: await lab.server() });
  };
  Deno.test(`${name}, on the default MySQL`, async (t) => await run(t, await findMysqld()));
  for (const one of older) {
    await testWithSeries(
      `${name}, on MySQL ${one}`,
      { series: [one] },
      (t, [path]) => run(t, path!),
    );
  }
}

/** The rows of all tables, by their bytes. */
export async function contentOf(server: Pick<ArchivedServer, "sql">, schema: string) {
  const columns = await server.sql(
    "SELECT TABLE_NAME AS owner, COLUMN_NAME AS name, DATA_TYPE AS type FROM information_schema.COLUMNS " +
      `WHERE TABLE_SCHEMA = '${schema}' ORDER BY 1, 2`,
  );
  return await Array.fromAsync(Map.groupBy(columns, ({ owner }) => owner), async ([owner, own]) => {
    const values = own.map(({ name, type }) => {
      const column = quoteIdentifier(String(name));
      if (type === "json") return `${column}, JSON_TYPE(${column}), JSON_STORAGE_SIZE(${column})`;
      return type === "float" ? `CONCAT(${column} * 1e0)` : `HEX(CAST(${column} AS BINARY))`;
    });
    const select = `SELECT ${values} FROM ${schema}.${quoteIdentifier(String(owner))}`;
    const rows = await server.sql("SET time_zone = '+00:00'", select);
    return rows.map((row) => JSON.stringify(Object.values(row))).sort();
  });
}

/** Opens connections that wait for `hook` before each statement with this beginning. */
export function pausingAt(server: ArchivedServer, start: string, hook: () => Promise<unknown>) {
  return async () => {
    const connection = await connectAsXenon(server.sandbox);
    const query = connection.query.bind(connection);
    connection.query = async (sql, options) => {
      if (sql.startsWith(start)) await hook();
      return await query(sql, options);
    };
    return connection;
  };
}
