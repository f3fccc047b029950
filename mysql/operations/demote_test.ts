import assert from "node:assert/strict";
import type { Connection } from "../client/client.ts";
import type { Sessions } from "../client/sessions.ts";
import { drainSql } from "../plans/plan_drain.ts";
import { fenceSql } from "../plans/plan_fence.ts";
import type { Row } from "../sql/rows.ts";
import { demote, DemoteRequest } from "./demote.ts";
import { FrozenTime } from "../../tests/fakes/frozen_time.ts";

const idle = { Id: 7, User: "app", Host: "10.0.0.9:4711", Command: "Sleep", Info: "" };
const running = (Info: string) => ({ ...idle, Id: 8, Command: "Query", Info });

/** Answers the statements of a demotion, and records those that change something. */
class Server {
  readonly changes: string[] = [];
  prepared: readonly Row[] = [];
  statementId = () => 1;
  #readOnly = false;
  #sessions: readonly Row[];

  constructor(sessions: readonly Row[]) {
    this.#sessions = sessions;
  }

  async demote(duringDrain = () => {}): Promise<string> {
    using time = new FrozenTime();
    const query = (sql: string) => {
      const results = sql.split("; ").map((one) => this.#answer(one));
      return Promise.resolve(results.length === 1 ? results[0] : results);
    };
    const connection = { id: 1, query } as unknown as Connection;
    const accounts = { agentUser: "root", replicationUser: "repl", users: [] };
    const holdConnections = () => Promise.resolve(duringDrain());
    const demoted = demote({
      sessions: { get: () => Promise.resolve(connection) } as unknown as Sessions,
      purpose: "switchover",
      isPrimary: false,
      kept: () => ({ ...accounts, agentConnectionIds: new Set([1]) }),
      drain: { timeoutMs: 10, holdConnections, onReadOnly: () => {} },
      request: new DemoteRequest(),
      signal: new AbortController().signal,
      isElectedProcess: () => true,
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
    if (/^(SET|KILL)/.test(sql)) this.changes.push(sql);
    if (sql.startsWith("SET")) this.#readOnly = sql.endsWith("ON");
    if (sql.startsWith("SHOW") || sql === drainSql.logins) return this.#sessions;
    if (sql === fenceSql.xaRecover) return this.prepared;
    if (sql === drainSql.busyInInnodb) return busy;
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
  await assert.rejects(server.demote(), /may have committed.*KILL 8/);
  assert.deepEqual(server.changes, []);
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
