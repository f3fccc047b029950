import assert from "node:assert/strict";
import type { Connection } from "../client/client.ts";
import { DatabaseError, timeoutError } from "../client/client_error.ts";
import type { Sessions } from "../client/sessions.ts";
import { drainSql } from "../plans/plan_drain.ts";
import { fenceSql } from "../plans/plan_fence.ts";
import type { Row } from "../sql/rows.ts";
import { demotePrimary, DemoteRequest } from "./demote.ts";
import { FrozenTime } from "../../tests/fakes/frozen_time.ts";

const idle = { Id: 7, User: "app", Host: "10.0.0.9:4711", Command: "Sleep", Info: "" };
const own = { Id: 1, User: "root", Host: "localhost", Command: "Query", Info: "" };
const running = (Info: string) => ({ ...idle, Id: 8, Command: "Query", Info });

/** Answers the statements of a demotion, and records those that change something. */
class Server {
  readonly changes: string[] = [];
  prepared: readonly Row[] = [];
  statementId = () => 1;
  xaStarts = "0";
  inXa: readonly Row[] = [];
  recordsTransactions = false;
  /** The time from the start to the request for super_read_only. */
  readOnlyAfterMs = NaN;
  later: readonly number[] = [];
  before: (sql: string) => unknown = () => {};
  #readOnly = false;
  #sessions: readonly Row[];

  constructor(sessions: readonly Row[]) {
    this.#sessions = sessions;
  }

