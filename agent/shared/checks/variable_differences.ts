/** Compares the global variables of the members, for doctor. Pure. */
import { createHash } from "node:crypto";
import type { Config } from "../../base/config/config_shape.ts";
import type { ServerSettingFacts } from "./host_facts.ts";
import { type Finding, passed } from "../../base/schemas/checks.ts";
import { mainVariables, resultVariables } from "../../../mysql/sql/cluster_variables.ts";

type Variables = Readonly<Record<string, string>>;

/** The variables that are not compared. */
const mayDiffer = anyOf(
  // Identity, addresses and build
  /^(server_id|server_uuid|hostname|build_id|report_.*|version.*|innodb_version)$/,
  /(^|_)(port|socket|address)$|^auto_increment_offset$/,
  // Files
  /dir$|_(file|filename|path|basename|directory|directories)$/,
  /^(log_error|log_bin_index|relay_log|relay_log_index|secure_file_priv)$/,
  /ssl_(ca|capath|cert|crl|crlpath|key)$/,
  // State, and what the agent sets or checks by role
  /^(gtid_(executed|owned|purged)|(super_)?read_only|offline_mode|event_scheduler)$/,
  /^(rpl_semi_sync|clone)_|^skip_(replica|slave)_start$|^binlog_group_commit_sync_delay$/,
  /^(replica|slave)_(net_timeout|parallel_workers|parallel_type|preserve_commit_order)$/,
  /^(log_error_verbosity|performance_schema_show_processlist|innodb_thread_sleep_delay)$/,
  // Possible secrets
  /(password|passwd|pwd|secret|token|auth|(?<!primary)_key|_key_id)$|^keyring_/,
);

/** Background warming changes these for minutes at a time. */
const changedByWarming = /^innodb_(old_blocks|buffer_pool_dump)_pct$/;

/** A difference in one of these is a warning, because applications or replication notice it. */
const changesBehavior = anyOf(
  new RegExp(`^(${resultVariables.join("|")})$`),
  /^(sql|character_set|collation|transaction|tx|default|lc|ft|ngram|auto_increment)_/,
  /time_zone$|^(wait|interactive|(innodb_)?lock_wait)_timeout$|^innodb_ft_.*(token_size|stopword)/,
  /^max_(allowed_packet|execution_time|join_size|sort_length|sp_recursion_depth)$/,
  /^(completion_type|foreign_key_checks|unique_checks|cte_max_recursion_depth)$/,
  /^(init_connect|local_infile|require_secure_transport|partial_revokes|mandatory_roles)$/,
  /^(binlog_format|binlog_row_(image|metadata)|log_bin_trust_function_creators)$/,
  /^innodb_(autoinc_lock_mode|default_row_format|rollback_on_timeout)$/,
);

const valueCharactersMax = 1_500;

/** What a member reports for the comparison. */
export function comparedVariables(server: ServerSettingFacts, { mysql }: Config): Variables {
  const byRole = [...mysql.leaderSysvars.settings, ...mysql.followerSysvars.settings];
  const compared = [...server.variables].filter(([name]) =>
    !mayDiffer.test(name) && !byRole.some((setting) => setting.name === name) &&
    !(mysql.warmIntervalMs > 0 && changedByWarming.test(name))
  );
  return Object.fromEntries(compared.map(([name, value]) => [name, shown(name, value)]));
}

/** SQL and URLs may contain secrets, and viewers can read the result. */
function shown(name: string, value: string): string {
  const hidden = value.length > valueCharactersMax || value.includes("://") ||
    name.startsWith("init_") && value !== "";
  if (!hidden) return value;
  return `(hidden, checksum ${createHash("sha256").update(value).digest("hex").slice(0, 4)})`;
}

/** A variable that a member does not report never counts against it. */
export function* compareVariables(
  members: readonly { readonly id: string; readonly variables: Variables }[],
): Iterable<Finding> {
  for (const about of new Set(members.flatMap(({ variables }) => Object.keys(variables)))) {
    const byValue = Map.groupBy(members, ({ variables }) => variables[about]);
    byValue.delete(undefined);
    const values = [...byValue].map(([value, nodes]) =>
      `${JSON.stringify(value)} on ${nodes.map(({ id }) => id).join(" and ")}`
    );
    if (values.length > 1) {
      yield {
        name: "setting_differs",
        about,
        severity: changesBehavior.test(about) ? "warning" : "note",
        message: `${about} is ${values.join(", ")}, so it changes after a failover`,
        fix: `set the same ${about} on all members; a persisted value overrides my.cnf`,
      };
    } else if (mainVariables.includes(about)) {
      yield { name: "setting_differs", ...passed(`${about} is the same everywhere`, about) };
    }
  }
}

function anyOf(...patterns: readonly RegExp[]): RegExp {
  return new RegExp(patterns.map(({ source }) => source).join("|"));
}
