import assert from "node:assert/strict";
import { parseVersion, type Version } from "../../mysql/version.ts";
import { grantToSeeAllTables, missingGrants } from "./grants.ts";

const account = "copier@localhost";
const to = "TO `copier`@`localhost`";

function versionOf(text: string): Version {
  const read = parseVersion(text);
  assert.ok(read.ok);
  return read.version;
}

function missing(grants: readonly string[], version = "8.4.3") {
  return missingGrants({ grants, account, version: versionOf(version) });
}

Deno.test("missingGrants() accepts an account with all privileges", () => {
  const all = [
    `GRANT SELECT, RELOAD, PROCESS, LOCK TABLES, REPLICATION CLIENT ON *.* ${to}`,
    `GRANT BACKUP_ADMIN,CLONE_ADMIN ON *.* ${to}`,
  ];
  assert.deepEqual(missing(all), []);
  assert.deepEqual(missing([`GRANT ALL PRIVILEGES ON *.* ${to} WITH GRANT OPTION`]), []);
});

Deno.test("missingGrants() returns the GRANT statements for missing privileges", () => {
  const [global = "", table = "", keys = "", members = "", ...rest] = missing([
    `GRANT PROCESS, LOCK TABLES ON *.* ${to}`,
  ]);
  assert.deepEqual(rest, []);
  assert.match(
    global,
    /"GRANT BACKUP_ADMIN, RELOAD, REPLICATION CLIENT ON \*\.\* TO 'copier'@'localhost'"$/,
  );
  assert.match(table, /"GRANT SELECT ON performance_schema\.log_status TO 'copier'@'localhost'"$/);
  assert.match(keys, /"GRANT SELECT ON performance_schema\.keyring_component_status TO /);
  assert.match(members, /"GRANT SELECT ON performance_schema\.replication_group_members TO /);
});

Deno.test("missingGrants() accepts a table-level grant only for the right table", () => {
  const global =
    `GRANT BACKUP_ADMIN, RELOAD, PROCESS, LOCK TABLES, REPLICATION CLIENT ON *.* ${to}`;
  const table = (name: string) => `GRANT SELECT ON \`performance_schema\`.\`${name}\` ${to}`;
  const older = [global, table("log_status"), table("replication_group_members")];
  assert.deepEqual(missing(older, "8.0.23"), []);
  assert.match(
    missing(older, "8.0.24").join(),
    /^\S* lacks SELECT on \S*keyring_component_st/,
  );
  assert.deepEqual(missing([...older, table("keyring_component_status")], "8.0.24"), []);
  assert.equal(
    missing([global, `GRANT SELECT ON \`shop\`.* ${to}`, `GRANT \`r\`@\`%\` ${to}`]).length,
    3,
  );
});

Deno.test("missingGrants() does not require privileges that an old server lacks", () => {
  const grants = [`GRANT RELOAD, PROCESS, LOCK TABLES, REPLICATION CLIENT ON *.* ${to}`];
  assert.deepEqual(missing(grants, "5.7.44"), []);
});

Deno.test("grantToSeeAllTables() requires global SELECT without a partial revoke", () => {
  const all = `GRANT SELECT, INSERT ON *.* ${to}`;
  const wanted = "GRANT SELECT ON *.* TO 'copier'@'localhost'";
  assert.equal(grantToSeeAllTables([all], account), null);
  assert.equal(grantToSeeAllTables([`GRANT SELECT ON \`shop\`.* ${to}`], account), wanted);
  assert.equal(grantToSeeAllTables([all, "REVOKE SELECT ON `shop`.* FROM c"], account), wanted);
});
