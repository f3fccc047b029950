/**
 * Adds colors, and keeps data from controlling the terminal. MySQL errors, table names and reasons
 * may contain escape sequences, so every path to the terminal passes through here.
 */

/** ECMA-48 escape sequences: set a color, then reset it. */
const colors = { bad: 31, good: 32, warning: 33 } as const;
const defaultColor = 39;

const tones: readonly (readonly [pattern: RegExp, tone: keyof typeof colors])[] = [
  [/^UNKNOW$|^\[?DEAD\]?$|(?:^|@)INVALID$|^NOTRUNNING$|^\[.*\bfalse\b.*\]$/, "bad"],
  [/(?:^|@)LEADER$/, "good"],
  [/(?:^|@)(?:CANDIDATE|LEARNER|IDLE)$|^OFF$/, "warning"],
];

/** Colors one line of a cell according to its content. */
export function tint(line: string): string {
  const tone = tones.find(([pattern]) => pattern.test(line))?.[1];
  return tone === undefined ? line : `\u001b[${colors[tone]}m${line}\u001b[${defaultColor}m`;
}

/** Control characters except tab and newline, and the characters that change the text direction. */
const controls = /[^\P{Cc}\t\n]|[\u202a-\u202e\u2066-\u2069]/gu;
/** A table cell as `tint` colors it. */
const colored = /(\p{Cc}\[3[123]m\P{Cc}*\p{Cc}\[39m)/u;
const escape = "\u001b";

/** Writes them as "\u001b", which keeps JSON and YAML valid and their values unchanged. */
export function escapeControls(text: string): string {
  return text.replace(
    controls,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}

/** For standard output, which may have colored table cells. `render` has escaped the data in those. */
export function escapeOutput(text: string, color: boolean): string {
  if (!color) return escapeControls(text);
  return text.split(colored).map((part, at) =>
    at % 2 === 1 && part.startsWith(escape) && part.endsWith(`${escape}[39m`)
      ? part.slice(0, 5) + escapeControls(part.slice(5, -5)) + part.slice(-5)
      : escapeControls(part)
  ).join("");
}
