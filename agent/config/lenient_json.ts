/** Parses and edits handwritten JSON, with comments and trailing commas. */
import { curlyQuoted, unicodeSpace } from "./config_typing.ts";

export type LenientJson =
  | {
    readonly kind: "value";
    readonly value: unknown;
    /** Duplicate names, as `outer.inner`. The last value wins. */
    readonly twice: readonly string[];
  }
  | { readonly kind: "wrong"; readonly line: number; readonly column: number };

/**
 * Also accepts curly quotes, Unicode spaces and Markdown code fences. An error is reported only by
 * position, because the text may contain passwords.
 */
export function parseLenientJson(text: string): LenientJson {
  const plain = withoutTrailingCommas(asPlainJson(text.replace(/\r\n?/g, "\n")));
  try {
    return { kind: "value", value: JSON.parse(plain), twice: namesTwice(plain) };
  } catch {
    const offset = offsetOfMistake(plain);
    const before = plain.slice(0, offset).split("\n");
    return { kind: "wrong", line: before.length, column: (before.at(-1)?.length ?? 0) + 1 };
  }
}

/** Strings, strings in curly quotes, comments, Unicode spaces and code fences. */
const tokens = new RegExp(
  `"(?:[^"\\\\\\n]|\\\\.)*"|${curlyQuoted}|//[^\\n]*|/\\*[\\s\\S]*?\\*/|${unicodeSpace}|^\`\`\`.*$`,
  "gm",
);

/** Replaces everything that is not JSON with spaces, so that positions are preserved. */
function asPlainJson(text: string): string {
  return text.replace(tokens, (token, typeset?: string) => {
    if (typeset !== undefined) return `"${typeset}"`;
    return token.startsWith('"') ? token : spaces(token);
  });
}

/**
 * Sets a key of a section, and preserves the rest of the text. If the key exists under one of `names`,
 * its value must be a scalar. Otherwise it is added with the first name.
 */
export function setJsonKey(
  text: string,
  { section, names, value }: {
    readonly section: string;
    readonly names: readonly string[];
    readonly value: unknown;
  },
): string {
  const plain = asPlainJson(text);
  const members = [...membersOf(plain)];
  const json = JSON.stringify(value);
  const old = members.findLast(({ path }) => names.some((name) => path === `${section}.${name}`));
  if (old !== undefined) {
    const [scalar = ""] = /^"(?:[^"\\]|\\.)*"|^[^\s,}]*/.exec(plain.slice(old.valueAt)) ?? [];
    return text.slice(0, old.valueAt) + json + text.slice(old.valueAt + scalar.length);
  }
  const parent = members.findLast(({ path }) => path === section);
  const key = `"${names[0]}": ${json}`;
  const added = parent === undefined ? `"${section}": { ${key} }` : key;
  const at = plain.indexOf("{", parent?.valueAt) + 1;
  const indentation = /^\r?\n[ \t]+/.exec(text.slice(at))?.[0] ?? " ";
  const isEmpty = /^\s*\}/.test(plain.slice(at));
  return `${text.slice(0, at)}${indentation}${added}${isEmpty ? " " : ","}${text.slice(at)}`;
}

/** The members of all objects, as `outer.inner`. Their names ignore case, as in radondb/xenon. */
function* membersOf(plain: string) {
  const open: { readonly path: readonly string[]; readonly seen: Set<string> }[] = [];
  let path: readonly string[] = [];
  for (const match of plain.matchAll(/"((?:[^"\\]|\\.)*)"(\s*:\s*)?|[{}]/g)) {
    const [token, name, colon] = match;
    const object = open.at(-1);
    if (token === "{") open.push({ path, seen: new Set() });
    else if (token === "}") open.pop();
    else if (colon !== undefined && name !== undefined && object !== undefined) {
      const known = name.toLowerCase();
      path = [...object.path, known];
      const valueAt = match.index + token.length;
      yield { path: path.join("."), valueAt, isDuplicate: object.seen.has(known) };
      object.seen.add(known);
    }
  }
}

function namesTwice(plain: string): readonly string[] {
  const duplicates = membersOf(plain).filter(({ isDuplicate }) => isDuplicate);
  return [...new Set(duplicates.map(({ path }) => path))];
}

function withoutTrailingCommas(text: string): string {
  return text.replace(/"(?:[^"\\\n]|\\.)*"|,(?=\s*[}\]])/g, (token) => token === "," ? " " : token);
}

function spaces(token: string): string {
  return token.replace(/[^\n]/g, " ");
}

/** V8 gives no position for an unexpected token, so this finds the longest valid prefix. */
function offsetOfMistake(text: string): number {
  let good = 0;
  let bad = text.length + 1;
  while (bad - good > 1) {
    const middle = Math.floor((good + bad) / 2);
    if (beginsJson(text.slice(0, middle))) good = middle;
    else bad = middle;
  }
  return good;
}

function beginsJson(prefix: string): boolean {
  try {
    JSON.parse(prefix);
    return true;
  } catch (error) {
    const message = String(error);
    const position = /at position (\d+) \(line \d+ column \d+\)$/.exec(message)?.[1];
    return message.endsWith("Unexpected end of JSON input") || Number(position) >= prefix.length;
  }
}
