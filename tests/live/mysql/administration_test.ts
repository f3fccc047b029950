/**
 * Account, variable and binary log administration on a real server, with hostile names and no
 * secrets in errors.
 */

import assert from "node:assert/strict";
import {
  type AccountRequest,
  applicationPrivileges,
  parsePrivileges,
} from "../../../mysql/accounts/users.ts";
import { Connection } from "../../../mysql/client/client.ts";
import { planPurge } from "../../../mysql/plans/plan_purge.ts";
import { planSetGlobal } from "../../../mysql/sql/set_global.ts";
import { DatabaseNode } from "../support/database_node.ts";
import { replicationAccount, whyNoPassword } from "../../../mysql/accounts/replication_account.ts";
import { LabServer } from "../support/lab.ts";
import { loadPasswordPolicy } from "../support/password_policy.ts";
import { connectAsRoot, runStatements } from "../../../sandbox/sandbox.ts";
import { has } from "../../../mysql/capabilities.ts";
import { quoteString } from "../../../mysql/sql/quote.ts";
import { sourceKeyword } from "../../../mysql/sql/dialect.ts";
import { assertConfined, assertUsable } from "../support/application_account.ts";
import { parse } from "../../../mysql/gtid.ts";
import { sequence } from "../../lab/profile/full_binlog.ts";

const quick = { deadlineMs: 5_000 } as const;
const endless = { signal: new AbortController().signal, isElectedProcess: () => true };
const clusterUuid = "c1c1c1c1-0000-4000-8000-000000000001";
const everything = { kind: "everything" } as const;

Deno.test("a server's accounts, settings and binary logs are administered", async (test) => {
  await using node = new DatabaseNode(await LabServer.start());
  await node.database.prepare();
  await refusesClosed(test, node);
  const promotion = {
    clusterUuid,
    term: 1,
    k: 0,
    promised: "",
    replicas: [node.replica],
    progress: () => {},
  };
  await node.database.promote(promotion, endless);
  await makesAccounts(test, node);
  await confinesAccounts(test, node);
  await keepsPasswords(test, node);
  await keepsSecrets(test, node);
  await setsGlobals(test, node);
  await purgesLogs(test, node);
  await readsLargeResults(test, node);
});

async function readsLargeResults(test: Deno.TestContext, node: DatabaseNode): Promise<void> {
  const { administration } = node.database;
  const sql = (...statements: readonly string[]) =>
    runStatements(connectAsRoot(node.lab.sandbox), ...statements);
  await sql("SET GLOBAL read_only = OFF");
  await test.step("only the start of a long statement is read from the binary log", async () => {
    const gtid = "aaaaaaaa-0000-4000-8000-000000000001:1";
    await sql(
      "CREATE DATABASE big",
      `SET gtid_next = '${gtid}'`,
      `CREATE TABLE big.t (id INT /* ${"x".repeat(100_000)} */ PRIMARY KEY)`,
    );
    const found: unknown[] = [];
    await administration.errant.search({
      wanted: parse(gtid),
      hint: null,
      found: ({ tables, scope }) => found.push(tables, scope),
    });
    assert.deepEqual(found, [["big.t"], "all"]);
  });
  await test.step("the list of accounts is complete or refused", async () => {
    const add = (host: string) =>
      "INSERT INTO mysql.user (User, Host, ssl_cipher, x509_issuer, x509_subject) " +
      `SELECT n, '${host}', '', '', '' FROM ${sequence(4)}`;
    await sql(add("a"));
    assert.ok((await administration.accounts()).length > 10_000);
    await sql(add("b"), add("c"));
    await assert.rejects(administration.accounts(), /more than 30000 accounts/);
  });
}

async function refusesClosed(test: Deno.TestContext, node: DatabaseNode): Promise<void> {
  await test.step("a read-only server refuses account changes, with the reason", async () => {
    const reason = /Cannot change "app"@"%": the server is read-only/;
    await assert.rejects(node.database.administration.changeAccount(create("app", "%")), reason);
  });
}

/** Names and passwords that would break any careless quoting. */
const hostile: readonly (readonly [string, string])[] = [
  ["o'brien", "it's"],
  ["back`tick", "semi;colon -- /* */"],
  ['dou"ble', 'q"u"o\'te'],
  ["back\\slash", "\\' OR 1=1 \\"],
  ["percent%s_?", "100%?:?"],
  ["name with blank", " blank at both ends "],
  ["größe名", "пароль名"],
  ["'; DROP USER 'x'@'%'; --", "$(reboot)`id`"],
];

