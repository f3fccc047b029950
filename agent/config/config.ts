/**
 * Parses the TOML configuration into a `Config`, and reports all errors at once, each with its line
 * and a fix. Pure: the files that the configuration refers to are read elsewhere.
 */
import { parse, TomlError } from "smol-toml";
import type { Value } from "./config_key.ts";
import { findPlaces, type Place } from "./config_places.ts";
import { checkRules } from "./config_rules.ts";
import {
  displayName,
  findSetting,
  keyNames,
  retiredKeys,
  sectionNames,
  settings,
} from "./config_schema.ts";
import { type Config, shapeConfig, type Values } from "./config_shape.ts";
import { explainSyntax, normalizeToml, readValue, unitHint, unitWarning } from "./config_typing.ts";
import { nearestName } from "./nearest_name.ts";
import { convertSettings, isJsonConfig } from "./json_config.ts";
import { parseLenientJson } from "./lenient_json.ts";
import { renderSettings } from "./toml_text.ts";
import { isRecord } from "../../lib/json.ts";
import { isTooDeep, tooDeep, whyTooLong } from "./limits.ts";

/** A configuration file: its absolute path and its unparsed text. */
export interface FoundConfig {
  readonly path: string;
  readonly text: string;
  /** For a radondb/xenon file: this process could not manage the address that its hooks move. */
  readonly keepsHooks?: boolean;
  /** Why a test of sudo has kept them. */
  readonly hooksWarning?: string;
  readonly paths?: HostPaths | undefined;
}

/** While the setting has the value `written`, this host uses the path `used`. */
export interface ReplacedPath {
  readonly key: string;
  readonly written: string;
  readonly used: string;
}

/** What agent/state/config_paths.ts has decided about relative and default paths. */
export interface HostPaths {
  readonly replaced: readonly ReplacedPath[];
  /** Why the state directory is unknown. */
  readonly problem?: string;
  /** No earlier state was found, but a relative path may have put one anywhere. */
  readonly isGuess?: boolean;
}

/** Errors and warnings about the files that a configuration refers to. */
export interface FileFindings {
  readonly problems: readonly string[];
  readonly warnings: readonly string[];
  /** A warning that systemd also starts MySQL. */
  readonly unit?: string;
}

/** A message about one key. */
export interface ConfigMessage extends Place {
  /** `section.key`, a section, or "" for the whole file. */
  readonly key: string;
  readonly message: string;
}

export function aboutFile(message: string): ConfigMessage {
  return { line: 0, column: 0, key: "", message };
}

interface Valid {
  readonly kind: "config";
  readonly config: Config;
  readonly warnings: readonly ConfigMessage[];
}
type Invalid = { readonly kind: "wrong"; readonly problems: readonly ConfigMessage[] };

export interface DetailedConfig extends Valid {
  readonly values: Values;
  /** The keys that the file sets. */
  readonly given: ReadonlySet<string>;
  readonly paths?: HostPaths;
}

export type ConfigResult = Valid | Invalid;
export type DetailedResult = DetailedConfig | Invalid;

export function parseConfig(text: string, keepsHooks = false): ConfigResult {
  const read = readConfigText(text, keepsHooks);
  if (read.kind === "wrong") return read;
  return { kind: "config", config: read.config, warnings: read.warnings };
}

/** Parses a file of this host, with the paths that are used here. */
export function readFoundConfig({ text, keepsHooks, paths }: FoundConfig): DetailedResult {
  const read = readConfigText(text, keepsHooks);
  if (read.kind === "wrong" || paths === undefined) return read;
  const values = new Map(read.values);
  for (const { key, written, used } of paths.replaced) {
    if ((values.get(key) ?? "") === written) values.set(key, used);
  }
  return { ...read, config: shapeConfig(values, read.given), values, paths };
}

