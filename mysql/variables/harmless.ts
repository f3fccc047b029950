/** The rows of the table that have no effect on xenon. `make test-settings` tests that. */
import {
  behavior,
  clonePlugin,
  identity,
  inherited,
  path,
  perHost,
  replicationState,
  results,
  type Row,
  secret,
  security,
} from "./entry.ts";

export const harmless: readonly Row[] = [
  ["ft_stopword_file", { replayed: true, ...path }],
  ["gtid_executed gtid_owned rpl_semi_sync_replica_trace_level rpl_semi_sync_source_trace_level", {
    reserved: true,
    ...replicationState,
    ...perHost,
  }],
  [
    `admin_ssl_ca admin_ssl_capath admin_ssl_cert admin_ssl_crl admin_ssl_crlpath admin_ssl_key
    disconnect_on_expired_password keyring_operations log_builtin_as_identified_by_password
    mysqlx_ssl_ca mysqlx_ssl_capath mysqlx_ssl_cert mysqlx_ssl_crl mysqlx_ssl_crlpath
    mysqlx_ssl_key report_password utility_user_password`,
    secret,
  ],
  ["auto_increment_offset", { ...identity, inherited: true }],
  [
    `clone_autotune_concurrency clone_block_ddl clone_buffer_size clone_ddl_timeout
    clone_delay_after_data_drop clone_donor_timeout_after_network_failure clone_enable_compression
    clone_max_concurrency clone_max_data_bandwidth clone_max_network_bandwidth clone_ssl_cert
    clone_ssl_key`,
    clonePlugin,
  ],
  ["event_scheduler", behavior],
  ["relay_log_basename relay_log_index relay_log_info_file", path],
  [
    `basedir character_sets_dir core_file datadir general_log_file innodb_buffer_pool_filename
    innodb_data_home_dir innodb_directories innodb_doublewrite_dir innodb_log_group_home_dir
    innodb_parallel_doublewrite_path innodb_redo_log_archive_dirs innodb_temp_data_file_path
    innodb_temp_tablespaces_dir innodb_tmpdir innodb_undo_directory lc_messages_dir pid_file
    replica_load_tmpdir secure_log_path slow_query_log_file tmpdir`,
    path,
  ],
  [
    `admin_address admin_port build_id extra_port hostname innodb_default_encryption_key_id
    innodb_thread_sleep_delay innodb_version mysqlx_bind_address mysqlx_port mysqlx_socket
    relay_log report_host report_port report_user secure_file_priv version version_comment
    version_compile_machine version_compile_os version_compile_zlib version_suffix
    version_with_update`,
    perHost,
  ],
  ["collation_server", { listed: true, ...results }],
  ["block_encryption_mode default_week_format div_precision_increment lc_time_names", {
    replayed: true,
    ...results,
  }],
  ["auto_increment_increment innodb_strict_mode", results],
  ["character_set_server", {
    listed: true,
    unshared: "would also reset the collation: set collation_server instead",
    ...behavior,
  }],
  ["system_time_zone", { listed: true, ...behavior }],
  [
    `ft_max_word_len ft_min_word_len innodb_autoinc_lock_mode innodb_ft_max_token_size
    innodb_ft_min_token_size ngram_token_size`,
    { replayed: true, tuning: true, ...behavior },
  ],
  [
    `innodb_default_row_format innodb_ft_server_stopword_table innodb_ft_user_stopword_table
    partial_revokes`,
    { replayed: true, ...behavior },
  ],
  ["innodb_ft_enable_stopword", { replayed: true, ...inherited }],
  [
    `character_set_filesystem cte_max_recursion_depth default_collation_for_utf8mb4
    enable_cascade_triggers ft_boolean_syntax max_sp_recursion_depth`,
    inherited,
  ],
  [
    "activate_all_roles_on_login updatable_views_with_limit windowing_use_high_precision",
    { inherited: true },
  ],
  ["ft_query_expansion_limit innodb_rollback_on_timeout", { tuning: true, ...behavior }],
  ["mandatory_roles", { ...security, ...behavior }],
  ["sql_replica_skip_counter", { ...replicationState, ...behavior }],
  [
    `binlog_row_image binlog_row_metadata character_set_connection character_set_database
    character_set_system collation_database default_tmp_storage_engine ft_query_extra_word_chars
    innodb_file_format innodb_ft_ignore_stopwords
    innodb_large_prefix innodb_native_foreign_keys interactive_timeout local_infile
    log_bin_trust_function_creators sql_log_bin sql_log_off sql_notes sql_warnings
    transaction_alloc_block_size transaction_allow_batching transaction_prealloc_size
    transaction_write_set_extraction`,
    behavior,
  ],
  ["automatic_sp_privileges innodb_file_per_table max_heap_table_size", { replayed: true }],
  ["gtid_executed_compression_period gtid_next", { reserved: true, ...replicationState }],
  [
    `back_log innodb_adaptive_hash_index_parts innodb_buffer_pool_chunk_size
    innodb_buffer_pool_instances innodb_ddl_threads innodb_encryption_threads innodb_ft_cache_size
    innodb_ft_result_cache_limit innodb_ft_total_cache_size innodb_log_buffer_size
    innodb_log_file_size innodb_log_files_in_group innodb_log_writer_threads
    innodb_numa_interleave innodb_online_encryption_threads innodb_open_files innodb_page_cleaners
    innodb_parallel_read_threads innodb_purge_threads innodb_read_io_threads
    innodb_sort_buffer_size innodb_use_native_aio innodb_write_io_threads large_pages
    max_digest_length open_files_limit performance_schema_accounts_size
    performance_schema_error_size performance_schema_events_stages_history_long_size
    performance_schema_events_stages_history_size
    performance_schema_events_statements_history_size
    performance_schema_events_transactions_history_long_size
    performance_schema_events_transactions_history_size
    performance_schema_events_waits_history_long_size performance_schema_events_waits_history_size
    performance_schema_hosts_size
    performance_schema_setup_actors_size
    performance_schema_setup_objects_size performance_schema_users_size table_open_cache_instances`,
    { tuning: true },
  ],
  [
    `admin_ssl_cipher admin_tls_ciphersuites admin_tls_version innodb_parallel_dblwr_encrypt
    innodb_temp_tablespace_encrypt mysqlx_ssl_cipher ssl_session_cache_mode
    ssl_session_cache_timeout tls_certificates_enforced_validation utility_user
    utility_user_dynamic_privileges utility_user_privileges utility_user_schema_access`,
    security,
  ],
  [
    "group_replication_consistency relay_log_info_repository source_info_repository",
    replicationState,
  ],
  ["innodb_buffer_pool_dump_now innodb_buffer_pool_load_abort innodb_buffer_pool_load_now", {
    unshared: "starts an action and is no setting",
  }],
  [
    `activate_mandatory_roles avoid_temporal_upgrade big_tables
    binlog_cache_size binlog_ddl_skip_rewrite binlog_direct_non_transactional_updates
    binlog_expire_logs_auto_purge binlog_group_commit_sync_no_delay_count
    binlog_gtid_simple_recovery binlog_max_flush_queue_time
    binlog_rotate_encryption_master_key_at_startup binlog_row_event_max_size
    binlog_row_value_options binlog_rows_query_log_events binlog_skip_flush_commands
    binlog_stmt_cache_size binlog_transaction_compression
    binlog_transaction_compression_level_zstd binlog_transaction_dependency_history_size
    binlog_transaction_dependency_tracking bulk_insert_buffer_size
    caching_sha2_password_proxy_users caching_sha2_password_storage_format check_proxy_users
    concurrent_insert connect_timeout connection_memory_chunk_size connection_memory_limit
    connection_memory_status_limit container_aware create_admin_listener_thread csv_mode
    date_format datetime_format delayed_insert_limit delayed_insert_timeout delayed_queue_size
    enable_secondary_engine_statistics encrypt_tmp_files end_markers_in_json
    eq_range_index_dive_limit error_count expand_fast_index_creation expire_logs_days
    explain_format explain_json_format_version external_table_secondary_storage_engine
    external_table_storage_engine external_user extra_max_connections flush flush_time general_log
    generated_random_password_length global_connection_memory_status_limit
    global_connection_memory_tracking have_backup_locks have_backup_safe_binlog_info have_compress
    have_crypt have_dynamic_loading have_geometry have_openssl have_profiling have_query_cache
    have_rtree_keys have_snapshot_cloning have_ssl have_statement_timeout have_symlink
    histogram_generation_max_mem_size host_cache_size identity ignore_builtin_innodb
    ignore_db_dirs immediate_server_version information_schema_stats_expiry
    innodb_adaptive_flushing innodb_adaptive_flushing_lwm innodb_adaptive_hash_index
    innodb_adaptive_max_sleep_delay innodb_api_bk_commit_interval innodb_api_disable_rowlock
    innodb_api_enable_binlog innodb_api_enable_mdl innodb_api_trx_level
    innodb_autoextend_increment innodb_background_scrub_data_compressed
    innodb_background_scrub_data_uncompressed innodb_buffer_pool_dump_at_shutdown
    innodb_buffer_pool_dump_pct innodb_buffer_pool_in_core_file innodb_buffer_pool_load_at_startup
    innodb_buffer_pool_size innodb_change_buffer_max_size innodb_change_buffering
    innodb_cleaner_lsn_age_factor innodb_cmp_per_index_enabled innodb_commit_concurrency
    innodb_compressed_columns_threshold innodb_compressed_columns_zip_level
    innodb_compression_failure_threshold_pct innodb_compression_level
    innodb_compression_pad_pct_max innodb_concurrency_tickets innodb_ddl_buffer_size
    innodb_deadlock_detect innodb_dedicated_server innodb_disable_sort_file_cache
    innodb_doublewrite_batch_size innodb_doublewrite_files innodb_doublewrite_pages
    innodb_empty_free_list_algorithm innodb_encrypt_online_alter_logs
    innodb_encryption_rotation_iops innodb_extend_and_initialize innodb_file_format_check
    innodb_file_format_max innodb_fill_factor innodb_flush_log_at_timeout innodb_flush_neighbors
    innodb_flush_sync innodb_flushing_avg_loops innodb_force_index_records_in_range
    innodb_fsync_threshold innodb_ft_aux_table innodb_ft_enable_diag_print
    innodb_ft_num_word_optimize innodb_ft_sort_pll_degree innodb_idle_flush_pct
    innodb_immediate_scrub_data_uncompressed innodb_io_capacity innodb_io_capacity_max
    innodb_locks_unsafe_for_binlog innodb_log_spin_cpu_abs_lwm innodb_log_spin_cpu_pct_hwm
    innodb_log_wait_for_flush_spin_hwm innodb_log_write_ahead_size innodb_lru_scan_depth
    innodb_max_bitmap_file_size innodb_max_changed_pages innodb_max_dirty_pages_pct
    innodb_max_dirty_pages_pct_lwm innodb_max_purge_lag innodb_max_purge_lag_delay
    innodb_max_undo_log_size innodb_monitor_disable innodb_monitor_enable innodb_monitor_reset
    innodb_monitor_reset_all innodb_old_blocks_pct innodb_old_blocks_time
    innodb_online_alter_log_max_size innodb_online_encryption_rotate_key_age
    innodb_optimize_fulltext_only innodb_print_all_deadlocks innodb_print_ddl_logs
    innodb_print_lock_wait_timeout_info innodb_purge_batch_size
    innodb_purge_rseg_truncate_frequency innodb_random_read_ahead innodb_read_ahead_threshold
    innodb_records_in_range innodb_redo_log_capacity innodb_replication_delay
    innodb_rollback_segments innodb_sched_priority_source innodb_scrub_log innodb_scrub_log_speed
    innodb_segment_reserve_factor innodb_show_locks_held innodb_show_verbose_locks
    innodb_spin_wait_delay innodb_spin_wait_pause_multiplier innodb_stats_auto_recalc
    innodb_stats_include_delete_marked innodb_stats_method innodb_stats_on_metadata
    innodb_stats_persistent innodb_stats_persistent_sample_pages innodb_stats_sample_pages
    innodb_stats_transient_sample_pages innodb_status_output innodb_status_output_locks
    innodb_support_xa innodb_sync_array_size innodb_sync_spin_loops innodb_thread_concurrency
    innodb_track_changed_pages innodb_undo_log_truncate innodb_undo_logs
    innodb_use_fdatasync innodb_validate_tablespace_paths insert_id
    internal_tmp_disk_storage_engine internal_tmp_mem_storage_engine jemalloc_profiling
    join_buffer_size keep_files_on_create key_buffer_size key_cache_age_threshold
    key_cache_block_size key_cache_division_limit large_files_support large_page_size
    last_insert_id license locked_in_memory log_output
    log_queries_not_using_indexes log_slow_admin_statements log_slow_extra log_slow_filter
    log_slow_rate_limit log_slow_rate_type log_slow_replica_statements log_slow_sp_statements
    log_slow_verbosity log_statements_unsafe_for_binlog log_syslog log_syslog_facility
    log_syslog_include_pid log_syslog_tag log_throttle_queries_not_using_indexes log_timestamps
    log_warnings_suppress long_query_time low_priority_updates lower_case_file_system
    max_binlog_size max_delayed_threads max_error_count max_insert_delayed_threads
    max_length_for_sort_data max_points_in_geometry max_prepared_stmt_count max_relay_log_size
    max_seeks_for_key max_slowlog_files max_slowlog_size max_tmp_tables max_write_lock_count
    metadata_locks_cache_size metadata_locks_hash_instances min_examined_row_limit
    multi_range_count myisam_data_pointer_size myisam_max_sort_file_size myisam_mmap_size
    myisam_recover_options myisam_repair_threads myisam_sort_buffer_size myisam_stats_method
    myisam_use_mmap mysql_native_password_proxy_users mysqlx_compression_algorithms
    mysqlx_connect_timeout mysqlx_deflate_default_compression_level
    mysqlx_deflate_max_client_compression_level mysqlx_document_id_unique_prefix
    mysqlx_enable_hello_notice mysqlx_idle_worker_thread_timeout mysqlx_interactive_timeout
    mysqlx_lz4_default_compression_level mysqlx_lz4_max_client_compression_level
    mysqlx_max_allowed_packet mysqlx_max_connections mysqlx_min_worker_threads
    mysqlx_port_open_timeout mysqlx_read_timeout mysqlx_wait_timeout mysqlx_write_timeout
    mysqlx_zstd_default_compression_level mysqlx_zstd_max_client_compression_level
    net_buffer_length net_buffer_shrink_interval net_retry_count new old old_passwords
    optimizer_max_subgraph_pairs optimizer_prune_level optimizer_search_depth optimizer_trace
    optimizer_trace_features optimizer_trace_limit optimizer_trace_max_mem_size
    optimizer_trace_offset original_commit_timestamp original_server_version parser_max_mem_size
    password_history password_require_current password_reuse_interval
    performance_schema_max_cond_classes performance_schema_max_cond_instances
    performance_schema_max_digest_sample_age performance_schema_max_file_classes
    performance_schema_max_file_handles performance_schema_max_file_instances
    performance_schema_max_index_stat performance_schema_max_logger_classes
    performance_schema_max_memory_classes performance_schema_max_meter_classes
    performance_schema_max_metric_classes performance_schema_max_mutex_classes
    performance_schema_max_mutex_instances performance_schema_max_prepared_statements_instances
    performance_schema_max_program_instances performance_schema_max_rwlock_classes
    performance_schema_max_rwlock_instances performance_schema_max_socket_classes
    performance_schema_max_socket_instances performance_schema_max_stage_classes
    performance_schema_max_statement_classes performance_schema_max_statement_stack
    performance_schema_max_table_handles performance_schema_max_table_instances
    performance_schema_max_table_lock_stat persist_only_admin_x509_subject
    persist_sensitive_variables_in_plaintext preload_buffer_size print_identified_with_as_hex
    procfs_files_spec profiling profiling_history_size protocol_version proxy_user
    pseudo_replica_mode pseudo_server_id pseudo_thread_id query_alloc_block_size query_cache_limit
    query_cache_min_res_unit query_cache_size query_cache_strip_comments query_cache_type
    query_cache_wlock_invalidate query_prealloc_size query_response_time_flush
    query_response_time_range_base query_response_time_session_stats query_response_time_stats
    rand_seed1 rand_seed2 range_alloc_block_size range_optimizer_max_mem_size rbr_exec_mode
    read_buffer_size read_rnd_buffer_size regexp_stack_limit regexp_time_limit
    replica_allow_batching replica_checkpoint_group replica_checkpoint_period
    replica_compressed_protocol replica_rows_search_algorithms
    replication_optimize_for_static_plugin_config replication_sender_observe_commit_only
    require_row_format resultset_metadata rpl_read_size scalability_metrics_control
    schema_definition_cache secondary_engine_cost_threshold secure_auth select_into_buffer_size
    select_into_disk_sync select_into_disk_sync_delay server_memory session_track_gtids
    session_track_schema session_track_state_change session_track_system_variables
    session_track_transaction_info set_operations_buffer_size sha256_password_proxy_users
    show_compatibility_56 show_create_table_skip_secondary_engine show_old_temporals
    skip_external_locking skip_show_database slow_launch_time slow_query_log
    slow_query_log_always_write_time slow_query_log_use_global_control source_verify_checksum
    statement_id stored_program_cache stored_program_definition_cache sync_relay_log_info
    sync_source_info table_definition_cache table_encryption_privilege_check table_open_cache
    table_open_cache_triggers tablespace_definition_cache temptable_max_mmap temptable_max_ram
    temptable_use_mmap thread_cache_size thread_pool_algorithm
    thread_pool_connection_report_interval thread_pool_dedicated_listeners
    thread_pool_high_prio_tickets thread_pool_idle_timeout thread_pool_longrun_trx_limit
    thread_pool_max_unused_threads thread_pool_oversubscribe thread_pool_prio_kickup_timer
    thread_pool_query_threads_per_group thread_pool_size thread_pool_stall_limit
    thread_pool_transaction_delay thread_stack thread_statistics time_format timestamp
    tmp_table_size use_secondary_engine userstat warning_count xa_detach_on_prepare`,
    {},
  ],
  [
    `admin_ssl allow_suspicious_udfs ansi archive blackhole check_table_functions console daemonize
    default_time_zone des_key_file disable_partition_engine_check early_plugin_load exit_info
    external_locking federated gdb ignore_db_dir innodb innodb_status_file language log_isam
    log_short_format log_tc log_tc_size memlock myisam_block_size mysql_native_password mysqlx
    mysqlx_cache_cleaner ngram no_dd_upgrade old_style_user_limits partition
    performance_schema_instrument performance_schema_logger performance_schema_meter plugin_load
    plugin_load_add port_open_timeout replicate_same_server_id safe_user_create
    show_replica_auth_info skip_host_cache skip_new skip_stack_trace source_info_file
    source_retry_count ssl super_large_pages symbolic_links sysdate_is_now temp_pool upgrade user
    validate_user_plugins verbose`,
    { option: true },
  ],
];