async function makesAccounts(test: Deno.TestContext, node: DatabaseNode): Promise<void> {
  const { administration } = node.database;
  for (const mode of ["DEFAULT", "'NO_BACKSLASH_ESCAPES,ANSI_QUOTES'"]) {
    await test.step(`hostile names and passwords arrive as typed, sql_mode ${mode}`, async () => {
      await using root = await node.client();
      await root.query(`SET GLOBAL sql_mode = ${mode}`, quick);
      for (const [user, password] of hostile) {
        await administration.changeAccount({ ...create(user, "%", password) });
        await logIn(node, user, password);
        const request = { kind: "password", user, host: "%", password: `${password}2` } as const;
        await administration.changeAccount(request);
        await logIn(node, user, `${password}2`);
      }
      const seen = new Set((await administration.accounts()).map(({ user }) => user));
      for (const [user] of hostile) assert.ok(seen.has(user), user);
      for (const [user] of hostile) {
        await administration.changeAccount({ kind: "drop", user, host: "%" });
      }
      const left = (await administration.accounts()).map(({ user }) => user);
      assert.ok(hostile.every(([user]) => !left.includes(user)), left.join());
      await root.query("SET GLOBAL sql_mode = DEFAULT", quick);
    });
  }

  await test.step("normal and superuser privileges", async () => {
    const grants = { kind: "some", privileges: applicationPrivileges, database: "*", table: "*" };
    await administration.changeAccount({ ...create("normal", "10.%"), grants } as AccountRequest);
    await administration.changeAccount({ ...create("boss", "%"), requireX509: true });
    const accounts = await administration.accounts();
    const find = (name: string) => accounts.find(({ user }) => user === name);
    assert.deepEqual(find("normal"), { user: "normal", host: "10.%", superior: false });
    assert.deepEqual(find("boss"), { user: "boss", host: "%", superior: true });
    await using root = await node.client();
    const [row] = await root.query(
      "SELECT ssl_type AS kind FROM mysql.user WHERE User = 'boss'",
      quick,
    );
    assert.equal(String(row?.kind), "X509");
  });

  await test.step("ALL on a database or table is what MySQL calls ALL PRIVILEGES", async () => {
    await using root = await node.client();
    for (const table of ["*", "time_zone"]) {
      const scope = { database: "mysql", table };
      const grants = { kind: "some", privileges: parsePrivileges("all", scope), ...scope };
      await administration.changeAccount({ ...create("owner", "%"), grants } as AccountRequest);
      const rows = await root.query("SHOW GRANTS FOR owner", quick);
      assert.match(rows.flatMap(Object.values).join(), /GRANT ALL PRIVILEGES ON `mysql`/);
      await administration.changeAccount({ kind: "drop", user: "owner", host: "%" });
    }
  });

  await test.step("an account whose GRANT fails is dropped again", async () => {
    const grants = { kind: "some", privileges: ["SELECT"], database: "no_db", table: "no_table" };
    const request = { ...create("half", "%"), grants } as AccountRequest;
    await assert.rejects(
      administration.changeAccount(request),
      /"half".*no_db\.no_table/,
    );
    assert.ok(!(await administration.accounts()).some(({ user }) => user === "half"));
  });

  await test.step("the cluster's accounts and existing accounts are left alone", async () => {
    const change = (request: AccountRequest) => administration.changeAccount(request);
    await assert.rejects(change({ kind: "drop", user: "repl", host: "%" }), /cluster itself/);
    const ofReplica = replicationAccount("repl", node.replica);
    await assert.rejects(change({ kind: "drop", user: ofReplica, host: "%" }), /cluster itself/);
    await assert.rejects(change(create("root", "10.%")), /cluster itself/);
    await assert.rejects(change(create("boss", "%")), /already exists/);
    await assert.rejects(
      change({ kind: "drop", user: "nobody", host: "%" }),
      /no account "nobody"/,
    );
  });
}

