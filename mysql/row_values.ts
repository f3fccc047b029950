/**
 * Quotes the text of MySQL and other programs, which may contain row values or secrets, and finds it
 * again for redaction. The patterns are derived from the prefixes, so rewording a prefix cannot expose
 * values.
 */
import { withoutPasswords } from "./binary_log/events.ts";
import { unknownTextStart } from "./safe_text.ts";

const applierPrefix = (errorNumber: string) => `the applier stopped (${errorNumber}: `;
const errorLogPrefix = (path: string) => `the last lines of its error log "${path}" are:`;
const replayPrefix = (transaction: string) => `Cannot apply the transaction ${transaction}: `;

/** The start of a message that goes on with the transaction's statement. */
export function replaySummary(transaction: string): string {
  return replayPrefix(transaction).replace(/: $/, "");
}

export function quoteApplierError(errorNumber: number, cause: string): string {
  return `${applierPrefix(String(errorNumber))}${cause})`;
}

export function quoteErrorLog(path: string, lines: readonly string[]): string {
  return [errorLogPrefix(path), ...lines.map(withoutQuotedPasswords)].join("\n");
}

/**
 * An applier's error quotes its statement, which some versions log with a password in clear text. A
 * syntax error also repeats a part of it before that.
 */
export function withoutQuotedPasswords(error: string): string {
  const [, cause = error, statement = ""] = /^(.*?)(\bQuery: '.*)$/s.exec(error) ?? [];
  const shown = withoutPasswords(statement);
  return shown === statement ? error : cause.replace(/ near '.*/s, " near '…'. ") + shown;
}

/** Matches a prefix whose argument matches `argument`. */
function patternOf(prefix: (argument: string) => string, argument: RegExp): string {
  return prefix("\0").split("\0").map(RegExp.escape).join(argument.source);
}

const beforeStatement = new RegExp(patternOf(replayPrefix, /\S+ of .*?/));

const beforeForeignText = new RegExp(
  [
    patternOf(applierPrefix, /\d+/),
    patternOf(errorLogPrefix, /.*?/),
    ...[
      // The prefixes of released agents, which remain in their replies and in stored logs.
      /the applier stopped \(\d+: |its error log .*? are:|applier error: /,
      /the applier (of \S+ )?stopped with (an error \(|error \d+: ")/,
      /did not get all data from the binary logs of \S+ \(|the last start of MySQL failed \(/,
      /(temporary (MySQL )?server( crashed)?|The replay stopped before .*?|xtrabackup did not finish): /,
      /the receiver stopped with an error \(\d+: |its receiver does not connect: |receiver error: /,
      // The error of a statement, and the output of a program.
      /Cannot run ".*?" on \S+: /,
      /(exited with code \d+|was terminated by \w+|was still running|was canceled) (after|and) [\w ]+: /,
      /\b(age|age-keygen|tar|zstd|ssh to \S+) failed: |The backup worker exited with \d+ /,
      // MySQL's own words, wherever they are quoted.
      /(?=\[(System|Note|Warning|ERROR)\] |unknown (variable|option) ')/,
      /failed executing transaction [^;]*end_log_pos \d+; /,
      /Could not execute \w+ event on table [^;]*; /,
      /Error (?=')|Error executing row event: |Query caused different errors/,
      /Query(?: \(\w+\))?: |Duplicate entry /,
    ].map(({ source }) => source),
  ].join("|"),
  "s",
);

/** The offset from which one of xenon's messages quotes text that is not known to be safe, or null. */
export function rowValuesStart(message: string): number | null {
  const endOf = (match: RegExpExecArray | null) => match ? match.index + match[0].length : Infinity;
  const [statement, foreign] = [beforeStatement, beforeForeignText].map((prefix) =>
    endOf(prefix.exec(message))
  );
  if (statement! < foreign!) return statement!;
  return foreign === Infinity ? null : unknownTextStart(message, foreign);
}
