import assert from "node:assert/strict";
import { requireVersion } from "../version.ts";
import { exemptFromPolicy } from "./passwords.ts";
import {
  accountRows,
  accountsQuery,
  createAccounts,
  givePassword,
  isOutdated,
  isReplicationAccount,
  isUsable,
  lockAccounts,
  replicationAccount,
  spreadPassword,
  whyNoPassword,
} from "./replication_account.ts";

const id = "10.0.0.2:8801";

Deno.test("replicationAccount() is stable, fits the server, and differs by node and membership", () => {
  assert.equal(replicationAccount("repl", { id, since: 0 }), "repl_30b6794915");
  const names = [0, 3, 7].flatMap((since) =>
    [id, "10.0.0.3:8801"].map((node) => replicationAccount("repl", { id: node, since }))
  );
  assert.equal(new Set(names).size, 6);
  const long = replicationAccount("a_user_with_a_name_of_32_letters", { id, since: 1 });
  assert.equal(long.length, 32);
});

Deno.test("isReplicationAccount() matches only the cluster's account names", () => {
  const own = replicationAccount("repl", { id, since: 5 });
  for (const name of ["repl", own]) assert.ok(isReplicationAccount("repl", name), name);
  for (const name of ["repl_x", `${own}0`, "report", "repl_reports12"]) {
    assert.ok(!isReplicationAccount("repl", name), name);
  }
});

Deno.test("createAccounts() creates new accounts and makes existing ones usable", () => {
  const existing = { version: requireVersion("8.4.2"), rows: [{ user: "repl_a", native: false }] };
  const statements = createAccounts(["repl_a", "repl_b"], "it's", existing);
  const identified = "'repl_a'@'%' IDENTIFIED BY 'it''s', 'repl_b'@'%' IDENTIFIED BY 'it''s'";
  assert.deepEqual(statements.map(({ sql }) => sql), [
    `CREATE USER IF NOT EXISTS ${identified} ${exemptFromPolicy} ACCOUNT LOCK`,
    "GRANT REPLICATION SLAVE ON *.* TO 'repl_a'@'%', 'repl_b'@'%'",
    `ALTER USER ${identified} ${exemptFromPolicy} ACCOUNT UNLOCK`,
  ]);
  assert.deepEqual(statements.map(({ secret }) => secret), [true, false, true]);
  assert.deepEqual(createAccounts([], "it's", existing), []);
});

Deno.test("createAccounts() gives MySQL 8.0 the password of an existing account only in ALTER USER", () => {
  const rows = [{ user: "a", native: false }, { user: "b", native: true }];
  const [create, , alter] = createAccounts(["a", "b", "c"], "pw", {
    version: requireVersion("8.0.33"),
    rows,
  });
  assert.match(create!.sql, /'a'@'%' IDENTIFIED WITH 'caching_sha2_password' AS '[^']{70}', /);
  assert.match(create!.sql, /'b'@'%' IDENTIFIED WITH 'mysql_native_password' AS '[^']{41}', /);
  assert.match(create!.sql, /'c'@'%' IDENTIFIED BY 'pw' /);
  assert.equal(alter!.sql.split("IDENTIFIED BY 'pw'").length - 1, 3);
});

