/** Temporary accounts on a real server allow logins and leave nothing behind. */
import assert from "node:assert/strict";
import { MysqlDatabase } from "../../../mysql/database.ts";
import { connectAsRoot } from "../../../sandbox/sandbox.ts";
import { parseSysvars } from "../../../mysql/sql/sysvars.ts";
import { LabServer } from "../support/lab.ts";
import { loadPasswordPolicy } from "../support/password_policy.ts";
import { members } from "../../fakes/member_transports.ts";

const deadlineMs = 10_000;

Deno.test("temporary accounts", async (test) => {
  await using lab = await LabServer.start();
  const ask = async (sql: string) => {
    // Separate connections, because an agent kills what looks like an earlier agent's sessions.
    await using root = await connectAsRoot(lab.sandbox, deadlineMs);
    return (await root.query(sql, { deadlineMs })).map((row) => row["is"]);
  };
  const accounts = () => ask("SELECT User AS `is` FROM mysql.user WHERE User LIKE 'xenon%trial%'");
  const { port } = lab.sandbox;
  await using first = agentOf(lab);
  await first.prepare();

  await test.step("an account allows a login and creates no transaction", async () => {
    const executed = await ask("SELECT @@GLOBAL.gtid_executed AS `is`");
    const looks = watch(first);
    const user = await first.temporaryAccounts.create({ member: false });
    assert.ok(user !== null);
    const visited = await first.temporaryAccounts.probeLogin(
      { host: "127.0.0.1", port, user },
      deadlineMs,
    );
    assert.equal(visited.kind, "in", JSON.stringify(visited));
    assert.deepEqual(await accounts(), [user]);
    await first.temporaryAccounts.drop(user);
    assert.deepEqual(await accounts(), []);
    assert.deepEqual(await ask("SELECT @@GLOBAL.gtid_executed AS `is`"), executed);
    assert.deepEqual(await ask("SELECT @@GLOBAL.super_read_only AS `is`"), ["1"]);
    assert.ok(!(await looks()).includes(false), "the agent would consider its server writable");
  });
  await test.step("an account left by a killed agent is dropped by the next one", async () => {
    const user = await first.temporaryAccounts.create({ member: false });
    assert.deepEqual(await accounts(), [user]);
    await using next = agentOf(lab);
    await next.prepare();
    assert.deepEqual(await accounts(), []);
  });
  await test.step("a former member's account is used if it has the password", async () => {
    const user = "repl_0123456789";
    const change = async (sql: string) => {
      await ask("SET GLOBAL super_read_only = OFF");
      await ask(sql);
      await ask("SET GLOBAL super_read_only = ON");
    };
    await using next = agentOf(lab);
    await change(`CREATE USER ${user} IDENTIFIED BY 'short'`);
    await change(`GRANT REPLICATION SLAVE, REPLICATION CLIENT ON *.* TO ${user}`);
    assert.equal(await next.temporaryAccounts.create({ member: false }), user);
    await change(`ALTER USER ${user} IDENTIFIED BY 'another'`);
    const created = await next.temporaryAccounts.create({ member: false });
    assert.deepEqual(await accounts(), [created]);
    await next.temporaryAccounts.drop(created ?? "");
  });
  await test.step("a password rejected by the server's policy is reported with its config key", async () => {
    await ask("SET GLOBAL super_read_only = OFF");
    const root = await connectAsRoot(lab.sandbox, deadlineMs);
    const strict = await loadPasswordPolicy(root);
    await root.close();
    await ask("SET GLOBAL super_read_only = ON");
    await using next = agentOf(lab);
    if (!strict) return assert.ok(await next.temporaryAccounts.create({ member: false }));
    await assert.rejects(next.temporaryAccounts.create({ member: false }), (error: Error) => {
      assert.match(error.message, /replication\.passwd: .*password policy \(error 1819\)/);
      assert.doesNotMatch(error.message, /short/);
      return true;
    });
    assert.deepEqual(await accounts(), []);
    assert.deepEqual(await ask("SELECT @@GLOBAL.super_read_only AS `is`"), ["1"]);
  });
});

function agentOf({ sandbox: { socket } }: LabServer): MysqlDatabase {
  return new MysqlDatabase({
    endpoint: { user: "root", password: "", socketPath: socket },
    replication: { user: "repl", password: "short", members },
    leaderSysvars: parseSysvars(""),
    followerSysvars: parseSysvars(""),
    connectMs: deadlineMs,
    statementMs: deadlineMs,
    fenceMs: deadlineMs,
    now: () => performance.now(),
  });
}

/** Polls continuously, and reports whether the server always appeared read-only. */
function watch(database: MysqlDatabase): () => Promise<readonly boolean[]> {
  let wanted = true;
  const seen: boolean[] = [];
  const looking = (async () => {
    while (wanted) {
      const look = await database.poll(deadlineMs);
      if (look.kind === "seen") seen.push(look.facts.superReadOnly);
    }
  })();
  return async () => {
    wanted = false;
    await looking;
    return seen;
  };
}
