/**
 * The MySQL names that xenon uses: those in every supported release, and the others with their
 * capability in mysql/capabilities.ts. The lists were checked against the sources of MySQL 5.7.18
 * and 8.0.40. A name in neither list fails the test until it is looked up and added.
 */
import type { Capability } from "../../mysql/capabilities.ts";

const list = (text: string): readonly string[] => text.trim().toLowerCase().split(/\s+/);

/** Keywords, functions, tables, columns and variables; case-insensitive. */
export const everywhere: ReadonlySet<string> = new Set([
  ...list(`
    account add all alter and as attribute begin binary binlog relaylog grantee privilege_type replace root by change commit connection convert create
    data database databases definer delete desc directory disable distinct drop enable escape escaped event
    events exists fields files for from global grant grants group having host identified if in insert install instance
    into io_thread is join key kill left like limit lock log logs mysql no not null off on option or order
    outfile plugin plugins primary process processlist purge query regexp reload replication require reset rotate
    routine select session set show soname sql_thread ssl start status stop straight_join tables temporary to
    transaction union unlock user using utf8mb4 values variables view with where x509`),
  ...list(`
    coalesce concat concat_ws convert_tz count current_user group_concat gtid_subtract
    json_contains_path json_extract
    interval second max min now quote sha2 substring_index sum timestamp unix_timestamp utc_timestamp version wait_for_executed_gtid_set`),
  ...list(`
    events_statements_current session_status global_variables information_schema innodb_trx metadata_locks
    performance_schema replication_applier_status_by_coordinator replication_applier_status_by_worker
    replication_connection_status replication_applier_status session_account_connect_attrs threads user_privileges
    func time_zone_name
    user_variables_by_thread table_handles external_lock`),
  ...list(`
    expire hex never password password_expired timestampdiff date_format ssl_type
    account_locked attr_name attr_value authentication_string channel channel_name character_set_client
    collation_connection command end_event_id event_name event_schema execute_at extent_size file_id file_size
    id info last_altered last_error_message last_error_number lock_type name nesting_event_level object_type
    on_completion owner_thread_id password_last_changed plugin_library plugin_name plugin_status
    privilege_type processlist_command processlist_host processlist_id processlist_info processlist_time
    processlist_user received_transaction_set processlist_state owner_event_id digest_text object_schema
    object_name lock_status
    repl_slave_priv service_state space state super_priv thread_id time time_zone timer_wait total_extents
    trx_id trx_mysql_thread_id trx_query trx_state trx_rows_modified trx_started space_type table_id variable_name variable_value`),
  ...list(`
    enabled event_id events_statements_history events_transactions_current full localhost log_bin_index
    message_text mysql_errno setup_consumers setup_instruments sql_text type xid_gtrid`),
  ...list(`
    automatic filter foreign_key_checks in_use open plugin_type replicate_ignore_table
    replicate_wild_do_table replicate_wild_ignore_table`),
  ...list(`
    digest events_statements_summary_by_digest first_seen floor from_unixtime last_seen lower
    performance_schema_digests_size update_time event_scheduler count_star
    events_statements_summary_global_by_event_name`),
  ...list(`
    function procedure real returns time_zone_id time_zone_transition time_zone_transition_type use`),
  ...list(`engines local sleep support`),
  ...list(
    `enabled_ssl slave_master_info ssl_verify_server_cert table_schema user_name user_password`,
  ),
  ...list(`db ssl_ca ssl_cert ssl_key`),
  ...list(
    `member_state replication_group_members schema_name schemata log_error_verbosity uninstall warn off_permissive on_permissive`,
  ),
  ...list(`
    base cascade checksum constraint_schema delete_rule engine lock_wait_timeout read
    referenced_table_name referential_constraints table table_name table_schema table_type
    unique_constraint_schema update_rule referenced_table_schema`),
  ...list(`connection_type key_column_usage session_connect_attrs status_by_thread`),
  ...list(`
    cast char character create_options file_name file_type flag innodb innodb_system json_array
    tablespace upper value slave_parallel_workers slave_preserve_commit_order`),
  ...list(`
    autocommit bind_address character_set_filesystem character_set_server collation_server completion_type
    datadir enforce_gtid_consistency gtid_executed gtid_mode gtid_next gtid_owned gtid_purged hostname
    init_connect innodb_data_file_path innodb_fast_shutdown innodb_flush_log_at_trx_commit innodb_page_size
    log_bin log_bin_basename log_error lower_case_table_names max_connections max_execution_time
    max_join_size net_write_timeout offline_mode performance_schema_session_connect_attrs_size pid_file plugin_dir port read_only
    innodb_read_only innodb_buffer_pool_size innodb_buffer_pool_instances innodb_data_home_dir
    innodb_buffer_pool_dump_now innodb_buffer_pool_load_now innodb_io_capacity path
    relay_log_basename relay_log_index relay_log_recovery log_slave_updates slave_net_timeout server_id server_uuid skip_networking socket sql_big_selects
    sql_log_bin sql_mode sql_select_limit super_read_only sync_binlog sync_relay_log version_comment
    binlog_error_action innodb_log_checksums innodb_force_recovery
    binlog_group_commit_sync_delay wait_timeout character_set_results sql_auto_is_null lc_messages
    innodb_table_locks unique_checks sql_safe_updates group_concat_max_len
    max_sort_length sort_buffer_size net_read_timeout sql_buffer_result old_alter_table thread_handling`),
  ...list(`
    columns consistent crc32 data_length force ifnull index innodb_lock_wait_timeout isolation level
    mode only repeatable share snapshot sql_quote_show_create table_rows true
    slave_exec_mode slave_skip_errors slave_type_conversions`),
  ...list(`
    action_order action_statement json action_timing each event_manipulation event_object_schema event_object_table
    explicit_defaults_for_timestamp get_lock is_used_lock length row trigger trigger_name trigger_schema triggers`),
  ...list(`
    algorithm collate collation collation_name column column_default column_name column_type default
    default_collation_name extra false generation_expression index_name inplace ordinal_position
    seq_in_index statistics uncommitted json_type constraint_name xenon_number xenon_value`),
  // xenon undo.
  ...list(`
    auto_increment bool create_time delay_key_write dynamic force int is_nullable key myisam primary
    row_format unique_constraint_catalog unsigned image is_old new_image number old_image other t
    between idle_seconds collations names restored unique o p before binlog_row_image`),
]);

