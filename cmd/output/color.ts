/** Terminal colors that highlight problems and the leader. */

/** ECMA-48 escape sequences: set a color, then reset it. */
const colours = { bad: 31, good: 32, warning: 33 } as const;
const usualColour = 39;

const words: readonly (readonly [pattern: RegExp, tone: keyof typeof colours])[] = [
  [/^UNKNOW$|^\[?DEAD\]?$|(?:^|@)INVALID$|^NOTRUNNING$|^\[.*\bfalse\b.*\]$/, "bad"],
  [/(?:^|@)LEADER$/, "good"],
  [/(?:^|@)(?:CANDIDATE|LEARNER|IDLE)$|^OFF$/, "warning"],
];

/** Colors one line of a cell according to its content. */
export function tint(line: string): string {
  const tone = words.find(([pattern]) => pattern.test(line))?.[1];
  return tone === undefined ? line : `\u001b[${colours[tone]}m${line}\u001b[${usualColour}m`;
}
