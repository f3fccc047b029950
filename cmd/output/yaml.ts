/**
 * Writes JSON values as YAML, indented by two spaces. Strings that YAML could misread are quoted as
 * in JSON. This small subset does not justify a library.
 */
import { isRecord } from "../../lib/json.ts";

/** Strings that every YAML version reads as a string without quotes. */
const plainText = /^[A-Za-z_/][A-Za-z0-9_./-]*(?: [A-Za-z0-9_./()-]+)*$/;
/** YAML 1.1 reads these as booleans or null, in any letter case. */
const reserved = /^(?:true|false|yes|no|on|off|y|n|null|nan|inf)$/i;

/** One YAML document, ending with a newline. */
export function renderYaml(value: unknown): string {
  return `${linesOf(value).join("\n")}\n`;
}

function linesOf(value: unknown): readonly string[] {
  if (Array.isArray(value) && value.length > 0) {
    return value.flatMap((item) => {
      const [first = "", ...rest] = linesOf(item);
      return [`- ${first}`, ...rest.map((line) => `  ${line}`)];
    });
  }
  const entries = isRecord(value) ? Object.entries(value) : [];
  const present = entries.filter(([, item]) => item !== undefined);
  if (present.length === 0) return [scalar(value)];
  return present.flatMap(([key, item]) => {
    const lines = linesOf(item);
    if (!isDeep(item)) return [`${text(key)}: ${lines[0] ?? ""}`];
    return [`${text(key)}:`, ...lines.map((line) => `  ${line}`)];
  });
}

/** True for values that are written on separate lines below their key. */
function isDeep(value: unknown): boolean {
  if (Array.isArray(value)) return value.length > 0;
  return isRecord(value) && Object.values(value).some((item) => item !== undefined);
}

function scalar(value: unknown): string {
  if (typeof value === "string") return text(value);
  if (Array.isArray(value)) return "[]";
  return isRecord(value) ? "{}" : JSON.stringify(value ?? null);
}

/**
 * JSON escapes are valid in YAML. The Unicode line separators, which JSON leaves as they are, are
 * escaped too.
 */
function text(value: string): string {
  if (plainText.test(value) && !reserved.test(value)) return value;
  return JSON.stringify(value).replace(
    /[\u007f-\u009f\u2028\u2029\ufeff]/g,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}
