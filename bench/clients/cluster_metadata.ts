/**
 * The metadata by which MySQL Router recognizes a replication group as an InnoDB Cluster. MySQL Shell
 * normally creates it, but neither Debian nor conda-forge packages that. These are only the tables and
 * columns that Router uses. They list the members; Router asks the group itself which is the primary.
 */
const schema = "mysql_innodb_cluster_metadata";

/** To be run in one session on the primary, while all members are online. */
export const clusterMetadata: readonly string[] = [
  `DROP DATABASE IF EXISTS ${schema}`,
  `CREATE DATABASE ${schema}`,
  `USE ${schema}`,
  "CREATE VIEW schema_version AS SELECT 2 AS major, 2 AS minor, 0 AS patch",
  `CREATE TABLE v2_gr_clusters (
     cluster_id CHAR(36) PRIMARY KEY, cluster_name TEXT, group_name TEXT, router_options JSON)`,
  "INSERT INTO v2_gr_clusters VALUES (UUID(), 'bench', @@group_replication_group_name, '{}')",
  "CREATE VIEW v2_clusters AS SELECT * FROM v2_gr_clusters",
  `CREATE TABLE v2_instances (
     instance_id CHAR(36) PRIMARY KEY, cluster_id CHAR(36), address TEXT, attributes JSON,
     mysql_server_uuid TEXT AS (instance_id), label TEXT AS (address), endpoint TEXT AS (address),
     xendpoint TEXT)`,
  `INSERT INTO v2_instances (instance_id, cluster_id, address, attributes)
     SELECT MEMBER_ID, cluster_id,
       CONCAT(IF(IS_IPV6(MEMBER_HOST), CONCAT('[', MEMBER_HOST, ']'), MEMBER_HOST), ':', MEMBER_PORT),
       '{}'
     FROM performance_schema.replication_group_members JOIN v2_gr_clusters`,
  `CREATE VIEW v2_this_instance AS
     SELECT instance_id, cluster_id, cluster_name, 'gr' AS cluster_type
     FROM v2_instances JOIN v2_gr_clusters USING (cluster_id)
     WHERE instance_id = (SELECT VARIABLE_VALUE FROM performance_schema.global_variables
       WHERE VARIABLE_NAME = 'server_uuid')`,
  "CREATE TABLE v2_cs_members (cluster_id CHAR(36) PRIMARY KEY, clusterset_id CHAR(36))",
  `CREATE TABLE routers (
     router_id INT AUTO_INCREMENT PRIMARY KEY, router_name TEXT, product_name TEXT, address TEXT,
     version TEXT, cluster_id CHAR(36), last_check_in DATETIME, attributes JSON, options JSON)`,
  "CREATE VIEW v2_routers AS SELECT * FROM routers",
  "CREATE VIEW v2_router_options AS SELECT router_id, '{}' AS router_options FROM routers",
  `CREATE TABLE v2_router_rest_accounts (
     user CHAR(32) PRIMARY KEY, cluster_id CHAR(36), authentication_string TEXT,
     authentication_method TEXT, privileges JSON)`,
];
