/**
 * Removes row values from everything that a viewer receives. This happens in the API, so that it
 * also covers stored logs and history, and the replies of older agents.
 */
import { isRecord } from "../../../lib/json.ts";
import { redacted } from "../status/redact.ts";
import { rowValuesStart } from "../../../mysql/row_values.ts";

/** Fields that consist of row values. */
const valueKeys = new Set(["keyRange", "firstKey", "lastKey"]);

/** The summary of a transaction without SQL text. Any other summary is redacted. */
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
  const start = rowValuesStart(text);
  return start === null ? text : text.slice(0, start) + redacted;
}
