/** Which variables `xenon cluster set` accepts, and the text form of its list. */
import { quoteString } from "./quote.ts";
import { isReserved, quoteVariable, type Setting } from "./sysvars.ts";

/** Unquoted values by lower-case name. */
export type Variables = Readonly<Record<string, string>>;

/** With another value of one of these, the same statement reads or writes other data. */
export const resultVariables: readonly string[] = [
  ...["sql_mode", "time_zone", "collation_server", "transaction_isolation"],
  ...["autocommit", "explicit_defaults_for_timestamp", "group_concat_max_len", "lc_time_names"],
  ...["div_precision_increment", "default_week_format", "block_encryption_mode"],
  ...["auto_increment_increment", "innodb_strict_mode"],
];

/** Doctor and the node details list these even if they are equal on all members. */
export const mainVariables: readonly string[] = [
  ...["sql_mode", "time_zone", "system_time_zone", "character_set_server", "collation_server"],
  ...["transaction_isolation", "max_allowed_packet", "max_connections"],
];

const refused: Readonly<Record<string, readonly RegExp[]>> = {
  "is managed by xenon, or a failover depends on it": [
    /^(enforce_gtid_consistency|sync_binlog|innodb_flush_log_at_trx_commit|event_scheduler)$/,
    /^(binlog_(format|error_action|order_commits|group_commit_sync_delay)|log_error_.*)$/,
    /^(replica|slave)_(net_timeout|exec_mode|type_conversions|parallel_type|preserve_commit_order|max_allowed_packet)$/,
    /^(clone|group_replication|relay_log)_|_(read_only|skip_counter|info_repository)$/,
  ],
  "would also reset the collation: set collation_server instead": [/^character_set_server$/],
  "identifies one server": [/^(server_id|auto_increment_offset)$/],
  "names a file or runs code": [
    /dir$|_(file|filename|path|directory|directories)$|^init_|debug/,
  ],
  "concerns keys or could lock the agents out": [
    /(^|_)(ssl|tls)_|^(keyring|authentication|audit)_|(password|pwd|secret|token)$|encrypt(ion)?$/,
    /^(default_password_lifetime|mandatory_roles|require_secure_transport)$/,
  ],
  "starts an action and is no setting": [/_(now|abort)$/],
};

/** The read-only variables that only tune a server. Others can make its data or address unusable. */
const tuning = [
  /^innodb_(\w+_(threads|instances)|page_cleaners|open_files|autoinc_lock_mode|flush_method)$/,
  /^innodb_(log_file_size|log_files_in_group|(log|sort)_buffer_size|buffer_pool_chunk_size)$/,
  /^innodb_(rollback_on_timeout|numa_interleave|use_native_aio|adaptive_hash_index_parts)$/,
  /^((innodb_)?ft|ngram)_\w+_(size|len|limit)$|^performance_schema_\w*_(size|length)$/,
  /^(back_log|open_files_limit|table_open_cache_instances|max_digest_length|large_pages)$/,
];

export function isStaticTuning(name: string): boolean {
  return tuning.some((pattern) => pattern.test(name));
}

/** Values are written to option files and to the list, so they have no quotes or separators. */
export function variableRefusal(name: string, value: string): string | null {
  if (!/^[a-z]\w{0,63}(\.\w{1,64})?$/.test(name)) return "a name is invalid: expected NAME=VALUE";
  if (isReserved(name)) return `${name} is managed by xenon`;
  const [reason] =
    Object.entries(refused).find(([, all]) => all.some((pattern) => pattern.test(name))) ??
      [];
  if (reason !== undefined) return `${name} ${reason}`;
  if (/^default$/i.test(value)) return `to restore ${name}, run xenon cluster set --reset ${name}`;
  const plain = name === "time_zone" ? /^[\w+-][\w:+/-]*$/ : /^[\w.,:=%+-]*$/;
  return plain.test(value)
    ? null
    : `the value of ${name} must be a number, a word or a list of words`;
}

/** Reads `NAME=VALUE` as in an option file: with dashes, quotes, or a size such as 8G. */
export function parseVariables(entries: readonly string[]): Variables {
  return Object.fromEntries(entries.map((entry) => {
    const [name = "", ...rest] = entry.split("=");
    const value = rest.join("=").trim().replace(/^(["'])(.*)\1$/, "$2");
    const [, digits, unit = ""] = /^(\d+)([KMGT])B?$/.exec(value.toUpperCase()) ?? [];
    const size = digits && String(BigInt(digits) * 1024n ** BigInt(" KMGT".indexOf(unit)));
    return [name.trim().toLowerCase().replaceAll("-", "_"), size ?? value];
  }));
}

/** A value such as "mrr=off" changes one flag, so the flags of an earlier value stay in the list. */
export function mergeVariables(before: Variables, added: Variables): Variables {
  const merged = Object.entries(added).map(([name, value]) => {
    const flags = [before[name] ?? "", value].flatMap((list) => list.split(","));
    const areFlags = flags.every((flag) => flag.includes("="));
    return [name, areFlags ? formatVariables(parseVariables(flags)).join() : value];
  });
  return { ...before, ...Object.fromEntries(merged) };
}

export function formatVariables(variables: Variables): readonly string[] {
  return Object.entries(variables).map((entry) => entry.join("=")).sort();
}

export function assignment(name: string, value: string): string {
  const bare = /^(-?\d+(\.\d+)?|true|false)$/i.test(value);
  return `${quoteVariable(name)} = ${bare ? value : quoteString(value)}`;
}

/** The lines of an option file that set a variable; its own comes first. */
export function optionLines(name: string, value = ""): readonly [Setting, ...Setting[]] {
  const own = { name: name === "time_zone" ? "default_time_zone" : name, value };
  if (name !== "collation_server") return [own];
  return [own, { name: "character_set_server", value: value.replace(/_.*/, "") }];
}
