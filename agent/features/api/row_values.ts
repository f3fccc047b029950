/**
 * Removes row values from everything that a viewer receives. This happens in the API, so that it
 * also covers stored logs and history, and the replies of older agents.
 */
import { isRecord } from "../../../lib/json.ts";
import { redacted } from "../status/redact.ts";

/** Fields that consist of row values. */
const valueKeys = new Set(["keyRange", "firstKey", "lastKey"]);

/**
 * What precedes the part of an applier error or crash report that may quote rows or SQL. MySQL does
 * not escape values, so their end cannot be found, and the rest of the text is removed.
 */
const beforeValues = new RegExp(
  [
    /Could not execute \w+ event on table [^;]*; /,
    /failed executing transaction [^;]*end_log_pos \d+; /,
    /the applier stopped \(\d+: (?!Could not execute \w+ event on table )/,
    /Error (?=')/,
    /Error executing row event: /,
    /Query caused different errors/,
    /Query(?: \(\w+\))?: /,
    /Duplicate entry /,
    /its error log .* are:/,
  ].map(({ source }) => source).join("|"),
);

/** The summary of a transaction without SQL text. */
const onlyTables =
  /^(?:(?:INSERT|UPDATE|DELETE) rows of [\w$.]+(?:; |$))+$|^\(empty transaction\)$/;

/** Keeps the structure of a JSON value. */
export function withoutRowValues(value: unknown, key = ""): unknown {
  if (typeof value === "string") return redactText(value, key);
  if (Array.isArray(value)) return value.map((item) => withoutRowValues(item, key));
  if (!isRecord(value)) return value;
  return Object.fromEntries(
    Object.entries(value).map(([name, inner]) => [name, withoutRowValues(inner, name)]),
  );
}

function redactText(text: string, key: string): string {
  if (valueKeys.has(key)) return redacted;
  if (key === "statement") {
    const [verb = ""] = /^[a-z]+ /i.exec(text) ?? [];
    return onlyTables.test(text) ? text : verb + redacted;
  }
  const match = beforeValues.exec(text);
  return match === null ? text : text.slice(0, match.index + match[0].length) + redacted;
}
