/** Renders settings as the text of a configuration file. */
import { formatValue } from "./config_key.ts";
import { sectionNames, settings as declared } from "./config_schema.ts";

export type TomlValue = string | number | boolean;

/** `section.key` to value. */
export type Settings = ReadonlyMap<string, TomlValue>;

/** Uses the order of config.example.toml, and omits unknown keys. `head` becomes a comment. */
export function renderSettings(settings: Settings, head?: string): string {
  const lines = head === undefined ? [] : [`# ${head}`];
  for (const section of sectionNames) {
    const present = declared.filter((setting) =>
      setting.section === section && settings.has(setting.path)
    );
    if (present.length > 0) lines.push("", `[${section}]`);
    for (const setting of present) {
      const { path, name } = setting;
      lines.push(`${name} = ${formatValue(settings.get(path) ?? "", setting)}`);
    }
  }
  return `${lines.join("\n")}\n`;
}
