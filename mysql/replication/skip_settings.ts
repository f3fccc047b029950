/** The settings with which a replica records a transaction as executed without applying all of it. */
import { has } from "../capabilities.ts";
import { type Row, text } from "../sql/rows.ts";
import type { Version } from "../version.ts";

export interface SkipSetting {
  readonly name: string;
  readonly value: string;
  readonly fix: string;
}

/** By the end of the name. The skip counter is missing because it has no effect with GTIDs. */
const variables = {
  skip_errors: { skips: /^(?!OFF$)./i, safeValue: null },
  exec_mode: { skips: /IDEMPOTENT/i, safeValue: "STRICT" },
  type_conversions: { skips: /ALL_LOSSY/i, safeValue: "ALL_NON_LOSSY" },
};

/** The columns of a poll that `skipSettingsOf` reads. */
export function skipSettingColumns(version: Version): readonly string[] {
  return Object.keys(variables).map((end) => `@@GLOBAL.${nameOf(version, end)} AS ${end}`);
}

/** Without replication filters, which make a server ineligible. `channel` is its replica status. */
export function skipSettingsOf(
  version: Version,
  settings: Row,
  channel: Row = {},
): readonly SkipSetting[] {
  const found = Object.entries(variables).flatMap(([end, { skips, safeValue }]) => {
    const [name, value] = [nameOf(version, end), text(settings, end, "")];
    const apply = safeValue === null ? "restart MySQL" : `run SET GLOBAL ${name} = '${safeValue}'`;
    const fix = `remove it from my.cnf and the persisted variables, and ${apply}`;
    return skips.test(value) ? [{ name, value, fix }] : [];
  });
  const value = text(channel, "Replicate_Ignore_Server_Ids", "");
  const fix = "set IGNORE_SERVER_IDS = () on the replication channel";
  return value === "" ? found : [...found, { name: "IGNORE_SERVER_IDS", value, fix }];
}

function nameOf(version: Version, end: string): string {
  return `${has(version, "variables with replica and source") ? "replica" : "slave"}_${end}`;
}
