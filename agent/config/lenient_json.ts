/** Parses and edits handwritten JSON, with comments and trailing commas. */
import { getNodeValue, type Node, type ParseError, parseTree, visit } from "jsonc-parser";
import { curlyQuoted, unicodeSpace } from "./config_typing.ts";
import { depthMax, tooDeep, whyTooLong } from "./limits.ts";

export type LenientJson =
  | {
    readonly kind: "value";
    readonly value: unknown;
    /** Duplicate names, as `outer.inner`. The last value wins. */
    readonly twice: readonly string[];
  }
  | { readonly kind: "wrong"; readonly line: number; readonly column: number }
  | { readonly kind: "excessive"; readonly message: string };

const syntax = { allowTrailingComma: true };

/**
 * Also accepts curly quotes, Unicode spaces and Markdown code fences, which existing files may have.
 * An error is reported only by position, because the text may contain passwords.
 */
export function parseLenientJson(text: string): LenientJson {
  const tooLong = whyTooLong(text);
  if (tooLong !== null) return { kind: "excessive", message: tooLong };
  const plain = normalizeJson(text.replace(/\r\n?/g, "\n"));
  if (nestsTooDeep(plain)) return { kind: "excessive", message: tooDeep };
  const errors: ParseError[] = [];
  const root = parseTree(plain, errors, syntax);
  if (root === undefined || errors.length > 0) {
    const before = plain.slice(0, errors[0]?.offset).split("\n");
    return { kind: "wrong", line: before.length, column: (before.at(-1)?.length ?? 0) + 1 };
  }
  // The copy has ordinary objects in place of those without a prototype.
  const value = structuredClone(getNodeValue(root));
  return { kind: "value", value, twice: [...new Set(namesTwice(root, ""))] };
}

/** Strings and comments, which are left unchanged, and the characters that the parser rejects. */
const tokens = new RegExp(
  `"(?:[^"\\\\\\n]|\\\\.)*"|//[^\\r\\n]*|/\\*[\\s\\S]*?\\*/|${curlyQuoted}|(${unicodeSpace}|^\`\`\`.*$)`,
  "gm",
);

/** Preserves positions. */
function normalizeJson(text: string): string {
  return text.replace(tokens, (token, typeset?: string, blank?: string) => {
    if (typeset !== undefined) return `"${typeset}"`;
    return blank === undefined ? token : " ".repeat(blank.length);
  });
}

/** The parser recurses, so it is stopped at the limit. */
function nestsTooDeep(plain: string): boolean {
  let depth = 0;
  const enter = () => {
    if (++depth > depthMax) throw new RangeError(tooDeep);
  };
  const leave = () => void depth--;
  try {
    visit(plain, {
      onObjectBegin: enter,
      onArrayBegin: enter,
      onObjectEnd: leave,
      onArrayEnd: leave,
    }, syntax);
    return false;
  } catch {
    return true;
  }
}

/**
 * Sets a key of a section, and preserves the rest of the text. If the key exists under none of
 * `names`, it is added with the first. The library's `modify` would respect case, and change the
 * first of two duplicates.
 */
export function setJsonKey(
  text: string,
  { section, names, value }: {
    readonly section: string;
    readonly names: readonly string[];
    readonly value: unknown;
  },
): string {
  const root = parseTree(normalizeJson(text), [], syntax);
  const parent = membersOf(root).findLast(({ name }) => name === section)?.node;
  const old = membersOf(parent).findLast(({ name }) => names.includes(name))?.node;
  const json = JSON.stringify(value);
  if (old !== undefined) {
    return text.slice(0, old.offset) + json + text.slice(old.offset + old.length);
  }
  const key = `"${names[0]}": ${json}`;
  const added = parent === undefined ? `"${section}": { ${key} }` : key;
  const object = parent ?? root;
  const at = (object?.offset ?? 0) + 1;
  const indentation = /^\r?\n[ \t]+/.exec(text.slice(at))?.[0] ?? " ";
  const isEmpty = membersOf(object).length === 0;
  return `${text.slice(0, at)}${indentation}${added}${isEmpty ? " " : ","}${text.slice(at)}`;
}

/** Names ignore case, as in radondb/xenon. */
function membersOf(object: Node | undefined) {
  return (object?.type === "object" ? object.children ?? [] : []).map(({ children = [] }) => ({
    name: String(children[0]?.value).toLowerCase(),
    node: children[1],
  }));
}

function* namesTwice(object: Node | undefined, prefix: string): Generator<string> {
  const seen = new Set<string>();
  for (const { name, node } of membersOf(object)) {
    if (seen.has(name)) yield prefix + name;
    seen.add(name);
    yield* namesTwice(node, `${prefix}${name}.`);
  }
}
