/** Recognizes DDL that keeps the rows of a table, and the order of its columns. Pure. */
import { isDeepStrictEqual } from "node:util";
import { unquote } from "../../mysql/sql/names.ts";
import { quotings, type Token, tokensOf } from "../../mysql/sql/tokens.ts";

/** A step whose effect depends on the table. `redefine` may also have changed the column's type. */
export type Step =
  | { readonly action: "add" | "redefine" | "default"; readonly column: string }
  | { readonly action: "unique" };
export type Alteration = readonly Step[];

/** A token, or a list in parentheses. */
interface Term {
  /** A word in upper case, a symbol, "?" for quoted text, or "()". */
  readonly shape: string;
  readonly name: string;
  readonly inner: readonly Term[];
}

/**
 * Table options that take one value, such as `ALGORITHM = INPLACE` or `DEFAULT CHARSET utf8mb4`.
 */
const options = "ALGORITHM|LOCK|AUTO_INCREMENT|COMMENT|ROW_FORMAT|KEY_BLOCK_SIZE|COMPRESSION|" +
  "ENCRYPTION|TABLESPACE|AUTOEXTEND_SIZE|STATS_\\w+|(DEFAULT )?(CHARSET|CHARACTER SET|COLLATE)";
const repartitioning = "PARTITION BY .*|REMOVE PARTITIONING ";
/**
 * The shape of a clause that changes no row and no column: table options and partitioning (`ENGINE
 * = INNODB COMMENT ? `), or an index or constraint that is not unique (`ADD INDEX I () `).
 */
const harmless = new RegExp(
  `^((${options}) (= )?\\S+ |ENGINE (= )?INNODB |FORCE )*(${repartitioning})?$|` +
    "^(ADD (INDEX|KEY|FULLTEXT|SPATIAL|(CONSTRAINT (\\S+ )?)?(FOREIGN KEY|CHECK))|" +
    "(ALTER|RENAME) (INDEX|KEY)|(ALTER|DROP) CHECK|DROP FOREIGN KEY|(DISABLE|ENABLE) KEYS) ",
);
/**
 * Nothing but the names of further partitions can follow. An example is `REBUILD PARTITION p0, p1`.
 */
const keepsPartitionRows = /^(ADD|REORGANIZE|COALESCE|REBUILD|OPTIMIZE|ANALYZE) PARTITION /;
/** Clauses such as `DROP a`, `RENAME TO other` and `ADD b INT AFTER a`. */
const movesColumn = new RegExp(
  "^DROP (?!(INDEX|KEY|PRIMARY|FOREIGN|CHECK|CONSTRAINT|PARTITION) )|" +
    "^RENAME (?!(COLUMN|INDEX|KEY) )| (FIRST|AFTER) ",
);

/**
 * Null for any other statement, and in case of doubt. `ALTER TABLE t ADD b INT, ADD KEY (b)` has
 * one step, which adds `b`.
 */
export function readAlteration(sql: string): Alteration | null {
  const [first = null, ...others] = quotings.map((quoting) =>
    stepsOf(termsOf(tokensOf(sql, quoting)))
  );
  return others.every((other) => isDeepStrictEqual(other, first)) ? first : null;
}

/**
 * For DDL that `readAlteration` does not recognize: whether a position in a row may belong to another
 * column afterwards. That includes a table that has replaced this one, as after an online schema change.
 */
export function mayMoveColumns(sql: string): boolean {
  return quotings.some((quoting) => {
    const terms = termsOf(tokensOf(sql, quoting));
    const shape = shapeOf(terms);
    if (!shape.startsWith("ALTER TABLE ")) return !/^(TRUNCATE|DROP INDEX) /.test(shape);
    return clausesOf(terms).some((clause) => movesColumn.test(shapeOf(clause)));
  });
}

/** What follows `ALTER TABLE t` or `ALTER TABLE s . t`, divided at the commas. */
function clausesOf(alterTable: readonly Term[]): readonly (readonly Term[])[] {
  return split(alterTable.slice(alterTable[3]?.shape === "." ? 5 : 3));
}

function stepsOf(terms: readonly Term[]): Alteration | null {
  const shape = shapeOf(terms);
  if (shape.startsWith("CREATE UNIQUE ")) return [{ action: "unique" }];
  if (shape.startsWith("DROP INDEX ")) return stepsOfClause(terms);
  if (!shape.startsWith("ALTER TABLE ")) return null;
  const clauses = clausesOf(terms);
  const end = clauses.findIndex((clause) => keepsPartitionRows.test(shapeOf(clause)));
  return joined(clauses.slice(0, end < 0 ? Infinity : end).map(stepsOfClause));
}

function stepsOfClause(clause: readonly Term[]): Alteration | null {
  const shape = shapeOf(clause);
  if (harmless.test(shape)) return [];
  if (/^DROP (INDEX|KEY) /.test(shape)) return /^primary$/i.test(clause[2]?.name ?? "") ? null : [];
  if (/^ADD (CONSTRAINT (\S+ )?)?UNIQUE /.test(shape)) return [{ action: "unique" }];
  const [verb, target, ...rest] = clause.filter((term) => term.shape !== "COLUMN");
  if (verb === undefined || target === undefined) return null;
  if (verb.shape === "ADD" && target.shape === "()") {
    return joined(split(target.inner).map((item) => stepsOfClause([verb, ...item])));
  }
  // In the definition of a column, KEY alone means PRIMARY KEY.
  if (/ (PRIMARY|(?<!UNIQUE )KEY) /.test(shape)) return null;
  const column = target.name;
  const isRenamed = verb.shape === "CHANGE" && rest.shift()?.name !== column;
  const definition = ` ${shapeOf(rest)}`;
  const unique: Alteration = definition.includes(" UNIQUE ") ? [{ action: "unique" }] : [];
  if (isRenamed || / (AUTO_INCREMENT|SERIAL) /.test(definition)) return null;
  if (verb.shape === "ADD") return [{ action: "add", column }, ...unique];
  if (verb.shape === "ALTER") {
    return / DEFAULT /.test(definition) ? [{ action: "default", column }] : [];
  }
  const isInPlace = /^(MODIFY|CHANGE)$/.test(verb.shape) && !/ (FIRST|AFTER|AS) /.test(definition);
  return isInPlace ? [{ action: "redefine", column }, ...unique] : null;
}

function joined(parts: readonly (Alteration | null)[]): Alteration | null {
  return parts.every((part) => part !== null) ? parts.flat() : null;
}

/** Reads up to the parenthesis that closes the current list. */
function termsOf(tokens: Iterator<Token>): readonly Term[] {
  const terms: Term[] = [];
  for (let next = tokens.next(); !next.done && next.value.text !== ")"; next = tokens.next()) {
    const { kind, text } = next.value;
    if (text === "(") terms.push({ shape: "()", name: "", inner: termsOf(tokens) });
    else if (kind === "quoted") terms.push({ shape: "?", name: unquote(text), inner: [] });
    else if (kind !== "space") terms.push({ shape: text.toUpperCase(), name: text, inner: [] });
  }
  return terms;
}

function split(terms: readonly Term[]): readonly (readonly Term[])[] {
  const items: Term[][] = [[]];
  for (const term of terms) {
    if (term.shape === ",") items.push([]);
    else items.at(-1)!.push(term);
  }
  return items;
}

/**
 * The text that the patterns match. Each term ends with a space: `add key k (a) comment 'x'`
 * becomes `ADD KEY K () COMMENT ? `.
 */
function shapeOf(terms: readonly Term[]): string {
  return terms.map(({ shape }) => `${shape} `).join("");
}