Deno.test("givePassword() retains the old password if the server and the account allow it", () => {
  const accounts = [
    { user: "repl_a", hasPassword: true, native: false },
    { user: "repl_b", hasPassword: false, native: false },
  ];
  const version = (major: number, minor: number, patch: number) => {
    return { major, minor, patch, text: "" };
  };
  const sql = (password: string, ...at: Parameters<typeof version>) =>
    givePassword(accounts, password, version(...at)).at(-1)?.sql.replace(
      ` ${exemptFromPolicy}`,
      "",
    );
  const plain = "ALTER USER 'repl_a'@'%' IDENTIFIED BY 'x', 'repl_b'@'%' IDENTIFIED BY 'x'";
  assert.equal(
    sql("x", 8, 0, 14),
    "ALTER USER 'repl_a'@'%' IDENTIFIED BY 'x' RETAIN CURRENT PASSWORD, " +
      "'repl_b'@'%' IDENTIFIED BY 'x'",
  );
  assert.equal(sql("x", 8, 0, 13), plain);
  assert.equal(sql("x", 5, 7, 44), plain);
  assert.ok(!sql("", 9, 7, 4)?.includes("RETAIN"));
  assert.deepEqual(givePassword([], "x", version(9, 7, 4)), []);
  const [unlogged, given] = givePassword(accounts, "hidden", version(9, 7, 4));
  // If the first could fail and the second still ran, the password would be in the binary log.
  assert.deepEqual([unlogged?.mayFail, given?.mayFail], [false, true]);
  assert.ok(given?.secret === true && !given.what.includes("hidden"));
  const [spread] = spreadPassword(["repl_a", "repl_b"], "hidden");
  assert.equal(
    spread?.sql,
    `${plain} ${exemptFromPolicy}`.replaceAll("'x'", "'hidden'").replace("USER", "USER IF EXISTS"),
  );
  assert.ok(spread?.secret === true && !spread.what.includes("hidden"));
});

Deno.test("givePassword() converts an account that an upgraded server rejects", () => {
  const accounts = [{ user: "repl_a", hasPassword: true, native: true }];
  const given = (major: number, minor: number) =>
    givePassword(accounts, "x", { major, minor, patch: 20, text: "" }).at(-1)?.sql.replace(
      ` ${exemptFromPolicy}`,
      "",
    );
  const converted = "ALTER USER 'repl_a'@'%' IDENTIFIED WITH caching_sha2_password BY 'x'";
  assert.equal(given(8, 4), converted);
  assert.equal(given(9, 7), converted);
  assert.equal(given(8, 0), "ALTER USER 'repl_a'@'%' IDENTIFIED BY 'x' RETAIN CURRENT PASSWORD");
});

Deno.test("lockAccounts() locks every host of an account, and nothing twice", () => {
  assert.match(accountsQuery(["repl_a", "o'k"]), /WHERE User IN \('repl_a', 'o''k'\)$/);
  const rows = accountRows([
    { user: "repl_a", host: "%", locked: "N", replicates: "Y", has_password: 1, is_native: 0 },
    { user: "repl_a", host: "10.%", locked: "N", replicates: "Y", has_password: 1, is_native: 0 },
    { user: "repl", host: "%", locked: "Y", replicates: "Y", has_password: 1, is_native: 0 },
    { user: "repl_c", host: "%", locked: "N", replicates: "N", has_password: 1, is_native: 0 },
  ]);
  const sql = lockAccounts(rows.slice(0, 3)).map((one) => one.sql);
  assert.deepEqual(sql, ["ALTER USER IF EXISTS 'repl_a'@'%', 'repl_a'@'10.%' ACCOUNT LOCK"]);
  assert.deepEqual(lockAccounts(rows.slice(2, 3)), []);
  const usable = ["repl_a", "repl", "repl_c", "repl_d"].filter((user) => isUsable(rows, user));
  assert.deepEqual(usable, ["repl_a"]);
});

Deno.test("whyNoPassword() counts bytes, as MySQL does", () => {
  for (const password of ["", "x".repeat(32), "ü".repeat(16)]) {
    assert.equal(whyNoPassword(password), null);
  }
  assert.match(whyNoPassword("x".repeat(33)) ?? "", /has 33 bytes, but MySQL allows 32/);
  assert.match(whyNoPassword("ü".repeat(17)) ?? "", /has 34 bytes/);
});

Deno.test("isOutdated() detects accounts that an upgraded server rejects", () => {
  const at = (major: number, minor: number) => ({ major, minor, patch: 40, text: "" });
  assert.equal(isOutdated(at(8, 4), { native: true }), true);
  assert.equal(isOutdated(at(8, 0), { native: true }), false);
  assert.equal(isOutdated(at(9, 7), { native: false }), false);
});
