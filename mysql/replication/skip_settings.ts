/** The settings with which a replica records a transaction as executed without applying all of it. */
import { has } from "../capabilities.ts";
import { type Row, text } from "../sql/rows.ts";
import { entryOf, namesWhere, problemWith } from "../variables/table.ts";
import type { Version } from "../version.ts";

export interface SkipSetting {
  readonly name: string;
  readonly value: string;
  readonly fix: string;
}

/** By the end of the name. The skip counter is missing because it has no effect with GTIDs. */
const ends = namesWhere(({ check }) => check === "replica_skips_changes")
  .map((name) => name.replace("replica_", ""));

/** The columns of a poll that `skipSettingsOf` reads. */
export function skipSettingColumns(version: Version): readonly string[] {
  return ends.map((end) => `@@GLOBAL.${nameOf(version, end)} AS ${end}`);
}

/** Without replication filters, which make a server ineligible. `channel` is its replica status. */
export function skipSettingsOf(
  version: Version,
  settings: Row,
  channel: Row = {},
): readonly SkipSetting[] {
  const found = ends.flatMap((end) => {
    const name = nameOf(version, end);
    const value = text(settings, end, "");
    const { value: safeValue = null } = entryOf(name);
    const apply = safeValue === null ? "restart MySQL" : `run SET GLOBAL ${name} = '${safeValue}'`;
    const fix = `remove it from my.cnf and the persisted variables, and ${apply}`;
    return problemWith(name, value) === null ? [] : [{ name, value, fix }];
  });
  const value = text(channel, "Replicate_Ignore_Server_Ids", "");
  const fix = "set IGNORE_SERVER_IDS = () on the replication channel";
  return value === "" ? found : [...found, { name: "IGNORE_SERVER_IDS", value, fix }];
}

function nameOf(version: Version, end: string): string {
  return `${has(version, "variables with replica and source") ? "replica" : "slave"}_${end}`;
}
