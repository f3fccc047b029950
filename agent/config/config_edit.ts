/**
 * Changes one key in the text of a configuration, and preserves comments, order and line endings.
 * The result is parsed again, and returned only if no other key changed. Pure.
 */
import { type DetailedConfig, readConfigText } from "./config.ts";
import { nearestName } from "./nearest_name.ts";
import { formatValue, type Value } from "./config_key.ts";
import { findPlaces } from "./config_places.ts";
import { displayName, findSetting, settings } from "./config_schema.ts";
import { arrayValue, normalizeToml, readValue, unitHint, unitWarning } from "./config_typing.ts";
import { isJsonConfig } from "./json_config.ts";
import { setJsonKey } from "./lenient_json.ts";

export interface Wanted {
  readonly section: string;
  readonly name: string;
  readonly value: Value;
  /** The value as TOML, if it was typed with a suffix or as an array. */
  readonly toml?: string;
  readonly warning?: string;
}

type Refused = { readonly refused: string };

const hasErrors = "the configuration has errors: run xenon config check";

const needsToml =
  "this change needs a TOML configuration: run xenon config convert, and restart the agent with the new file";

const setupCommands: Readonly<Record<string, string>> = {
  "repository.url": "xenon backup setup URL",
  "webhooks.urls": "xenon webhook setup",
};

/** Validates the arguments of `config set`. Never repeats the value of a secret. */
export function readWanted(path: string, typed: string): Wanted | Refused {
  const setting = findSetting(path);
  if (setting === undefined) {
    const names = settings.map((setting) => displayName(setting.path));
    const nearest = names.find((name) => name.endsWith(`.${path}`)) ?? nearestName(path, names);
    const hint = nearest === null ? "xenon config show lists all" : `did you mean ${nearest}?`;
    return { refused: `There is no setting ${JSON.stringify(path)}: ${hint}` };
  }
  if (!setting.shared) {
    const command = setupCommands[path];
    if (command) return { refused: `${path} is set on every member by ${command}` };
    const fix = "edit the configuration file on that host, then run xenon config reload";
    return { refused: `${path} is specific to one host: ${fix}` };
  }
  const { section, name, wanted } = setting;
  // The shell may have removed the quotes of the items.
  const items = setting.split && /^\s*\[(.*)\]\s*$/.exec(typed)?.[1]?.replace(/["']/g, "");
  const value = readValue(setting, items === undefined ? typed : setting.split?.(items));
  if (value === null) {
    return {
      refused: `${path} must be ${wanted}, not ${JSON.stringify(typed)}${unitHint(setting, typed)}`,
    };
  }
  const hasSuffix = setting.unit !== undefined && Number.isNaN(Number(typed));
  const warning = unitWarning(setting, typed);
  return {
    section,
    name,
    value,
    ...(hasSuffix || items !== undefined) && { toml: formatValue(value, setting) },
    ...warning !== null && { warning },
  };
}

export interface Edited {
  readonly text: string;
  /** Null if the key was unset. */
  readonly from: Value | null;
}

/**
 * Returns the text unchanged if the key already has the value. It also edits a radondb/xenon file,
 * because the advice for an outage can include `config set`.
 */
export function editSetting(text: string, wanted: Wanted): Edited | Refused {
  const edited = applyEdits(text, [wanted]);
  if ("refused" in edited) return edited;
  return { text: edited.text, from: edited.before.get(pathOf(wanted)) ?? null };
}

type EditedKeys = { readonly text: string; readonly before: DetailedConfig["values"] };

/** Edits a TOML file. The keys need to be valid only together. */
export function editSettings(text: string, wanted: readonly Wanted[]): EditedKeys | Refused {
  const edited = applyEdits(text, wanted);
  return isJsonConfig(text) && "text" in edited && edited.text !== text
    ? { refused: needsToml }
    : edited;
}

function applyEdits(text: string, wanted: readonly Wanted[]): EditedKeys | Refused {
  const before = readConfigText(text);
  if (before.kind === "wrong") return { refused: hasErrors };
  const due = wanted.filter((edit) => before.values.get(pathOf(edit)) !== edit.value);
  const edited = due.reduce(isJsonConfig(text) ? editJson : editToml, text);
  const values = new Map(due.map((edit) => [pathOf(edit), edit.value]));
  const after = readConfigText(edited);
  if (after.kind === "wrong") {
    // An error without a key is a syntax error, caused by the edit and not by the value.
    const error = after.problems.find(({ key }) => key !== "");
    if (error !== undefined) return { refused: `${displayName(error.key)}: ${error.message}` };
  } else if (
    [...before.values].every(([key, old]) => after.values.get(key) === (values.get(key) ?? old)) &&
    after.given.symmetricDifference(before.given.union(values)).size === 0
  ) return { text: edited, before: before.values };
  if (isJsonConfig(text)) return { refused: needsToml };
  const edits = due.map((edit) =>
    findSetting(pathOf(edit))?.secret ? edit.name : `${edit.name} = ${JSON.stringify(edit.value)}`
  );
  return {
    refused: `[${due[0]?.section}] uses TOML syntax that xenon cannot edit: ` +
      `set ${edits.join(", ")} there manually`,
  };
}

function editToml(text: string, wanted: Wanted): string {
  return replaceValue(text, wanted) ?? addKey(text, wanted) ?? text;
}

function editJson(text: string, wanted: Wanted): string {
  const names = [findSetting(pathOf(wanted))?.alias ?? wanted.name, wanted.name];
  return setJsonKey(text, { ...wanted, names });
}

/** The `Setting.path` of the key. */
function pathOf({ section, name }: Pick<Wanted, "section" | "name">): string {
  const path = `${section}.${name}`;
  return findSetting(path)?.path ?? path;
}

/** A TOML value on one line, such as `"a\"b"`, `'a'`, `3306` or `true`. */
const scalarValue = /"(?:[^"\\\n]|\\.)*"|'[^'\n]*'|[^\s#"'[{][^\s#]*/.source;

