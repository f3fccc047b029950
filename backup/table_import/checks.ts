/** The refusals of an import that need no restored data, so that they come before the restore. Pure. */
import type { TableName } from "../../mysql/facts/engines.ts";
import { systemSchemas } from "../../mysql/facts/tables.ts";
import { quoteIdentifier } from "../../mysql/sql/quote.ts";
import { tableLabel } from "../../mysql/verify/table.ts";
import {
  covers,
  isSelected,
  type NameRule,
  nameRule,
  type SchemaObject,
  type TargetNames,
  type Targets,
} from "../restore/table_names.ts";
import { formatTablePattern, type TablePattern, type TableSelection } from "../restore/target.ts";
import { type EarlierNames, keyOf } from "./earlier_names.ts";

export interface ImportRequest {
  readonly patterns: readonly TablePattern[];
  readonly into: string | undefined;
  readonly selection: TableSelection;
  /** The tables whose rows the backup lacks. */
  readonly excluded: readonly (TableName & { readonly engine: string })[];
  /** Of the restored server. */
  readonly rule: NameRule;
}

export function conflict(kind: string, name: TableName): Error {
  const label = tableLabel(name);
  return new Error(
    `The ${kind} ${label} exists on the primary and is never replaced: use another schema with --into`,
  );
}

export function sameTarget(target: TableName): Error {
  return new Error(`Two tables would become ${tableLabel(target)}: use a schema for each`);
}

export function noMatch(pattern: TablePattern): Error {
  return new Error(`${formatTablePattern(pattern)} matches no restored table`);
}

export function allExist(): Error {
  return new Error("All of these tables exist on the primary: use another schema with --into");
}

export function lacksRows(table: TableName): Error {
  const label = tableLabel(table);
  return new Error(
    `The backup lacks the rows of ${label}: restore with another --backup, or name other tables`,
  );
}

export function otherImport(session: string): Error {
  return new Error(`Another copy is running in the primary's session ${session}: wait for it`);
}

/** Refuses names that no imported table can have. */
export function checkNames(
  { patterns, into, rule }: Pick<ImportRequest, "patterns" | "into" | "rule">,
): void {
  const own = [into?.toLowerCase() ?? "", ...patterns.map(({ schema }) => rule(schema))]
    .find((schema) => systemSchemas.includes(schema));
  if (own !== undefined) throw new Error(`${own} is MySQL's own schema, which --copy does not use`);
  for (const name of [into, ...patterns.flatMap(({ schema, name }) => [schema, name])]) {
    if (typeof name !== "string" || /^[^\0\ud800-\udfff]{1,64}(?<! )$/.test(name)) continue;
    throw new Error(
      `MySQL does not accept the name ${JSON.stringify(name)}: ` +
        "use 1 to 64 characters, without a final space or supplementary characters",
    );
  }
}

/** Refuses an import of something that --exclude leaves out. Returns warnings about --only. */
export function checkSelected(
  { patterns, selection: { only, exclude }, rule }: ImportRequest,
): readonly string[] {
  const warnings: string[] = [];
  for (const pattern of patterns) {
    const name = formatTablePattern(pattern);
    if (exclude.some((other) => covers(rule, other, pattern))) {
      throw new Error(`--exclude leaves out ${name}, which --copy needs: remove one of them`);
    }
    const overlaps = (other: TablePattern) =>
      covers(rule, other, pattern) || covers(rule, pattern, other);
    if (only.length > 0 && !only.some(overlaps)) {
      warnings.push(
        `--only leaves out ${name}, so --copy will fail unless a selected table references it`,
      );
    }
  }
  return warnings;
}

/** The names that `checkTargets` needs to have looked up on the primary. */
export function targetNames(request: ImportRequest): TargetNames {
  const { patterns, into, rule } = request;
  return {
    schemas: [...new Set(patterns.map(({ schema }) => into ?? rule(schema)))],
    tables: [...namedTables(request), ...emptyTables(request)].map((table) =>
      targetOf(request, table)
    ),
  };
}

export function checkTargets(request: ImportRequest, targets: Targets): void {
  const { existing, readOnlySchemas: [readOnly], copySession } = targets;
  const onPrimary = nameRule(targets.nameMode);
  if (copySession !== null) throw otherImport(copySession);
  if (readOnly !== undefined) {
    const schema = quoteIdentifier(readOnly);
    throw new Error(
      `The schema ${schema} is READ ONLY on the primary: use another schema with --into`,
    );
  }
  const occupant = (table: TableName) =>
    existing.find((other) => covers(onPrimary, other, targetOf(request, table)));
  const named = namedTables(request);
  for (const table of named) {
    const found = occupant(table);
    if (found !== undefined) throw conflict("table", found);
    const target = targetOf(request, table);
    const collides = (other: TableName) =>
      !covers(request.rule, other, table) && covers(onPrimary, targetOf(request, other), target);
    if (named.some(collides)) throw sameTarget(target);
  }
  // The import of a schema skips the tables that exist.
  const empty = emptyTables(request).find((table) => occupant(table) === undefined);
  if (empty !== undefined) throw lacksRows(empty);
}

export interface KnownNames extends EarlierNames {
  /** On the primary, in the schemas of the request. */
  readonly current: readonly SchemaObject[];
}

/** Refuses what the import is certain to refuse. Returns the tables that it is certain to skip. */
export function checkRestoredNames(
  request: ImportRequest,
  names: KnownNames,
): readonly TableName[] {
  const { patterns, selection, rule } = request;
  const targetKey = (object: SchemaObject) =>
    keyOf(rule, { ...object, ...targetOf(request, object) });
  const taken = new Set(names.current.map((object) => keyOf(rule, object)));
  const isTaken = (object: SchemaObject) => taken.has(targetKey(object));
  const isRequested = (object: SchemaObject) => patterns.some((one) => covers(rule, one, object));
  const possible = names.possible.filter(isRequested).filter((object) =>
    object.kind !== "TABLE" || !selection.exclude.some((one) => covers(rule, one, object))
  );
  const known = patterns.filter(({ schema }) => !names.dropped.includes(rule(schema)));
  const empty = known.find((pattern) => !possible.some((one) => covers(rule, pattern, one)));
  if (empty !== undefined) throw noMatch(empty);
  if (known.length === patterns.length && possible.every(isTaken)) throw allExist();
  const tables = names.certain.filter((object) =>
    object.kind === "TABLE" && isRequested(object) && isSelected(rule, selection, object)
  );
  const imported = Map.groupBy(tables.filter((table) => !isTaken(table)), targetKey);
  const [twice] = imported.values().find((group) => group.length > 1) ?? [];
  if (twice !== undefined) throw sameTarget(targetOf(request, twice));
  return tables.filter(isTaken).map((table) => targetOf(request, table));
}

function namedTables({ patterns }: ImportRequest): readonly TableName[] {
  return patterns.flatMap(({ schema, name }) => name === null ? [] : [{ schema, name }]);
}

/** No backup has the rows of a MEMORY table, so its definition is imported with a warning. */
function emptyTables({ patterns, selection, excluded, rule }: ImportRequest): readonly TableName[] {
  return excluded.filter((table) =>
    table.engine !== "MEMORY" && isSelected(rule, selection, table) &&
    patterns.some((pattern) => covers(rule, pattern, table))
  );
}

function targetOf({ into, rule }: ImportRequest, { schema, name }: TableName): TableName {
  return { schema: into ?? rule(schema), name: rule(name) };
}
