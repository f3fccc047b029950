/**
 * Divides SQL text into tokens as MySQL does. All code that looks at the statements of clients uses
 * this. The text may be cut anywhere, also inside a quote or a comment.
 */

export interface Token {
  /** "space" is also a comment, and each end of an executable comment. "quoted" includes its quotes. */
  readonly kind: "space" | "word" | "quoted" | "symbol";
  readonly text: string;
}

/** The values of sql_mode that change where quoted text ends. */
export const quotings = ["", "ANSI_QUOTES", "NO_BACKSLASH_ESCAPES"] as const;
export type Quoting = typeof quotings[number];

/** Two dashes begin a comment only before a space or a control character, which may be the line's end. */
const space = String
  .raw`[\0- ]+|(?:#|--(?=[\0- \x7f]|$))[^\n]*|/\*!(?:\d{6}(?=\s)|\d{5})?|/\*[^]*?(?:\*/|$)`;

/**
 * One token outside quotes: space or a comment (group 1), a word (group 2), or any one character.
 */
const unquoted = new RegExp(`(${space})|([\\w$\\x80-\\uffff]+)|[^]`, "y");

/** The quotes within which a backslash escapes the next character. */
const escaping: Readonly<Record<Quoting, string>> = {
  "": `'"`,
  ANSI_QUOTES: "'",
  NO_BACKSLASH_ESCAPES: "",
};

/**
 * The content of an executable comment counts as part of the statement. A server turns one that is
 * meant for a later release into an ordinary comment before it logs the statement.
 */
export function* tokensOf(sql: string, quoting: Quoting = ""): Generator<Token> {
  let isExecutable = false;
  for (let at = 0; at < sql.length;) {
    const endsComment: boolean = isExecutable && sql.startsWith("*/", at);
    const token: Token = endsComment ? { kind: "space", text: "*/" } : tokenAt(sql, at, quoting);
    isExecutable = token.text.startsWith("/*!") || isExecutable && !endsComment;
    at += token.text.length;
    yield token;
  }
}

function tokenAt(sql: string, at: number, quoting: Quoting): Token {
  if ("`'\"".includes(sql[at]!)) {
    return { kind: "quoted", text: sql.slice(at, endOfQuoted(sql, at, quoting)) };
  }
  unquoted.lastIndex = at;
  const [text = "", space, word] = unquoted.exec(sql) ?? [];
  if (space !== undefined) return { kind: "space", text };
  return { kind: word === undefined ? "symbol" : "word", text };
}

/** A regular expression would overflow its stack on millions of escapes. */
function endOfQuoted(sql: string, start: number, quoting: Quoting): number {
  const quote = sql[start]!;
  const hasEscapes = escaping[quoting].includes(quote);
  for (let at = start + 1; at < sql.length; at++) {
    if (hasEscapes && sql[at] === "\\") at++;
    else if (sql[at] === quote && sql[++at] !== quote) return at;
  }
  return sql.length;
}

/** The statement with one space in place of any comments and white space between two tokens. */
export function withoutComments(sql: string, quoting: Quoting = ""): string {
  let result = "";
  let separator = "";
  let previous = "";
  for (const { kind, text } of tokensOf(sql, quoting)) {
    // Two minus signs must not become the beginning of a comment.
    if (text === "-" && previous === "-") separator = " ";
    if (kind !== "space") result += separator + text;
    previous = text;
    separator = kind === "space" && result !== "" ? " " : "";
  }
  return result;
}

/** In upper case. Empty if the text ends before it. */
export function firstWord(sql: string): string {
  return tokensOf(sql).find(({ kind }) => kind === "word")?.text.toUpperCase() ?? "";
}
