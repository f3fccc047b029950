/** super_read_only is turned off only if the plugin can be loaded, and is always restored. */
import assert from "node:assert/strict";
import { CloneDonor } from "./clone_donor.ts";
import { followerFacts } from "../../tests/fakes/mysql_server.ts";
import type { Sessions } from "../client/sessions.ts";
import type { Executor } from "./executor.ts";

/** A read-only server without the plugin, which records the changes sent to it. */
function closedServer(version: string, { library }: { readonly library: boolean }) {
  const sent: string[] = [];
  let loaded = 0;
  const connection = { query: () => Promise.resolve([{ version, closed: 1, loaded }]) };
  const sessions = { fresh: () => Promise.resolve(connection), release: () => {} };
  const cloning = new CloneDonor({
    executor: { leadsReadOnly: false } as Executor,
    sessions: sessions as unknown as Sessions,
    statementMs: () => 1_000,
    unfenced: () => new AbortController().signal,
    facts: () => Promise.resolve(followerFacts),
    queued: (_name, statements) => {
      for (const { sql, mayFail } of statements) {
        sent.push(sql);
        if (!sql.startsWith("INSTALL")) continue;
        if (!library && !mayFail) return Promise.reject(new Error("no library"));
        loaded = library ? 1 : 0;
      }
      return Promise.resolve();
    },
  });
  return { sent, cloning };
}

Deno.test("a server that is too old to be cloned is not touched", async () => {
  for (const version of ["5.7.44", "8.0.16"]) {
    const { sent, cloning } = closedServer(version, { library: false });
    await assert.rejects(cloning.loadPlugin(), /8\.0\.17 or later, but this server is /);
    assert.deepEqual(sent, []);
  }
});

Deno.test("super_read_only is restored, even if the library is missing", async () => {
  const found = closedServer("8.0.17", { library: true });
  await found.cloning.loadPlugin();
  assert.equal(found.sent.at(-1), "SET GLOBAL super_read_only = ON");
  const missing = closedServer("8.0.40", { library: false });
  await assert.rejects(missing.cloning.loadPlugin(), /see plugin_dir/);
  assert.equal(missing.sent.at(-1), "SET GLOBAL super_read_only = ON");
});
