/** JSON as people write it into configuration files: with comments, and commas behind the last value. */
import { typesetBlank, typesetText } from "../../agent/config/config_typing.ts";

export type LenientJson =
  | {
    readonly kind: "value";
    readonly value: unknown;
    /** Names that stand more than once in their object, as `outer.inner`: only the last one counts. */
    readonly twice: readonly string[];
  }
  | { readonly kind: "wrong"; readonly line: number; readonly column: number };

/**
 * Reads JSON with `//` and slash-star comments, trailing commas, and what wikis and chats make of quotes,
 * blanks and the lines around. A mistake is told by its place
 * and nothing else: the text may hold passwords.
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

/** Strings, typeset strings, comments, typeset blanks, and the fence of a pasted text. */
const tokens = new RegExp(
  `"(?:[^"\\\\\\n]|\\\\.)*"|${typesetText}|//[^\\n]*|/\\*[\\s\\S]*?\\*/|${typesetBlank}|^\`\`\`.*$`,
  "gm",
);

/** Everything that is no JSON becomes blanks, so that places stay the same. */
function asPlainJson(text: string): string {
  return text.replace(tokens, (token, typeset?: string) => {
    if (typeset !== undefined) return `"${typeset}"`;
    return token.startsWith('"') ? token : blanks(token);
  });
}

/** A name counts without regard to case, as for the original. */
function namesTwice(text: string): readonly string[] {
  const open: { readonly path: readonly string[]; readonly seen: Set<string> }[] = [];
  const twice = new Set<string>();
  let path: readonly string[] = [];
  for (const [token, name] of text.matchAll(/"((?:[^"\\]|\\.)*)"(\s*:)?|[{}]/g)) {
    const object = open.at(-1);
    if (token === "{") open.push({ path, seen: new Set() });
    else if (token === "}") open.pop();
    else if (token.endsWith(":") && name !== undefined && object !== undefined) {
      const known = name.toLowerCase();
      path = [...object.path, known];
      if (object.seen.has(known)) twice.add(path.join("."));
      object.seen.add(known);
    }
  }
  return [...twice];
}

function withoutTrailingCommas(text: string): string {
  return text.replace(/"(?:[^"\\\n]|\\.)*"|,(?=\s*[}\]])/g, (token) => token === "," ? " " : token);
}

function blanks(token: string): string {
  return token.replace(/[^\n]/g, " ");
}

/** V8 names no position for an unexpected token, so this finds the longest prefix that could still be JSON. */
function offsetOfMistake(text: string): number {
  let [good, bad] = [0, text.length + 1];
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
    const said = String(error);
    const position = /at position (\d+) \(line \d+ column \d+\)$/.exec(said)?.[1];
    return said.endsWith("Unexpected end of JSON input") || Number(position) >= prefix.length;
  }
}