async function confinesAccounts(test: Deno.TestContext, node: DatabaseNode): Promise<void> {
  const sql = (...statements: readonly string[]) =>
    runStatements(connectAsRoot(node.lab.sandbox), ...statements);
  const onDatabase = parsePrivileges("ALL", { database: "any", table: "*" });
  const make = (user: string, database: string, privileges = onDatabase, host = "%") =>
    node.database.administration.changeAccount({
      ...create(user, host),
      grants: { kind: "some", privileges, database, table: "*" },
    });
  const as = (user: string) => ({ ...node.address, user, password: "a good password" });
  const patterns = ["%", "my_ql", "m%", "%s%", "_____", "s_s", "p%", "%\\_schema"];
  const users = ["wide", ...patterns.map((_, index) => `pattern${index}`)];
  const { version } = await node.facts();
  await sql("CREATE DATABASE early_shop", "CREATE DATABASE `my\\sql`", "CREATE DATABASE `%`");

  await test.step("no account reaches MySQL's own databases or the binary log", async () => {
    await make("wide", "*", applicationPrivileges);
    for (const [index, pattern] of patterns.entries()) await make(`pattern${index}`, pattern);
    for (const user of users) await assertConfined(as(user));
    await sql("FLUSH PRIVILEGES");
    for (const user of users) await assertConfined(as(user));
    await assertUsable(as("wide"), "early_shop");
    await assertUsable(as("wide"), "later");
    await assertUsable(as("pattern1"), "my_ql");
  });

  await test.step("what is asked for by name is granted", async () => {
    await make("named", "mysql", ["SELECT"]);
    await make("reader", "*", ["SELECT", "REPLICATION SLAVE"]);
    await using named = await Connection.connect({ ...as("named"), connectMs: 5_000 });
    await named.query("SELECT * FROM mysql.user", quick);
    await using reader = await Connection.connect({ ...as("reader"), connectMs: 5_000 });
    await reader.query("SHOW BINLOG EVENTS LIMIT 1", quick);
    await assert.rejects(reader.query("SELECT * FROM mysql.user", quick), /denied/);
  });

  await test.step("accounts with the same user name do not widen each other", async () => {
    await make("twin", "later", ["SELECT"], "127.0.0.1");
    await assert.rejects(make("twin", "*"), /"twin"@"127.0.0.1".*another user name/);
    await assert.rejects(
      make("wide", "later", ["SELECT"], "10.%"),
      /"wide"@"%".*another user name/,
    );
    await make("pair", "*", applicationPrivileges, "localhost");
    await make("pair", "*", applicationPrivileges, "%");
    await make("pair", "*", applicationPrivileges, "10.%");
  });

  if (!has(version, "partial revokes")) return;
  await test.step("an active role opens none of MySQL's databases", async () => {
    const all = users.join(", ");
    await sql("CREATE ROLE staff", `GRANT staff TO ${all}`, `SET DEFAULT ROLE ALL TO ${all}`);
    for (const user of users) await assertConfined(as(user));
    await assertUsable(as("wide"), "with_role");
    await sql("DROP ROLE staff");
  });

  await test.step("with partial_revokes, an account has the databases that existed", async () => {
    await sql("SET GLOBAL partial_revokes = ON");
    await make("literal", "*", applicationPrivileges);
    for (const user of ["wide", "literal"]) {
      await assertConfined(as(user));
      await assertUsable(as(user), "early_shop");
    }
    // MySQL refuses this while an account has a partial revoke, which would also stop an applier.
    await sql("SET GLOBAL partial_revokes = OFF");
    await assertConfined(as("literal"));
  });
}

async function keepsPasswords(test: Deno.TestContext, node: DatabaseNode): Promise<void> {
  const passwords = [" a ", "a\tb\r", "a\nb", "a\\n\\", `'a"#b`, "größe名", "a🙂b", "x".repeat(33)];
  await test.step("a replication password is refused unless MySQL stores it unchanged", async () => {
    await using root = await node.client();
    const keyword = sourceKeyword((await node.facts()).version);
    const change = keyword === "MASTER" ? "CHANGE MASTER" : "CHANGE REPLICATION SOURCE";
    const reset = keyword === "MASTER" ? "RESET SLAVE" : "RESET REPLICA";
    if (keyword === "MASTER") {
      await root.query("SET GLOBAL master_info_repository = 'TABLE'", quick);
    }
    for (const password of passwords) {
      const quoted = quoteString(password);
      const options = `${keyword}_HOST = '127.0.0.1', ${keyword}_PASSWORD = ${quoted}`;
      await root.query(`${change} TO ${options}`, quick).catch(() => {});
      const [row] = await root.query(
        "SELECT User_password AS p FROM mysql.slave_master_info",
        quick,
      );
      const isKept = String(row?.p) === password;
      assert.equal(whyNoPassword(password) === null, isKept, JSON.stringify(password));
    }
    await root.query(`${reset} ALL`, quick);
  });
}

