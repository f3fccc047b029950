/** The rows of the table that xenon overrides in its own sessions, and leaves alone for clients. */
import { behavior, inherited, results, type Row } from "./entry.ts";

const misread = { reason: "xenon's statements mean something else" };
const uncommitted = { reason: "a term marker does not commit, or its session ends" };
const unchecked = { reason: "a comparison or a copied table is inconsistent" };
const cutShort = { reason: "a query is aborted, or its result is truncated" };
const timedOut = { reason: "a connection or a wait for a lock ends early" };
const materialized = { reason: "a query copies a whole table to a temporary one" };
const unparsed = { reason: "output that xenon parses or compares has another form" };
const redefined = { reason: "a copied table is refused, or gets another definition" };

export const overridden: readonly Row[] = [
  ["sql_mode", { ...misread, ...results, listed: true }],
  ["time_zone", { ...misread, ...results, listed: true, replayed: true }],
  ["character_set_client character_set_results collation_connection sql_auto_is_null", {
    ...misread,
    ...inherited,
  }],
  ["character_set_client_handshake", { ...misread, option: true }],
  ["autocommit", { ...uncommitted, ...results }],
  ["completion_type", { ...uncommitted, ...inherited }],
  ["transaction_isolation", { ...unchecked, ...results, listed: true }],
  ["foreign_key_checks unique_checks", { ...unchecked, ...inherited }],
  ["innodb_table_locks", unchecked],
  ["group_concat_max_len", { ...cutShort, ...results, replayed: true }],
  ["max_sort_length", { ...cutShort, ...inherited, replayed: true }],
  ["max_execution_time max_join_size sql_big_selects", {
    ...cutShort,
    ...behavior,
  }],
  ["sql_safe_updates sql_select_limit", { ...cutShort, ...inherited }],
  ["sort_buffer_size", cutShort],
  ["innodb_lock_wait_timeout lock_wait_timeout wait_timeout", { ...timedOut, ...behavior }],
  ["net_read_timeout net_write_timeout", timedOut],
  ["sql_buffer_result", { ...materialized, ...behavior }],
  ["optimizer_switch", materialized],
  ["lc_messages sql_quote_show_create", { ...unparsed, ...behavior }],
  [
    `show_create_table_verbosity show_gipk_in_create_table_and_information_schema
    terminology_use_previous`,
    unparsed,
  ],
  ["explicit_defaults_for_timestamp", { ...redefined, ...results, replayed: true }],
  ["restrict_fk_on_non_standard_key sql_generate_invisible_primary_key sql_require_primary_key", {
    ...redefined,
    ...inherited,
  }],
  ["old_alter_table", redefined],
  ["thread_pool_high_prio_mode thread_pool_high_priority_connection", {
    reason: "polls wait behind blocked clients, and the server looks frozen",
  }],
];
