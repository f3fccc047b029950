/** Shared by the tests of `xenon undo` that run without agents. */
import assert from "node:assert/strict";
import { Undo, type UndoOptions } from "../../../backup/undo/undo.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { formatLine, parse, subtract } from "../../../mysql/gtid.ts";
import { type ArchivedServer, labRestoreHost } from "../../lab/archived_server.ts";
import { findMysqld } from "../../lab/checkout.ts";
import { connectAsXenon } from "../support/lab.ts";
import { type Series, testWithSeries } from "../support/series.ts";
import { RecoveryLab } from "./recovery_lab.ts";

export interface UndoSteps extends Partial<UndoOptions> {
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

export async function undo(
  lab: RecoveryLab,
  server: ArchivedServer,
  gtid: string,
  steps: UndoSteps = {},
) {
  await using prepared = await Undo.prepare({
    gtid,
    repository: null,
    connect: () => connectAsXenon(server.sandbox),
    host: await labRestoreHost(lab.mysqld),
    directory: `${lab.directory}/undo`,
    signal: new AbortController().signal,
    progress() {},
    checkPrimaryDisk: () => Promise.resolve(),
    ...steps,
  });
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
  return { planned, samples, tables: prepared.counts(), conflicts };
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

/** For a command that needs a terminal or a signal. */
export function commandOn(node: ClusterNode, args: readonly string[]): readonly string[] {
  return [...node.setup.program, "--config", node.configPath, ...args];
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
