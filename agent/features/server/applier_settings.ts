/** Reads the applier's variables, and which of them an operator has set anywhere. */
import { applierQueries, type ApplierSettings } from "../../../mysql/plans/plan_applier.ts";
import { integer, rowsOf, text } from "../../../mysql/sql/rows.ts";
import type { Version } from "../../../mysql/version.ts";
import { readFiles } from "./server_changes.ts";
import type { Context } from "../../base/context.ts";

export async function readApplierSettings(
  { config, query }: Pick<Context, "config" | "query">,
  version: Version,
): Promise<ApplierSettings> {
  const queries = applierQueries(version);
  const rows = async (sql: string | null) => sql === null ? [] : rowsOf(await query(sql));
  // The files may have been edited since the server started.
  const { written } = await readFiles(config, version);
  const { leaderSysvars, followerSysvars } = config.mysql;
  const temporary = await rows(queries.temporaryTables);
  const values = await rows(queries.values);
  return {
    values: Object.fromEntries(values.map((row) => [text(row, "name"), text(row, "value")])),
    explicit: new Set([
      // An option can also be turned off by a prefix.
      ...[...written.keys()].map((name) => name.replace(/^(skip|disable)_(?=\w+_order$)/, "")),
      ...[...leaderSysvars.settings, ...followerSysvars.settings].map(({ name }) => name),
      ...(await rows(queries.explicit)).map((row) => text(row, "name")),
    ]),
    hasTemporaryTables: temporary.some((row) => integer(row, "Value") > 0),
  };
}