async function keepsSecrets(test: Deno.TestContext, node: DatabaseNode): Promise<void> {
  await test.step("a server error does not reveal the password", async () => {
    await using root = await node.client();
    const strict = await loadPasswordPolicy(root);
    const request = create("weak", "%", "simple word");
    const failed: unknown = await node.database.administration.changeAccount(request)
      .then(() => null, (error) => error);
    if (!strict) {
      assert.equal(failed, null);
      const drop = { kind: "drop", user: "weak", host: "%" } as const;
      return await node.database.administration.changeAccount(drop);
    }
    await root.query("UNINSTALL COMPONENT 'file://component_validate_password'", quick);
    assert.ok(failed instanceof Error);
    assert.doesNotMatch(Deno.inspect(failed, { depth: 9 }), /simple word/);
    assert.match(failed.message, /"weak".*\(error 1819\)/);
  });
}

async function setsGlobals(test: Deno.TestContext, node: DatabaseNode): Promise<void> {
  await test.step("several variables are set together, or none", async () => {
    const set = async (text: string) => {
      const plan = planSetGlobal(text, { leads: true });
      assert.ok(plan.kind === "run");
      await node.database.administration.setGlobals(plan.statement);
    };
    await set("SET GLOBAL long_query_time=0.25, GLOBAL max_connections=321");
    await using root = await node.client();
    const read = async () => {
      const sql = "SELECT @@GLOBAL.long_query_time AS l, @@GLOBAL.max_connections AS m";
      const [row] = await root.query(sql, quick);
      return [Number(row?.l), Number(row?.m)];
    };
    assert.deepEqual(await read(), [0.25, 321]);
    await assert.rejects(set("SET GLOBAL max_connections=99, no_such=1"), /no_such/);
    assert.deepEqual(await read(), [0.25, 321]);
  });
}

async function purgesLogs(test: Deno.TestContext, node: DatabaseNode): Promise<void> {
  await test.step("binary logs are listed with Previous_gtids and purged accordingly", async () => {
    const { administration } = node.database;
    await using root = await node.client();
    await root.query("CREATE DATABASE growth", quick);
    for (let count = 0; count < 4; count++) {
      await root.query(`CREATE TABLE growth.t${count} (a INT)`, quick);
      await root.query("FLUSH BINARY LOGS", quick);
    }
    const logs = await administration.binaryLogs();
    const facts = await node.facts();
    const members = [{ id: "a", executed: facts.executed, reason: "" }];
    const plan = planPurge({ logs, purged: facts.purged, errant: "", members });
    assert.ok(plan.kind === "purge" && plan.files === logs.length - 2, JSON.stringify(plan));
    const purges = async () => {
      const [row] = await root.query("SHOW GLOBAL STATUS LIKE 'Com_purge'", quick);
      return Number(row?.["Value"]);
    };
    const before = await purges();
    await administration.purge(plan.to);
    assert.equal(await purges() - before, plan.files, "commits can proceed after each file");
    const left = await administration.binaryLogs();
    assert.deepEqual(left.map(({ name }) => name), logs.slice(-2).map(({ name }) => name));
    assert.notEqual((await node.facts()).purged, "");
  });

  await test.step("a replica's binary logs can be purged too", async () => {
    await using root = await node.client();
    for (let count = 0; count < 3; count++) await root.query("FLUSH BINARY LOGS", quick);
    assert.deepEqual(await node.database.fence(5_000), { kind: "closed" });
    const before = await node.facts();
    const logs = await node.database.administration.binaryLogs();
    await node.database.administration.purge(logs.at(-1)?.name ?? "");
    assert.equal((await node.database.administration.binaryLogs()).length, 1);
    const after = await node.facts();
    assert.equal(after.executed, before.executed, "the purge creates no transaction");
    assert.ok(after.superReadOnly);
  });
}

function create(user: string, host: string, password = "a good password"): AccountRequest & {
  readonly kind: "create";
} {
  return { kind: "create", user, host, password, requireX509: false, grants: everything };
}

async function logIn(node: DatabaseNode, user: string, password: string): Promise<void> {
  await using _connection = await Connection.connect({
    user,
    password,
    ...node.address,
    connectMs: 5_000,
  });
}
