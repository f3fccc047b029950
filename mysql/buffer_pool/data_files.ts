/** Lists the file of each tablespace. */
import { has } from "../capabilities.ts";
import type { Version } from "../version.ts";

export function dataFilesQuery(version: Version): string {
  const table = has(version, "the table INNODB_TABLESPACES")
    ? "INNODB_DATAFILES"
    : "INNODB_SYS_DATAFILES";
  return `SELECT SPACE AS id, PATH AS path FROM information_schema.${table}`;
}
