/** xenon's accounts on one server with a strict password policy. */
import assert from "node:assert/strict";
import { checkPasswordExpiry } from "../../../agent/diagnosis/checks/password_expiry.ts";
import { openForWrites } from "../../../sandbox/sandbox.ts";
import { copyOwnAccount } from "../../../mysql/accounts/agent_account.ts";
import { readPasswordExpiries } from "../../../mysql/accounts/expiry.ts";
import { setUpAdministrator } from "../../../mysql/accounts/local_setup.ts";
import { Connection } from "../../../mysql/client/client.ts";
import { readReplicationState } from "../../../mysql/replication/state.ts";
import { has } from "../../../mysql/capabilities.ts";
import { connectAsXenon, LabServer } from "../support/lab.ts";
import { alterAccount } from "../../../mysql/accounts/advice.ts";

const limit = { deadlineMs: 20_000 };
const password = "It's-1-secret";

Deno.test("xenon's accounts under a password policy", async (test) => {
  await using lab = await LabServer.start(1, [
    "default_password_lifetime=3650",
    "loose_password_history=5",
    "loose_password_reuse_interval=365",
    "loose_password_require_current=ON",
    "loose_authentication_policy=*,*,*",
  ]);
  await using root = await connectAsXenon(lab.sandbox);
  const query = (sql: string) => root.query(sql, limit);
  const logIn = (user: string) =>
    Connection.connect({ user, password, socketPath: lab.sandbox.socket, connectMs: 20_000 });
  const expiries = async (user: string) => {
    await using session = await logIn(user);
    return await readPasswordExpiries((sql) => session.query(sql, limit), "repl");
  };

  await test.step("the setup can be repeated, and leaves the server read-only and empty", async () => {
    await setUpAdministrator(query, "dba", password);
    await setUpAdministrator(query, "dba", password);
    await assert.rejects(setUpAdministrator(query, "x".repeat(40), password), /\(error 1470\)/);
    assert.deepEqual(await expiries("dba"), []);
    const { superReadOnly, gtidExecuted } = await readReplicationState(query);
    assert.deepEqual({ superReadOnly, gtidExecuted }, { superReadOnly: true, gtidExecuted: "" });
  });
  await test.step("the setup is refused until the applier is stopped", async () => {
    const isRenamed = has(lab.sandbox.version, "CHANGE REPLICATION SOURCE TO");
    const change = isRenamed ? "REPLICATION SOURCE TO SOURCE" : "MASTER TO MASTER";
    const replica = isRenamed ? "REPLICA" : "SLAVE";
    await query(`CHANGE ${change}_HOST = '127.0.0.1'`);
    await query(`START ${replica} SQL_THREAD`);
    const stop = `STOP ${replica} FOR CHANNEL ''`;
    await assert.rejects(setUpAdministrator(query, "dba", password), new RegExp(`run "${stop}"`));
    await query(stop);
    await setUpAdministrator(query, "dba", password);
  });
  await openForWrites(lab.sandbox);
  await test.step("the advised change is replicated even if the primary does not need it", async () => {
    await query("SET sql_log_bin = 1");
    await query(alterAccount("dba@localhost", "PASSWORD EXPIRE NEVER"));
    const log = (await query("SHOW BINARY LOGS")).at(-1)?.Log_name;
    const event = (await query(`SHOW BINLOG EVENTS IN '${log}'`)).at(-1);
    assert.match(String(event?.Info), /IF EXISTS 'dba'@'localhost' PASSWORD EXPIRE NEVER/);
  });
  await test.step("an existing account and a standby's copy of it become exempt", async () => {
    await query(`CREATE USER old@localhost IDENTIFIED BY "${password}"`);
    await query("GRANT ALL ON *.* TO old@localhost WITH GRANT OPTION");
    assert.deepEqual((await expiries("old")).map(({ account }) => account), ["'old'@'localhost'"]);
    await using old = await logIn("old");
    const copy = await copyOwnAccount((sql) => old.query(sql, limit), "copy");
    for (const { sql } of [...copy, ...copy]) await query(sql);
    await setUpAdministrator(query, "old", password);
    assert.deepEqual([...await expiries("old"), ...await expiries("copy")], []);
  });
  await test.step("the advice removes every kind of expiry, and other accounts get none", async () => {
    for (const user of ["repl", "repl_0123456789"]) {
      await query(`CREATE USER ${user} IDENTIFIED BY '<its password>'`);
      await query(`GRANT REPLICATION SLAVE ON *.* TO ${user}`);
    }
    for (const kind of ["", "DEFAULT", "INTERVAL 1 DAY", "INTERVAL 65535 DAY"]) {
      await query(`ALTER USER repl_0123456789 PASSWORD EXPIRE ${kind}`);
      const [expiry] = await expiries("dba");
      assert.ok(expiry, kind);
      const { fix } = checkPasswordExpiry(expiry, { executed: "", superReadOnly: false });
      for (const sql of fix?.split('"')[1]?.split("; ") ?? []) await query(sql);
      assert.deepEqual(await expiries("dba"), [], kind);
    }
  });
});
