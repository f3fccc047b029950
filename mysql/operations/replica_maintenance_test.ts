import assert from "node:assert/strict";
import { followerWith } from "../../tests/fakes/mysql_server.ts";
import { FrozenTime } from "../../tests/fakes/frozen_time.ts";
import type { Sessions } from "../client/sessions.ts";
import type { DatabaseSettings } from "../database_types.ts";
import type { DrainParts } from "./drain.ts";
import { ReplicaMaintenance } from "./replica_maintenance.ts";

/** Percona Server cannot be installed, so a connection answers with its variable. */
async function rotates(variables: readonly { readonly Value: string }[]): Promise<boolean> {
  const sent: string[] = [];
  const closed = Promise.withResolvers<void>();
  const connection = {
    query: (
      sql: string,
    ) => (sent.push(sql), Promise.resolve(/VARIABLES/.test(sql) ? variables : [])),
    [Symbol.asyncDispose]: () => Promise.resolve(closed.resolve()),
  };
  const sessions = { openNow: () => connection, dedicated: () => Promise.resolve(connection) };
  const settings = { replicaBinlogBytes: 1_000, now: () => 0 } as DatabaseSettings;
  new ReplicaMaintenance(settings, sessions as unknown as Sessions)
    .rotate(followerWith({ binlogEnd: { file: "binlog.000001", position: 2_000 } }));
  await closed.promise;
  return sent.some((sql) => sql.startsWith("FLUSH"));
}

Deno.test("a replica rotates early, unless the server keeps only a number of files", async () => {
  assert.ok(await rotates([]));
  assert.ok(await rotates([{ Value: "0" }]));
  assert.ok(!await rotates([{ Value: "20" }]));
});

Deno.test("an idle session is closed before the others if a pool waits for its ping", async () => {
  using time = new FrozenTime();
  const startedAt = time.now();
  const kills: [string, number][] = [];
  const sessions = [7, 8].map((Id) => ({ Id, User: "app", Host: "web:1", Command: "Sleep" }));
  const query = (sql: string) => {
    if (sql.startsWith("KILL")) kills.push([sql, time.now() - startedAt]);
    return Promise.resolve(sessions);
  };
  const kept = { agentUser: "root", replicationUser: "repl", users: [] };
  const parts = {
    connection: { query, usable: true },
    kept: () => ({ ...kept, agentConnectionIds: new Set() }),
    warn: assert.fail,
  } as unknown as DrainParts;
  const pings = {
    begin: () => Promise.resolve(),
    delayMs: () => Promise.resolve(0),
    release: () => Promise.resolve(),
    sessionsToClose: (open: ReadonlySet<number>) =>
      Promise.resolve(open.intersection(new Set([8]))),
  };
  const maintenance = new ReplicaMaintenance({} as DatabaseSettings, {} as Sessions);
  maintenance.closeSessions(parts, new Set([7, 8]), { pings });
  await time.advanceUntil(maintenance.finish(), 50);
  assert.deepEqual(kills, [["KILL CONNECTION 8", 100], ["KILL CONNECTION 7", 1_500]]);
});