/** Like `parseConfig`, and also returns the raw values. */
export function readConfigText(typed: string, keepsHooks = false): DetailedResult {
  if (isJsonConfig(typed)) return readJsonConfig(typed, keepsHooks);
  const tooLong = whyTooLong(typed);
  if (tooLong !== null) return { kind: "wrong", problems: [aboutFile(tooLong)] };
  const text = normalizeToml(typed);
  const document = parseToml(text);
  if ("problem" in document) return { kind: "wrong", problems: [document.problem] };
  const places = findPlaces(text);
  const problems: ConfigMessage[] = [];
  const warnings: ConfigMessage[] = [];
  const report = (list: ConfigMessage[], key: string, message: string) => {
    const place = places.get(key) ?? places.get(displayName(key)) ??
      places.get(key.split(".")[0] ?? "") ?? { line: 0, column: 0 };
    list.push({ ...place, key, message });
  };
  const values = new Map<string, Value | null>(
    settings.map((setting) => [setting.path, setting.fallback]),
  );
  const given = new Set<string>();
  const take = (section: string, name: string, written: unknown) => {
    const path = `${section}.${name}`;
    const setting = findSetting(path);
    if (Object.hasOwn(retiredKeys, path)) {
      return report(warnings, path, `Has no effect (${retiredKeys[path]}); remove the line`);
    }
    if (setting === undefined) {
      const hint = sectionHint(name) ?? suggestion(name, keyNames(section));
      return report(problems, path, `Unknown key${hint}`);
    }
    if (given.has(setting.path)) {
      return report(problems, setting.path, `Also set by its old name: remove ${setting.alias}`);
    }
    given.add(setting.path);
    // An invalid value keeps its default, so that the other keys can still be checked.
    const value = readValue(setting, written);
    if (value !== null) {
      const warning = unitWarning(setting, written);
      if (warning !== null) report(warnings, setting.path, warning);
      return values.set(setting.path, value);
    }
    const found = setting.secret ? "another kind of value" : JSON.stringify(written).slice(0, 60);
    report(
      problems,
      setting.path,
      `Expected ${setting.wanted}, found ${found}${unitHint(setting, written)}`,
    );
  };
  for (const [section, keys] of Object.entries(document.sections)) {
    if (!isTable(keys)) {
      report(problems, section, `Key is outside any section${sectionHint(section) ?? ""}`);
    } else if (!sectionNames.includes(section)) {
      report(problems, section, `Unknown section${suggestion(section, sectionNames)}`);
    } else for (const [name, written] of Object.entries(keys)) take(section, name, written);
  }
  const invalid = new Set(problems.map(({ key }) => key));
  const config = shapeConfig(values, given);
  for (const { key, message, severity, among } of checkRules({ config, values, given })) {
    if ([key, ...among].some((name) => invalid.has(name))) continue;
    report(severity === "problem" ? problems : warnings, key, message);
  }
  const byLine = (left: ConfigMessage, right: ConfigMessage) => left.line - right.line;
  return problems.length > 0
    ? { kind: "wrong", problems: problems.sort(byLine) }
    : { kind: "config", config, values, given, warnings: warnings.sort(byLine) };
}

/** Accepts a radondb/xenon file that converts without corrections. */
function readJsonConfig(text: string, keepsHooks: boolean): DetailedResult {
  const json = parseLenientJson(text);
  if (json.kind === "excessive") return { kind: "wrong", problems: [aboutFile(json.message)] };
  if (json.kind === "wrong") {
    const { line, column } = json;
    return { kind: "wrong", problems: [{ ...aboutFile("Invalid JSON"), line, column }] };
  }
  const converted = convertSettings(json.value, keepsHooks);
  const read = readConfigText(renderSettings(converted.settings));
  // Their positions refer to the converted text.
  const messages = (read.kind === "wrong" ? read.problems : read.warnings).map((message) => ({
    ...message,
    line: 0,
    column: 0,
  }));
  const problems = converted.problems.map(aboutFile);
  if (read.kind === "wrong") return { ...read, problems: [...problems, ...messages] };
  if (problems.length > 0) return { kind: "wrong", problems };
  const note =
    'Read as a radondb/xenon file: "xenon config convert" lists the ignored and assumed settings';
  return { ...read, warnings: [aboutFile(note), ...messages] };
}

/** `xenon.toml:12:1 raft.heartbeat-timeout: message`. */
export function describeConfigMessage(
  fileName: string,
  { line, column, key, message }: ConfigMessage,
): string {
  const place = line > 0 ? `:${line}:${column}` : "";
  return `${fileName}${place} ${key === "" ? "" : `${displayName(key)}: `}${message}`;
}

type Table = Readonly<Record<string, unknown>>;

function parseToml(
  text: string,
): { readonly sections: Table } | { readonly problem: ConfigMessage } {
  const problem = (message: string, { line, column } = { line: 0, column: 0 }) => ({
    problem: { ...aboutFile(message), line, column },
  });
  if (text.trim() === "") {
    return problem("File is empty: restore it, or write a new one with xenon init");
  }
  try {
    const sections = parse(text);
    return isTooDeep(sections) ? problem(tooDeep) : { sections };
  } catch (error) {
    if (!(error instanceof TomlError)) throw error;
    return problem(explainSyntax(text, error), error);
  }
}

function sectionHint(name: string): string | null {
  const section = sectionNames.find((section) => findSetting(`${section}.${name}`) !== undefined);
  return section === undefined ? null : `, it belongs in [${section}]`;
}

function suggestion(word: string, known: readonly string[]): string {
  const nearest = nearestName(word, known);
  return nearest === null ? `, expected one of ${known.join(", ")}` : `, did you mean ${nearest}?`;
}

function isTable(value: unknown): value is Table {
  return isRecord(value) &&
    !(value instanceof Date);
}
