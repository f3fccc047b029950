/**
 * Sizes the replication applier, whose backlog a failover must wait for. The changes are made with
 * SET GLOBAL and are never persisted. A variable that an operator has set is never changed.
 */
import { has } from "../capabilities.ts";
import type { ServerFacts } from "../facts/facts.ts";
import { delaySecondsOf, isApplierHeld, isReceiverHeld } from "../replication/operator_holds.ts";
import type { Version } from "../version.ts";
import { type Statement, statement } from "./plan.ts";
import { threadStatement } from "./statements.ts";

export interface ApplierSettings {
  /** The current values of the variables that `applierQueries` selects. */
  readonly values: Readonly<Record<string, string>>;
  /** Variables that an option file, the command line, SET or the agent's configuration has set. */
  readonly explicit: ReadonlySet<string>;
  /** Restarting the applier could lose the temporary tables of statement-based replication. */
  readonly hasTemporaryTables: boolean;
}

export interface VariableChange {
  readonly name: string;
  readonly from: string;
  readonly to: string;
}

/** `explicit` lists the names that the server knows to be set; it is null before 8.0. */
export function applierQueries(version: Version) {
  const names = Object.keys(wantedValues(version, 0));
  const values = names.map((name) => `SELECT '${name}' AS name, @@GLOBAL.${name} AS value`);
  return {
    values: values.join(" UNION ALL "),
    temporaryTables: "SHOW GLOBAL STATUS LIKE '%open_temp_tables'",
    // SET PERSIST_ONLY does not show in variables_info until the next start.
    explicit: has(version, "the table variables_info")
      ? "SELECT VARIABLE_NAME AS name FROM performance_schema.variables_info " +
        "WHERE VARIABLE_SOURCE <> 'COMPILED' UNION " +
        "SELECT VARIABLE_NAME FROM performance_schema.persisted_variables"
      : null,
  };
}

/**
 * The changes that give the applier this many workers. Empty if the operator has chosen the number
 * of workers, or a mode in which parallel workers would not commit in the primary's order.
 */
export function applierChanges(
  version: Version,
  { values, explicit }: ApplierSettings,
  workers: number,
): readonly VariableChange[] {
  if (!has(version, "parallel apply of large events")) return [];
  const changes = Object.entries(wantedValues(version, workers))
    .map(([name, to]) => ({ name, from: values[name] ?? "", to }))
    .filter(({ from, to }) => from !== to);
  const count = changes.find(({ name }) => isWorkers(name));
  if (count === undefined || Number(count.from) > workers) return [];
  // 5.7 does not record who set a variable. Its default is 0 workers.
  if (!has(version, "the table variables_info") && count.from !== "0") return [];
  const chosen = new Set([...explicit].map(withoutRole));
  return changes.some(({ name }) => chosen.has(withoutRole(name))) ? [] : changes;
}

/** False for a held or delayed replica, whose threads the agent must not restart. */
export function mayResize(facts: ServerFacts): boolean {
  return !isApplierHeld(facts) && !isReceiverHeld(facts) && delaySecondsOf(facts) === 0;
}

/** A running applier is restarted. The receiver keeps running and acknowledging. */
export function resizeApplier(
  facts: ServerFacts,
  changes: readonly VariableChange[],
): readonly Statement[] {
  const settings = changes.map(({ name, to }) => setGlobal(name, to));
  if (facts.replication?.applier !== "running") return settings;
  return [
    threadStatement(facts, "stopApplier"),
    ...settings,
    threadStatement(facts, "startApplier"),
  ];
}

/**
 * Undoes the changes that are still in effect, without restarting the applier. While it runs, MySQL
 * accepts only a new number of workers.
 */
export function restoreApplier(
  facts: ServerFacts,
  { values }: ApplierSettings,
  changes: readonly VariableChange[],
): readonly Statement[] {
  if (changes.some(({ name, to }) => values[name] !== to)) return [];
  const running = facts.replication?.applier === "running";
  return changes.filter(({ name }) => !running || isWorkers(name)).toReversed()
    .map(({ name, from }) => setGlobal(name, from));
}

/** The number of workers comes last, so that an interrupted change never leaves them unordered. */
function wantedValues(version: Version, workers: number): Readonly<Record<string, string>> {
  const role = has(version, "variables with replica and source") ? "replica" : "slave";
  const ordered = has(version, "ordered parallel apply by default");
  return {
    ...ordered ? {} : { slave_parallel_type: "LOGICAL_CLOCK" },
    [`${role}_preserve_commit_order`]: "1",
    [`${role}_parallel_workers`]: String(workers),
  };
}

function setGlobal(name: string, value: string): Statement {
  const literal = /^\d+$/.test(value) ? value : `'${value.replaceAll(/\W/g, "")}'`;
  return statement(`SET GLOBAL ${name} = ${literal}`, `set ${name}`);
}

/** Takes effect at the next start of the applier. */
export function useOneWorker(version: Version): string {
  return `SET GLOBAL ${Object.keys(wantedValues(version, 1)).find(isWorkers)} = 1`;
}

function isWorkers(name: string): boolean {
  return name.endsWith("_parallel_workers");
}

/** Since 8.0.26 each of these variables has two names. */
function withoutRole(name: string): string {
  return name.replace(/^(replica|slave)_/, "");
}