/** mysqld options that are not variables. */
export const optionsEverywhere: ReadonlySet<string> = new Set(list(`
  datadir enforce_gtid_consistency event_scheduler general_log gtid_mode init_file initialize_insecure
  innodb_buffer_pool_dump_at_shutdown innodb_buffer_pool_size innodb_doublewrite innodb_flush_method
  innodb_buffer_pool_load_at_startup innodb_use_native_aio
  log_error log_slave_updates slave_net_timeout slave_parallel_workers slave_preserve_commit_order
  no_defaults performance_schema pid_file plugin_load_add relay_log secure_file_priv server_id
  skip_log_bin skip_networking skip_slave_start slow_query_log socket super_read_only user
  port bind_address log_bin sync_binlog innodb_flush_log_at_trx_commit relay_log_recovery max_connections
  innodb_page_size innodb_data_file_path character_set_server character_set_filesystem collation_server
  defaults_file innodb_data_home_dir innodb_undo_directory innodb_log_group_home_dir`));

/** Case-insensitive. */
export const limited: Readonly<Record<string, Capability>> = {
  last_applied_transaction: "the applier's current transaction",
  last_applied_transaction_original_commit_timestamp: "the applier's current transaction",
  applying_transaction: "the applier's current transaction",
  processing_transaction: "the applier's current transaction",
  data_lock_waits: "the table data_lock_waits",
  blocking_engine_transaction_id: "the table data_lock_waits",
  blocking_thread_id: "the table data_lock_waits",
  requesting_thread_id: "the table data_lock_waits",
  innodb_lock_waits: "the table INNODB_LOCK_WAITS",
  blocking_trx_id: "the table INNODB_LOCK_WAITS",
  requesting_trx_id: "the table INNODB_LOCK_WAITS",
  innodb_tablespaces: "the table INNODB_TABLESPACES",
  innodb_datafiles: "the table INNODB_TABLESPACES",
  innodb_sys_datafiles: "the table INNODB_SYS_TABLESPACES",
  innodb_sys_tablespaces: "the table INNODB_SYS_TABLESPACES",
  component: "the data dictionary",
  default_roles: "the data dictionary",
  resource: "the data dictionary",
  resource_group_name: "the data dictionary",
  resource_groups: "the data dictionary",
  role: "the data dictionary",
  thread_priority: "the data dictionary",
  vcpu: "the data dictionary",
  user_attributes: "account attributes",
  replication_applier_filters: "replication filter tables",
  replication_applier_global_filters: "replication filter tables",
  variables_info: "the table variables_info",
  set_time: "the table variables_info",
  variable_path: "the table variables_info",
  variable_source: "the table variables_info",
  events_errors_summary_global_by_error: "error summary tables",
  error_number: "error summary tables",
  sum_error_raised: "error summary tables",
  persisted_globals_load: "SET PERSIST",
  persisted_variables: "SET PERSIST",
  check_clause: "expressions in the data dictionary",
  check_constraints: "expressions in the data dictionary",
  column_statistics: "histograms",
  histogram: "histograms",
  buckets: "histograms",
  json_table: "the function JSON_TABLE",
  json_merge_preserve: "the function JSON_TABLE",
  innodb_tablespaces_brief: "the data dictionary",
  no_merge: "the data dictionary",
  ordinality: "the function JSON_TABLE",
  log_status: "the table log_status",
  keyring_component_status: "the table keyring_component_status",
  tls: "the reloading of certificates",
  clone: "the plugin clone",
  clone_progress: "the plugin clone",
  discard: "RETAIN CURRENT PASSWORD",
  old: "RETAIN CURRENT PASSWORD",
  clone_ssl_ca: "the plugin clone",
  clone_status: "the plugin clone",
  pid: "the plugin clone",
  destination: "the plugin clone",
  innodb_directories: "the data dictionary",
  stage: "the plugin clone",
  estimate: "the plugin clone",
  backup_admin: "dynamic privileges",
  connection_admin: "dynamic privileges",
  system_variables_admin: "dynamic privileges",
  xa_recover_admin: "dynamic privileges",
  persist_ro_variables_admin: "dynamic privileges",
  system_user: "the privilege SYSTEM_USER",
  persist: "SET PERSIST",
  persist_only: "SET PERSIST",
  transaction_read_only: "the variable transaction_read_only",
  performance_schema_show_processlist: "the variable performance_schema_show_processlist",
  protocol_compression_algorithms: "the variable protocol_compression_algorithms",
  innodb_log_file_size: "the variable innodb_log_file_size",
  innodb_redo_log_capacity: "the variable innodb_redo_log_capacity",
  skip_slave_start: "the variable skip_slave_start",
  slave_parallel_type: "the variable slave_parallel_type",
  log_replica_updates: "variables with replica and source",
  replica_exec_mode: "variables with replica and source",
  replica_skip_errors: "variables with replica and source",
  replica_type_conversions: "variables with replica and source",
  replica_net_timeout: "variables with replica and source",
  replica_parallel_workers: "variables with replica and source",
  replica_preserve_commit_order: "variables with replica and source",
  skip_replica_start: "variables with replica and source",
};

/** Families of names, by prefix. */
export const families: readonly (readonly [RegExp, Capability])[] = [
  [/^rpl_semi_sync_(source|replica)/, "the libraries semisync_source and semisync_replica"],
  [/^rpl_semi_sync_(master|slave)/, "the libraries semisync_master and semisync_slave"],
  [/^semisync_(source|replica)/, "the libraries semisync_source and semisync_replica"],
  [/^semisync_(master|slave)/, "the libraries semisync_master and semisync_slave"],
  [/^source_/, "CHANGE REPLICATION SOURCE TO"],
  [/^master_/, "CHANGE MASTER TO"],
  [/^get_(source|master)_public_key$/, "GET_SOURCE_PUBLIC_KEY"],
];
