/** The system tables that are not compared, by reason. A test fails for a table that is in no list. */
import { names } from "./source.ts";

const mysql = (list: string) => names(list).map((name) => `mysql.${name}`);
const dictionary = (list: string) => names(list).map((name) => `information_schema.${name}`);

export const excludedTables: Readonly<Record<string, readonly string[]>> = {
  "It is another view of objects that are compared": [
    ...mysql("event plugin proc"),
    ...dictionary(`ADMINISTRABLE_ROLE_AUTHORIZATIONS APPLICABLE_ROLES COLUMN_PRIVILEGES ENGINES
      INNODB_COLUMNS INNODB_FIELDS INNODB_FOREIGN INNODB_FOREIGN_COLS INNODB_INDEXES INNODB_TABLES
      INNODB_VIRTUAL INNODB_SYS_COLUMNS INNODB_SYS_FIELDS INNODB_SYS_FOREIGN INNODB_SYS_FOREIGN_COLS
      INNODB_SYS_INDEXES INNODB_SYS_TABLES INNODB_SYS_VIRTUAL JSON_DUALITY_VIEWS
      JSON_DUALITY_VIEW_COLUMNS JSON_DUALITY_VIEW_LINKS JSON_DUALITY_VIEW_TABLES ROLE_COLUMN_GRANTS
      ROLE_ROUTINE_GRANTS ROLE_TABLE_GRANTS ROUTINE_LIBRARIES SCHEMA_PRIVILEGES ST_GEOMETRY_COLUMNS
      TABLE_CONSTRAINTS TABLE_PRIVILEGES USER_PRIVILEGES VIEW_ROUTINE_USAGE VIEW_TABLE_USAGE`),
  ],
  "Variables have their own comparison": dictionary("GLOBAL_VARIABLES"),
  "It contains only password hashes": mysql("password_history"),
  "It contains annotations that MySQL and InnoDB do not act on": dictionary(
    `COLUMNS_EXTENSIONS TABLES_EXTENSIONS TABLESPACES_EXTENSIONS TABLE_CONSTRAINTS_EXTENSIONS
      USER_ATTRIBUTES`,
  ),
  "Its content comes with the release": [
    ...mysql("help_category help_keyword help_relation help_topic"),
    ...dictionary(`CHARACTER_SETS COLLATIONS COLLATION_CHARACTER_SET_APPLICABILITY
      INNODB_FT_DEFAULT_STOPWORD KEYWORDS ST_UNITS_OF_MEASURE`),
  ],
  "It describes the server's own replication": mysql(
    `gtid_executed ndb_binlog_index replication_asynchronous_connection_failover
      replication_asynchronous_connection_failover_managed replication_group_configuration_version
      replication_group_member_actions slave_master_info slave_relay_log_info slave_worker_info`,
  ),
  "It describes the server's own files": dictionary(
    `FILES INNODB_DATAFILES INNODB_SYS_DATAFILES INNODB_SYS_TABLESPACES INNODB_TABLESPACES
      INNODB_TABLESPACES_BRIEF TABLESPACES`,
  ),
  "Each server derives it from the rows": [
    ...mysql("innodb_index_stats innodb_table_stats"),
    ...dictionary(`COLUMN_STATISTICS INNODB_FT_BEING_DELETED INNODB_FT_CONFIG INNODB_FT_DELETED
      INNODB_FT_INDEX_CACHE INNODB_FT_INDEX_TABLE INNODB_SYS_TABLESTATS INNODB_TABLESTATS`),
  ],
  "It shows the server's own activity": [
    ...mysql("general_log slow_log"),
    ...dictionary(`ENABLED_ROLES GLOBAL_STATUS INNODB_BUFFER_PAGE INNODB_BUFFER_PAGE_LRU
      INNODB_BUFFER_POOL_STATS INNODB_CACHED_INDEXES INNODB_CMP INNODB_CMPMEM INNODB_CMPMEM_RESET
      INNODB_CMP_PER_INDEX INNODB_CMP_PER_INDEX_RESET INNODB_CMP_RESET INNODB_LOCKS
      INNODB_LOCK_WAITS INNODB_METRICS INNODB_SESSION_TEMP_TABLESPACES INNODB_TEMP_TABLE_INFO
      INNODB_TRX OPTIMIZER_TRACE PROCESSLIST PROFILING SESSION_STATUS SESSION_VARIABLES`),
  ],
};
