/** The server monitor when a real server's binary log is legitimately blocked for a long time. */
import assert from "node:assert/strict";
import { waitFor } from "../../../sandbox/wait.ts";
import type { Database } from "../../../agent/ports.ts";
import { createClock, pause } from "../../../lib/real_clock.ts";
import { Watch } from "../../../agent/features/mysql/watch/watch.ts";
import type { Connection } from "../../../mysql/client/client.ts";
import type { ServerFacts } from "../../../mysql/facts/facts.ts";
import { checkProcess } from "../../../mysql/server/server.ts";
import { serverPort } from "../../../agent/features/mysql/server/server.ts";
import { DatabaseNode } from "../support/database_node.ts";
import { LabServer } from "../support/lab.ts";
import { reasonMessage } from "../../../raft/model/reason_messages.ts";
import { fakeConfig, fakeStore, memberState, noJobs } from "../../fakes/context.ts";
import type { ServerView } from "../../../raft/model/server_view.ts";

const slow = { deadlineMs: 120_000 } as const;
const hungMs = 500;
const heldMs = 4_000;
const rows = 8;
const rowMegabytes = 32;

Deno.test("a server is not declared hung only because its binary log is blocked", async (test) => {
  await using node = new DatabaseNode(await LabServer.start());
  await node.database.prepare();
  await using client = await node.client();
  await run(client, [
    "SET GLOBAL super_read_only = OFF",
    "SET GLOBAL read_only = OFF",
    // A common tuning, with which the server counts no writes.
    "UPDATE performance_schema.setup_instruments SET ENABLED = 'NO' WHERE NAME LIKE 'wait/%'",
    "CREATE DATABASE large",
    "CREATE TABLE large.t (a INT PRIMARY KEY, b LONGBLOB)",
  ]);

  await test.step("the commit of a large transaction, without performance_schema's counters", async () => {
    await run(client, ["BEGIN"]);
    for (let row = 0; row < rows; row++) {
      const sql = `INSERT INTO large.t VALUES (${row}, REPEAT('x', ${rowMegabytes} << 20))`;
      await client.query(sql, slow);
    }
    using seen = new Seen(node);
    await client.query("COMMIT", slow);
    await pause(hungMs);
    assert.deepEqual(seen.odd, []);
  });

  await test.step("a rotation behind a commit that waits for its acknowledgement", async () => {
    await run(client, [
      "SET GLOBAL rpl_semi_sync_source_timeout = 4294967295",
      "SET GLOBAL rpl_semi_sync_source_enabled = ON",
    ]);
    using seen = new Seen(node);
    const waiting = client.query("INSERT INTO large.t VALUES (-1, '')", slow);
    await node.until("it waits", ({ semiSyncSource }) => semiSyncSource.waitSessions === 1);
    await using other = await node.client();
    const rotating = other.query("FLUSH BINARY LOGS", slow);
    await pause(heldMs);
    const { lateMs, last } = seen;
    await using third = await node.client();
    await run(third, ["SET GLOBAL rpl_semi_sync_source_enabled = OFF"]);
    await Promise.all([waiting, rotating]);
    await waitFor(
      () => seen.last?.health === "alive" && seen.last.logEnd !== null,
      "the binary log position is available again",
    );
    assert.deepEqual(seen.odd, []);
    assert.ok(lateMs > heldMs / 2, `the log was held for ${lateMs} ms only`);
    assert.equal(last?.health, "blocked");
  });
});

async function run(client: Connection, statements: readonly string[]): Promise<void> {
  for (const sql of statements) await client.query(sql, slow);
}

/** A monitor of the server, and what it reported. */
class Seen implements Disposable {
  /** Reports of a hung binary log. Those caused by a slow machine are ignored. */
  readonly odd: string[] = [];
  last: ServerView | null = null;
  /** How long the binary log position was unavailable. */
  lateMs = 0;
  readonly #watch: Watch;
  #at = performance.now();

  constructor(node: DatabaseNode) {
    const { server } = node.lab.sandbox;
    this.#watch = new Watch({
      startBlocker: () => Promise.resolve(null),
      config: fakeConfig(() => ({
        raft: { heartbeatMs: 50 },
        mysql: { hungMs, diskTimeoutMs: 0, busyMs: hungMs, monitored: false },
      })),
      clock: createClock(),
      database: {
        poll: (ms, onLate) => node.database.poll(ms, onLate),
        serverExited() {},
      } as Partial<
        Database
      > as Database,
      // The agent's own check keeps a file open until it exits.
      server: { ...serverPort(server), checkProcess },
      log: { write: () => {} },
      store: fakeStore(),
      state: memberState,
      cooldown: () => null,
      released: () => false,
      jobs: () => noJobs,
      errant: () => "",
      following: () => false,
      leaderEnd: () => null,
      takesConnections: () => Promise.resolve(true),
      report: (view, facts) => this.#hear(view, facts),
    });
    this.#watch.start();
  }

  #hear(view: ServerView, facts: ServerFacts | null): void {
    const now = performance.now();
    const ineligible = reasonMessage(view.ineligible ?? "");
    if (facts === null && ineligible.includes("binary log")) this.odd.push(ineligible);
    if (facts !== null && facts.binlogEnd === null) this.lateMs += now - this.#at;
    this.#at = now;
    this.last = view;
  }

  [Symbol.dispose](): void {
    this.#watch.stop();
  }
}
