/** Converts a radondb/xenon JSON configuration to TOML, and lists every difference. */
import {
  describeConfigMessage,
  parseConfig,
  type ReplacedPath,
} from "../../agent/config/config.ts";
import { renderSettings } from "../../agent/config/toml_text.ts";
import { convertSettings } from "../../agent/config/json_config.ts";

export interface Converted {
  readonly toml: string;
  /** Settings that were dropped, ignored, changed or assumed. */
  readonly notes: readonly string[];
  /** Errors that must be corrected before the result is used. */
  readonly problems: readonly string[];
}

export function convertConfig(
  json: unknown,
  { withSecrets, keepsHooks, replaced = [] }: {
    readonly withSecrets: boolean;
    readonly keepsHooks?: boolean;
    /** The paths that an agent with the JSON file uses on this host. */
    readonly replaced?: readonly ReplacedPath[];
  },
): Converted {
  const { settings, notes, problems } = convertSettings(json, keepsHooks);
  if (settings.size === 0) return { toml: "", notes, problems };
  for (const { key, used } of replaced) settings.set(key, used);
  notes.push(...replaced.map(({ key, used }) => `${key}: set to ${used}, as used on this host`));
  const checked = parseConfig(renderSettings(settings));
  const messages = checked.kind === "config" ? checked.warnings : checked.problems;
  const lines = messages.map((message) =>
    describeConfigMessage("", { ...message, line: 0 }).trim()
  );
  const shown = new Map(settings);
  for (const path of ["mysql.passwd", "replication.passwd"]) {
    if (withSecrets || (settings.get(path) ?? "") === "") continue;
    shown.delete(path);
    notes.push(`${path}: passwords are not printed: use --to FILE`);
  }
  return {
    toml: renderSettings(shown, "Converted from a radondb/xenon JSON configuration."),
    notes: checked.kind === "config" ? [...notes, ...lines] : notes,
    problems: checked.kind === "config" ? problems : [...problems, ...lines],
  };
}
