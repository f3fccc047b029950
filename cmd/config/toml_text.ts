/** Renders settings as the text of a configuration file. */
import { sectionNames, settings as declared } from "../../agent/exports/config.ts";

export type TomlValue = string | number | boolean;

/** `section.key` to value. */
export type Settings = ReadonlyMap<string, TomlValue>;

/** Uses the order of config.example.toml, and omits unknown keys. */
export function renderSettings(settings: Settings, { head, comments = {} }: {
  /** Comment lines for the top of the file, without `#`. */
  readonly head: readonly string[];
  /** A comment for a `section.key` or a section. */
  readonly comments?: Readonly<Record<string, string>>;
}): string {
  const lines = head.map((line) => `# ${line}`.trimEnd());
  for (const section of sectionNames) {
    const present = declared.filter((one) => one.section === section && settings.has(one.path));
    const about = comments[section];
    if (present.length === 0 && about === undefined) continue;
    lines.push("", ...(about === undefined ? [] : [`# ${about}`]), `[${section}]`);
    for (const { path, name, alias } of present) {
      if (comments[path] !== undefined) lines.push(`# ${comments[path]}`);
      lines.push(`${alias ?? name} = ${tomlValue(settings.get(path) ?? "")}`);
    }
  }
  return `${lines.join("\n")}\n`;
}

/** A JSON string is valid TOML, except that TOML also requires DEL to be escaped. */
function tomlValue(value: TomlValue): string {
  return JSON.stringify(value).replaceAll("\u007f", "\\u007f");
}
