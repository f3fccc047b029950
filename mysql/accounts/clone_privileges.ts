/** The global privileges of the account that reads a donor. */

/** A clone needs these only for tables outside InnoDB. */
export const lockPrivileges: readonly string[] = ["LOCK TABLES", "RELOAD", "TRIGGER"];
/** To read and compare those tables, also on MySQL 5.7. */
export const tablePrivileges = [
  "SELECT",
  "REPLICATION SLAVE",
  "REPLICATION CLIENT",
  ...lockPrivileges,
];
export const clonePrivileges: readonly string[] = ["BACKUP_ADMIN", ...tablePrivileges];