  async demote(duringDrain = () => {}, timeoutMs = 10): Promise<string> {
    using time = new FrozenTime();
    const startedAt = time.now();
    const onReadOnly = () => void (this.readOnlyAfterMs = time.now() - startedAt);
    const query = async (sql: string) => {
      const results = sql.split("; ").map((one) => this.#answer(one));
      return await Promise.resolve(results.length === 1 ? results[0] : results);
    };
    const connection = { id: 1, query } as unknown as Connection;
    const accounts = { agentUser: "root", replicationUser: "repl", users: [] };
    const holdConnections = () => Promise.resolve(duringDrain());
    const demoted = demotePrimary({
      sessions: { get: () => Promise.resolve(connection) } as unknown as Sessions,
      purpose: "switchover",
      isPrimary: false,
      kept: () => ({ ...accounts, agentConnectionIds: new Set([1]) }),
      drain: { timeoutMs, holdConnections, onReadOnly },
      request: new DemoteRequest(),
      signal: new AbortController().signal,
      isElectedProcess: () => true,
      closeLater: (_, ids) => this.later = [...ids],
      warn: assert.fail,
      statementMs: 1_000,
      deadlineMs: 200,
    });
    return await time.advanceUntil(demoted, 5);
  }

  end(id: number): void {
    this.#sessions = this.#sessions.filter(({ Id }) => Id !== id);
  }

  #answer(sql: string): readonly Row[] {
    const busy = this.#sessions.filter(({ Command }) => Command !== "Sleep");
    this.before(sql);
    if (sql === drainSql.poolObstacles) return [{ Value: this.xaStarts }];
    if (sql === drainSql.recordsTransactions) return this.recordsTransactions ? [{}] : [];
    if (sql === drainSql.busy) return busy;
    if (sql === drainSql.inXa || sql === drainSql.writingInInnodb) return this.inXa;
    if (sql.includes("@@version")) return [{ version: "8.4.0" }];
    if (sql === drainSql.clock) return [{ seconds: 1_800_000_000 }];
    if (sql.includes("UNIX_TIMESTAMP() -")) {
      return [own, ...this.#sessions.filter(({ Time }) => Time === undefined)];
    }
    if (/^(SET|KILL)/.test(sql)) this.changes.push(sql);
    if (sql.startsWith("SET")) this.#readOnly = sql.endsWith("ON");
    if (sql.startsWith("SHOW") || sql === drainSql.logins) return this.#sessions;
    if (sql === fenceSql.xaRecover) return this.prepared;
    if (sql === drainSql.busyInInnodb || sql.includes("LEFT(INFO")) return busy;
    if (sql === drainSql.statements) {
      return busy.map((row) => ({ ...row, event: this.statementId() }));
    }
    if (sql.includes("USER()")) return [{ login: "root@db1.example" }];
    if (sql.includes("gtid_executed")) return [{ executed: "final" }];
    const on = Number(this.#readOnly);
    return sql === fenceSql.look ? [{ super_read_only: on, read_only: on, gtid_owned: "" }] : [];
  }
}

Deno.test("no session is closed if an XA transaction was prepared during the drain", async () => {
  const server = new Server([idle]);
  const demoted = server.demote(() => server.prepared = [{ data: "x" }]);
  await assert.rejects(demoted, /1 prepared XA transaction is pending.*writable again/);
  assert.deepEqual(server.changes.filter((sql) => sql.startsWith("KILL")), []);
});

Deno.test("a backup that connects over TCP like the agent keeps its session", async () => {
  const backup = { ...idle, Id: 9, User: "root", Host: "db1.example:4712" };
  const server = new Server([backup, { ...backup, Id: 10, Host: "db1.example.org:4712" }]);
  assert.equal(await server.demote(), "final");
  assert.deepEqual(server.changes, [fenceSql.requestSuperReadOnly, fenceSql.kill(10)]);
});

Deno.test("a long statement that may write is refused before anything changes", async () => {
  const server = new Server([idle, running("CALL report()")]);
  const hold = () => void server.changes.push("hold");
  await assert.rejects(server.demote(hold), /may have committed.*KILL 8/);
  assert.deepEqual(server.changes, []);
});

Deno.test("a long statement that starts during the drain is refused too", async () => {
  const sessions = [idle];
  const server = new Server(sessions);
  const demoted = server.demote(() => sessions.push(running("CALL report()")));
  await assert.rejects(demoted, /may have committed.*KILL 8/);
  assert.deepEqual(server.changes, []);
});

Deno.test("a drain lasts for its timeout only while a statement or transaction is open", async () => {
  const drainMs = async (session: Row) => {
    const server = Object.assign(new Server([session]), { recordsTransactions: true });
    await server.demote(() => {}, 1_000);
    return server.readOnlyAfterMs;
  };
  assert.ok(await drainMs(idle) < 50);
  const longMs = await drainMs(running("SELECT SLEEP(600)"));
  assert.ok(longMs >= 1_000 && longMs < 1_100, `${longMs} ms`);
});

const pool = Array.from({ length: 150 }, (_, index) => ({ ...idle, Id: 100 + index, Time: 9 }));

Deno.test("many idle sessions are closed after the downtime, unless XA is in use", async () => {
  const server = new Server([...pool, idle]);
  await server.demote();
  assert.deepEqual(server.changes, [fenceSql.requestSuperReadOnly, fenceSql.kill(7)]);
  assert.deepEqual(server.later, pool.map(({ Id }) => Id));
  const withXa = Object.assign(new Server(pool), { xaStarts: "1" });
  await withXa.demote();
  assert.deepEqual([withXa.changes.length, withXa.later], [1 + pool.length, []]);
});

Deno.test("a session that a switchover would keep is closed if it is in an XA transaction", async () => {
  const server = Object.assign(new Server([]), { xaStarts: "1", inXa: [idle] });
  await server.demote();
  assert.deepEqual(server.changes, [fenceSql.requestSuperReadOnly, fenceSql.kill(7)]);
});

Deno.test("the whole pool is closed at once if XA is first used during the drain", async () => {
  const server = new Server(pool);
  await server.demote(() => server.xaStarts = "1");
  assert.deepEqual([server.changes.length, server.later], [1 + pool.length, []]);
});

Deno.test("a large pool is not listed during the downtime", async () => {
  const server = new Server([...pool, idle]);
  const duringDowntime: string[] = [];
  server.before = (sql) => server.changes.length > 0 && duringDowntime.push(sql);
  await server.demote();
  assert.ok(duringDowntime.includes(fenceSql.kill(7)));
  assert.deepEqual(duringDowntime.filter((sql) => sql.startsWith("SHOW")), [
    drainSql.poolObstacles,
  ]);
});

Deno.test("a batch continues after a session that has ended", async () => {
  const server = new Server(pool.slice(0, 3));
  server.before = (sql) => {
    if (sql !== fenceSql.kill(101)) return;
    throw new DatabaseError("Unknown thread id: 101", { kind: "sql", code: "", errno: 1094 });
  };
  await server.demote();
  assert.deepEqual(server.changes.slice(1), [100, 102].map(fenceSql.kill));
});

Deno.test("a timeout on the read-only server is undone, and idle sessions stay open", async () => {
  const server = new Server(pool);
  const lost = new DatabaseError("lost", { kind: "lost", code: "", errno: 0 });
  const errors = [timeoutError("read", 1), lost];
  server.before = (sql) => {
    const error = server.changes.length > 0 && sql === fenceSql.look && errors.shift();
    if (error) throw error;
  };
  await assert.rejects(server.demote(), /; it is writable again/);
  assert.deepEqual([server.changes.at(-1), server.later], ["SET GLOBAL super_read_only = OFF", []]);
});

Deno.test("more of a statement is read only if its beginning lacks the verb", async () => {
  for (
    const [info, expected] of [["SELECT 'x", false], [
      "WITH a AS (SELECT 1) TABLE a",
      true,
    ]] as const
  ) {
    const server = new Server([running(info)]);
    let read = false;
    server.before = (sql) => void (read ||= sql === drainSql.texts([8]));
    await server.demote();
    assert.equal(read, expected);
  }
});

Deno.test("a long read is closed", async () => {
  const server = new Server([running("CHECK TABLE t")]);
  assert.equal(await server.demote(), "final");
  assert.deepEqual(server.changes, [fenceSql.requestSuperReadOnly, fenceSql.kill(8)]);
});

Deno.test("a session that repeats a short write does not prevent the demotion", async () => {
  const server = new Server([running("UPDATE t SET n = n + 1")]);
  let count = 0;
  server.statementId = () => {
    if (server.changes.length > 0) server.end(8);
    return ++count;
  };
  assert.equal(await server.demote(), "final");
});
