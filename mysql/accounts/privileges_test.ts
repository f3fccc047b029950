import assert from "node:assert/strict";
import { fenceCosts, missingPrivileges, privilegesLacking, seesSessions } from "./privileges.ts";
import type { Version } from "../version.ts";

const version: Version = { major: 9, minor: 7, patch: 4, text: "9.7.4" };
const older: Version = { major: 5, minor: 7, patch: 44, text: "5.7.44" };
const to = "ON *.* TO `xen`@`localhost`";
const first = "CONNECTION_ADMIN,SYSTEM_VARIABLES_ADMIN,XA_RECOVER_ADMIN";
const dynamic = `GRANT ${first},PERSIST_RO_VARIABLES_ADMIN,SYSTEM_USER ${to}`;
const at = (patch: number): Version => ({ major: 8, minor: 0, patch, text: `8.0.${patch}` });

const cases: readonly (readonly [string, Version, readonly string[], readonly string[]])[] = [
  ["ALL of an older server", older, [`GRANT ALL PRIVILEGES ${to} WITH GRANT OPTION`], []],
  ["a list", version, [`GRANT SELECT, PROCESS, SUPER ${to} WITH GRANT OPTION`, dynamic], []],
  ["a list without PROCESS", version, [`GRANT SELECT ${to}`, dynamic], ["PROCESS"]],
  ["SUPER instead of its parts", at(23), [`GRANT PROCESS, SUPER ${to}`], ["XA_RECOVER_ADMIN"]],
  ["SUPER, which persists nothing", version, [`GRANT PROCESS, SUPER ${to}`], [
    "SYSTEM_VARIABLES_ADMIN",
    "XA_RECOVER_ADMIN",
    "PERSIST_RO_VARIABLES_ADMIN",
  ]],
  ["what 8.0.23 knows to persist", at(23), [`GRANT PROCESS ${to}`, `GRANT ${first} ${to}`], []],
  ["what 8.0.24 knows to persist", at(24), [`GRANT PROCESS ${to}`, `GRANT ${first} ${to}`], [
    "PERSIST_RO_VARIABLES_ADMIN",
  ]],
  ["SUPER before 8.0", older, [`GRANT PROCESS, SUPER ${to}`], []],
  ["no SUPER before 8.0", older, [`GRANT PROCESS ${to}`], ["SUPER"]],
  ["a privilege on one schema only", version, [
    `GRANT PROCESS ${to}`,
    "GRANT ALL PRIVILEGES ON `d`.* TO `xen`@`localhost`",
    "GRANT `r`@`%` TO `xen`@`localhost`",
    dynamic,
  ], []],
  ["nothing", version, [`GRANT USAGE ${to}`], [
    "PROCESS",
    "CONNECTION_ADMIN",
    "SYSTEM_VARIABLES_ADMIN",
    "XA_RECOVER_ADMIN",
    "PERSIST_RO_VARIABLES_ADMIN",
  ]],
  ["rows that cannot be read", version, ["what is this?"], []],
  ["no rows", version, [], []],
];

for (const [name, of, grants, missing] of cases) {
  Deno.test(`missingPrivileges(): ${name}`, () => {
    assert.deepEqual(missingPrivileges(grants, of).missing, missing);
    assert.equal(seesSessions(grants), !missing.includes("PROCESS"));
  });
}

Deno.test("privilegesLacking() names the GRANT, and where to run it", () => {
  const lacking = privilegesLacking(missingPrivileges([`GRANT SELECT ${to}`, dynamic], version));
  assert.match(lacking?.reason ?? "", /lacks PROCESS, /);
  assert.match(
    lacking?.remedy ?? "",
    /^run "GRANT PROCESS ON \*\.\* TO `xen`@`localhost`" on the primary .* read-only server, stop/,
  );
  assert.equal(privilegesLacking(missingPrivileges([], version)), null);
});

Deno.test("fenceCosts() asks for SYSTEM_USER on versions that have it", () => {
  const grants = [`GRANT PROCESS ${to}`, `GRANT ${first},PERSIST_RO_VARIABLES_ADMIN ${to}`];
  const costs = (of: Version) => fenceCosts(missingPrivileges(grants, of));
  assert.match(costs(at(16))?.reason ?? "", /such as root is logged in$/);
  assert.match(costs(at(16))?.remedy ?? "", /^run "GRANT SYSTEM_USER ON \*\.\* TO `xen`@`local/);
  assert.equal(costs(at(15)), null);
  assert.equal(fenceCosts(missingPrivileges([...grants, dynamic], version)), null);
});
