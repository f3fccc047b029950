/**
 * The types of functional indexes. MySQL keeps each expression in a hidden column, whose type and
 * collation depend on the session that created the index. SHOW CREATE TABLE prints neither, and a
 * query uses the index only if its expression has that collation.
 */
import { createHash } from "node:crypto";
import { quoteTable, type TableName } from "../../mysql/facts/engines.ts";
import { type Row, text } from "../../mysql/sql/rows.ts";
import type { TableReader } from "../../mysql/verify/table_reader.ts";
import { masked, nameOf, splitAtList, withoutMatches } from "./sql.ts";

interface HiddenColumn {
  readonly type: string;
  /** Empty unless the column holds a string. */
  readonly collation: string;
}

/** A secondary index, other than a spatial or full-text one. */
export interface DefinedIndex {
  readonly name: string;
  /** The bytes of its line in CREATE TABLE. */
  readonly clause: string;
  /** The same, with the expressions as the server has resolved them. */
  readonly resolved: string;
  /** One for each expression. */
  readonly hidden: readonly HiddenColumn[];
}

export function isIndex(item: string): boolean {
  return /^\s*(UNIQUE )?KEY /.test(item);
}

interface Lines {
  /** The lines of the definition, with the expressions of the data dictionary. */
  readonly exact: readonly string[];
  /** Those of SHOW CREATE TABLE. */
  readonly printed: readonly string[];
  /** Describe the columns. */
  readonly rows: readonly Row[];
}

export async function readIndexes(
  server: TableReader,
  table: TableName,
  { exact, printed, rows }: Lines,
): Promise<readonly DefinedIndex[]> {
  const clauses = exact.filter(isIndex);
  const resolved = printed.filter(isIndex);
  const parts = clauses.flatMap((clause) =>
    splitAtList(clause, /\(/)!.items.flatMap((part, at) =>
      part.startsWith("(") ? [{ index: nameOf(clause), at }] : []
    )
  );
  const columns = parts.length === 0
    ? []
    : await server.query(`SHOW /*!80013 EXTENDED */ FULL COLUMNS FROM ${quoteTable(table)}`);
  const hidden = columns.filter((column) =>
    text(column, "Extra", "").includes("VIRTUAL") &&
    !rows.some((row) => text(row, "name") === text(column, "Field"))
  );
  const named = parts.map((part) => hidden.find((row) => isNamedAfter(text(row, "Field"), part)));
  // MySQL shortens a long name. Those columns are taken in their order.
  const others = hidden.filter((row) => !named.includes(row));
  const ofParts = named.map((row) => hiddenColumnOf(row ?? others.shift() ?? {}));
  return clauses.map((clause, position) => {
    const name = nameOf(clause);
    return {
      name,
      clause,
      resolved: resolved[position]!,
      hidden: ofParts.filter((_, at) => parts[at]!.index === name),
    };
  });
}

/** Early releases of MySQL 8.0 name the column with a hash. */
function isNamedAfter(column: string, { index, at }: { index: string; at: number }): boolean {
  return column.replace(/\d+$/, "") === `!hidden!${index}!${at}!` ||
    column === createHash("md5").update(`${index}${at}`).digest("hex");
}

function hiddenColumnOf(row: Row): HiddenColumn {
  const type = text(row, "Type", "").replace(/(?<=int)\(\d+\)/, "");
  const collation = text(row, "Collation", type.includes("binary") ? "binary" : "");
  return { type, collation: collation.replace("utf8mb3", "utf8") };
}

export function collationsOf({ hidden }: DefinedIndex): string {
  return hidden.map(({ collation }) => collation).filter(Boolean).join(", ");
}

export function typesOf({ hidden }: DefinedIndex): string {
  return hidden.map(({ type }) => type).join(", ");
}

/** MySQL does not always print an expression that it has parsed in the same words. */
export function hasSameText(one: DefinedIndex, other: DefinedIndex): boolean {
  const texts = ({ clause, resolved }: DefinedIndex) => [clause.trim(), resolved.trim()];
  return texts(one).some((text) => texts(other).includes(text));
}

/** Compares what a `Variant` can change. */
export function hasSameOrigin(one: DefinedIndex, other: DefinedIndex): boolean {
  const signs = ({ hidden }: DefinedIndex) =>
    hidden.map(({ type }) => type.includes("unsigned")).join();
  return collationsOf(one) === collationsOf(other) &&
    (!subtracts(one) || signs(one) === signs(other));
}

function subtracts({ clause }: DefinedIndex): boolean {
  return masked(clause).includes(" - ");
}

/** One way to create an index. The binary log carries these settings to the replicas. */
export interface Variant {
  readonly clause: string;
  /** Of the connection; undefined if the index holds no text. */
  readonly collation: string | undefined;
  /** The mode NO_UNSIGNED_SUBTRACTION. */
  readonly signedSubtraction: boolean;
}

/** The ways in which the index may have been created. */
export function variantsOf(index: DefinedIndex): readonly Variant[] {
  const collations = new Set(index.hidden.map(({ collation }) => collation).filter(Boolean));
  const modes = subtracts(index) ? [false, true] : [false];
  return (collations.size === 0 ? [undefined] : [...collations]).flatMap((collation) => {
    const clauses = new Set([index.clause, withoutCharset(index.clause, collation)]);
    return [...clauses].flatMap((clause) =>
      modes.map((signedSubtraction) => ({ clause, collation, signedSubtraction }))
    );
  });
}

/**
 * MySQL adds the connection's character set to each literal and CAST. Parsed again, that selects
 * the default collation of the character set instead of the connection's.
 */
function withoutCharset(clause: string, collation: string | undefined): string {
  if (collation === undefined) return clause;
  const charset = `${collation.split("_")[0]}(mb3)?`;
  return withoutMatches(clause, new RegExp(`\\b_${charset}(?=')| charset ${charset}(?=\\))`, "g"));
}
