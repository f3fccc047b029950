/**
 * The checksum of a stored object's text, without what a dump changes: the mysql client removes
 * comments, and the server prints a view again after it has parsed it.
 */
import { crc32 } from "node:zlib";
import { DatabaseError } from "../client/client_error.ts";
import { quoteIdentifier } from "../sql/quote.ts";
import { type Query, text } from "../sql/rows.ts";
import { quotings, tokensOf } from "../sql/tokens.ts";

/** The column of SHOW CREATE, and the word before the body. information_schema drops escapes. */
const types = {
  FUNCTION: { column: "Create Function", after: "RETURNS" },
  PROCEDURE: { column: "Create Procedure", after: "PROCEDURE" },
  VIEW: { column: "Create View", after: "AS" },
  TRIGGER: { column: "SQL Original Statement", after: "ROW" },
  EVENT: { column: "Create Event", after: "DO" },
} as const;

export type StoredType = keyof typeof types;

/** The schema or the object has been dropped since it was listed. */
const missingErrors = [1049, 1146, 1305, 1347, 1360, 1539];
/** A dump, an upgrade or a rebuild changes the character set introducers of literals. */
export const introducers = ["_utf8mb4", "_utf8mb3", "_utf8", "_latin1", "_ascii"];

export async function readShown(query: Query, type: StoredType, key: readonly string[]) {
  const [row = {}] = await query(`SHOW CREATE ${type} ${key.map(quoteIdentifier).join(".")}`);
  return { row, definition: text(row, types[type].column, "") };
}

export async function bodyChecksum(
  query: Query,
  type: StoredType,
  key: readonly string[],
): Promise<number> {
  try {
    const { row, definition } = await readShown(query, type, key);
    return crc32(bodyOf(type, definition, text(row, "sql_mode", "")));
  } catch (error) {
    if (error instanceof DatabaseError && missingErrors.includes(error.errno)) return 0;
    throw error;
  }
}

export function bodyOf(type: StoredType, definition: string, sqlMode: string): string {
  const quoting = quotings.findLast((mode) => sqlMode.includes(mode));
  const all = [...tokensOf(definition, quoting)].filter(({ kind }) => kind !== "space")
    .map(({ text }) => text).filter((text) => !introducers.includes(text));
  const body = all.slice(all.findIndex((text) => text.toUpperCase() === types[type].after) + 1);
  // MySQL 5.7 may keep the clause that placed a trigger.
  if (type === "TRIGGER" && /^(FOLLOWS|PRECEDES)$/i.test(body[0] ?? "")) body.splice(0, 2);
  return (type === "VIEW" ? withoutJoinParentheses(body) : body).join(" ");
}

/** The ON clauses keep the order of the joins. */
function withoutJoinParentheses(tokens: readonly string[]): readonly string[] {
  const open: { readonly at: number; isJoin: boolean }[] = [];
  const dropped = new Set<number>();
  for (const [at, token] of tokens.entries()) {
    const group = open.at(-1);
    if (token === "(") open.push({ at, isJoin: false });
    else if (group === undefined) continue;
    else if (/^(straight_)?join$/i.test(token)) group.isJoin = tokens[group.at + 1] !== "select";
    else if (token === ")" && open.pop()?.isJoin) dropped.add(group.at).add(at);
  }
  return tokens.filter((_, at) => !dropped.has(at));
}
