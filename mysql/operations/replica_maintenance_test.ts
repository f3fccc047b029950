import assert from "node:assert/strict";
import { followerWith } from "../../tests/fakes/mysql_server.ts";
import type { Sessions } from "../client/sessions.ts";
import type { DatabaseSettings } from "../database_types.ts";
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
