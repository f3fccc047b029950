/** Fills in config.example.toml as an operator does. */
import assert from "node:assert/strict";

/** `values` are by "section.key". Only lines that the example already has are changed. */
export function fillIn(example: string, values: Readonly<Record<string, string>>): string {
  return Object.entries(values).reduce((text, [path, value]) => {
    const [section, key] = path.split(".");
    const line = new RegExp(`(^\\[${section}\\]\\n(?:[^[].*\\n)*?${key} = ).*`, "m");
    assert.match(text, line);
    return text.replace(line, (_, start) => `${start}${JSON.stringify(value)}`);
  }, example);
}