/** A key with its equals sign, and a value that only a comment follows. */
const keyAndValue = new RegExp(
  `^([^=#]*=\\s*)(?:${arrayValue}|${scalarValue})(?=\\s*(?:[#\\r\\n]|$))`,
);

/** Null if the key has no line of its own, or its value is a multi-line string. */
function replaceValue(
  text: string,
  { section, name, value, toml = formatValue(value) }: Wanted,
): string | null {
  const places = findPlaces(normalizeToml(text));
  const path = pathOf({ section, name });
  const line = (places.get(path) ?? places.get(displayName(path)))?.line;
  if (line === undefined) return null;
  const head = splitLines(text).slice(0, line - 1).join("");
  const [old, key] = keyAndValue.exec(text.slice(head.length)) ?? [];
  return old === undefined ? null : `${head}${key}${toml}${text.slice(head.length + old.length)}`;
}

/** Adds the key after the last one of its section. Null if the section is an inline table. */
function addKey(
  text: string,
  { section, name, value, toml = formatValue(value) }: Wanted,
): string | null {
  const end = /\r\n|\n|\r/.exec(text)?.[0] ?? "\n";
  const ended = (part: string) => /[\r\n]$/.test(part) ? part : part + end;
  const line = `${name} = ${toml}${end}`;
  const header = findPlaces(normalizeToml(text)).get(section)?.line;
  if (header === undefined) return `${ended(text)}${end}[${section}]${end}${line}`;
  const lines = splitLines(text);
  const isHeader = (line = "") => /^\s*\[/.test(line);
  if (!isHeader(lines[header - 1])) return null;
  const next = lines.findIndex((line, index) => index >= header && isHeader(line));
  const place = lines.slice(0, next < 0 ? lines.length : next)
    .findLastIndex((line) => /^\s*[^\s#]/.test(line)) + 1;
  return ended(lines.slice(0, place).join("")) + line + lines.slice(place).join("");
}

/** Each line keeps its line ending. */
function splitLines(text: string): readonly string[] {
  return text.split(/(?<=\n|\r(?!\n))/);
}
