/** The MySQL variables that should be equal on all members, for the node details of the API. */
import { text } from "../../../mysql/sql/rows.ts";
import type { Config } from "../../base/config/config_shape.ts";
import { ServerSession } from "./server_changes.ts";

/** A fixed list, because other variables may contain passwords. Those that a version lacks are left out. */
const names = [
  ...["version", "sql_mode", "time_zone", "system_time_zone", "character_set_server"],
  ...["collation_server", "transaction_isolation", "lower_case_table_names", "max_allowed_packet"],
  ...[
    "max_connections",
    "innodb_buffer_pool_size",
    "innodb_flush_log_at_trx_commit",
    "sync_binlog",
  ],
  ...["binlog_format", "binlog_row_image", "binlog_expire_logs_seconds", "gtid_mode"],
  "require_secure_transport",
];

export async function readVariables(config: Config): Promise<Record<string, string>> {
  const sql = `SHOW GLOBAL VARIABLES WHERE Variable_name IN (${
    names.map((name) => `'${name}'`).join(", ")
  })`;
  const rows = await ServerSession.use(config, ({ query }) => query(sql));
  return Object.fromEntries(rows.map((row) => [text(row, "Variable_name"), text(row, "Value")]));
}
