/**
 * Reads MySQL variables: those that should be equal on all members, for the node details of the
 * API, and those of the applier.
 */
import { integer, rowsOf, text } from "../../../../mysql/sql/rows.ts";
import type { Config } from "../../../config/config_shape.ts";
import { readFiles, ServerSession } from "./server_changes.ts";
import { applierQueries, type ApplierSettings } from "../../../../mysql/plans/plan_applier.ts";
import type { Version } from "../../../../mysql/version.ts";
import type { Context } from "../../context.ts";
import { namesWhere } from "../../../../mysql/variables/table.ts";

/** A fixed list, because other variables may contain passwords. Those that a version lacks are left out. */
const names = [
  ...namesWhere(({ listed }) => listed),
  ...["version", "lower_case_table_names", "innodb_buffer_pool_size"],
  ...["innodb_flush_log_at_trx_commit", "sync_binlog", "require_secure_transport"],
  ...["binlog_format", "binlog_row_image", "binlog_expire_logs_seconds", "gtid_mode"],
];

export async function readComparedVariables(config: Config): Promise<Record<string, string>> {
  const quoted = names.map((name) => `'${name}'`).join(", ");
  const sql = `SHOW GLOBAL VARIABLES WHERE Variable_name IN (${quoted})`;
  const rows = await ServerSession.use(config, ({ query }) => query(sql));
  return Object.fromEntries(rows.map((row) => [text(row, "Variable_name"), text(row, "Value")]));
}

/** Reads the applier's variables, and which of them an operator has set anywhere. */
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
