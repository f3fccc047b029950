/** Derives the names that a restore will have from those of the primary, and the DDL after its target. Pure. */
import { lowerCase } from "../../mysql/sql/names.ts";
import { parseStatement, type Reading, type Statement } from "../archive/statement_text.ts";
import type { NameRule, SchemaObject } from "../restore/table_names.ts";

export interface EarlierNames {
  /** Those that existed at the target. */
  readonly certain: readonly SchemaObject[];
  /** Also those that may have. */
  readonly possible: readonly SchemaObject[];
  /** The schemas that were dropped since, and so may have had any name. */
  readonly dropped: readonly string[];
}

interface Mention {
  /** Null for a dropped schema. */
  readonly object: SchemaObject | null;
  readonly schema: string;
  /** Whether the name existed just before the statement; null if the statement does not tell. */
  readonly existed: boolean | null;
}

/** Equal for two objects that cannot both exist. */
export function keyOf(rule: NameRule, { kind, schema, name }: SchemaObject): string {
  const isTable = kind === "TABLE" || kind === "VIEW";
  return JSON.stringify([rule(schema), ...isTable ? [rule(name)] : [kind, lowerCase(name)]]);
}

/** Whether the statement may create, drop or rename something in one of these schemas. */
export function changesNames(statement: Statement, schemas: readonly string[]): boolean {
  const names = schemas.map(lowerCase);
  return statement.isUndecodable === true ||
    mentionsOf(statement).some(({ schema }) => names.includes(lowerCase(schema)));
}

/**
 * `later` is in the order of the binary log, in which the first statement about a name tells whether it
 * existed. `elsewhere` are the names on the replicas, which an unlogged statement has not reached.
 */
export function earlierNames(
  rule: NameRule,
  { current, elsewhere, later }: {
    readonly current: readonly SchemaObject[];
    readonly elsewhere: readonly SchemaObject[];
    readonly later: readonly Statement[];
  },
): EarlierNames {
  const found = new Map<string, readonly [SchemaObject, boolean | null]>();
  const dropped = new Set<string>();
  const add = (object: SchemaObject, existed: boolean | null) => {
    const key = keyOf(rule, object);
    if (!found.has(key)) {
      found.set(key, [object, dropped.has(rule(object.schema)) ? null : existed]);
    }
  };
  for (const { object, schema, existed } of later.flatMap(mentionsOf)) {
    if (object === null) dropped.add(rule(schema));
    else add(object, existed);
  }
  for (const object of current) add(object, true);
  for (const object of elsewhere) add(object, null);
  const where = (keeps: (existed: boolean | null) => boolean) =>
    [...found.values()].filter(([, existed]) => keeps(existed)).map(([object]) => object);
  return {
    certain: where((existed) => existed === true),
    possible: where((existed) => existed !== false),
    dropped: [...dropped],
  };
}

const kinds = "TABLE|VIEW|FUNCTION|PROCEDURE|EVENT";
const dropsSchema = /^DROP (?:DATABASE|SCHEMA) (?:IF EXISTS )?/;
const drops = new RegExp(`^DROP (${kinds})S? (IF EXISTS )?`);
const creates = new RegExp(
  "^CREATE (OR REPLACE )?(?:ALGORITHM = \\S+ )?(?:DEFINER = \\S+ (?:@ \\S+ |\\( \\) )?)?" +
    `(?:SQL SECURITY \\S+ )?(${kinds}) (IF NOT EXISTS )?`,
);
const alters = /^ALTER (?:DEFINER = \S+ (?:@ \S+ |\( \) )?)?(TABLE|EVENT) /;
const newName = /^.*? RENAME (?!COLUMN |INDEX |KEY )(?:TO |AS |= )?/;

/** If the sql_mode decides how the statement is read, no reading is certain. */
function mentionsOf({ text, table, database }: Statement): readonly Mention[] {
  if (table !== null || !/\b(create|drop|rename)\b/i.test(text)) return [];
  const [first = [], ...others] = parseStatement(text).map((one) => mentionsIn(one, database));
  if (others.every((other) => JSON.stringify(other) === JSON.stringify(first))) return first;
  return [first, ...others].flat().map((mention) => ({ ...mention, existed: null }));
}

function mentionsIn({ shape, terms }: Reading, database: string): readonly Mention[] {
  const words = shape.split(" ");
  const after = ([matched]: RegExpExecArray) => matched.split(" ").length - 1;
  const mention = (kind: string, at: number, existed: boolean | null): Mention => {
    const [name = "", schema = database] = terms[at]?.toReversed() ?? [];
    return { object: { kind, schema, name }, schema, existed };
  };
  /** The positions of the entries of a list. */
  const list = (
    start: number,
  ) => [start, ...words.flatMap((word, at) => word === "," ? at + 1 : [])];
  let match = dropsSchema.exec(shape);
  if (match) return [{ object: null, schema: terms[after(match)]?.[0] ?? "", existed: null }];
  if ((match = drops.exec(shape))) {
    const [, kind = "", ifExists] = match;
    return list(after(match)).map((at) => mention(kind, at, ifExists ? null : true));
  }
  if ((match = creates.exec(shape))) {
    const [, replaces, kind = "", ifMissing] = match;
    return [mention(kind, after(match), replaces || ifMissing ? null : false)];
  }
  if ((match = /^RENAME TABLES? /.exec(shape))) {
    return list(after(match))
      .flatMap((at) => [mention("TABLE", at, true), mention("TABLE", at + 2, false)]);
  }
  const renamed = newName.exec(shape);
  if (!(match = alters.exec(shape)) || renamed === null) return [];
  return [mention(match[1]!, after(match), true), mention(match[1]!, after(renamed), false)];
}
