/** No change that needs an acknowledgement starts while no replica can give one. */
import assert from "node:assert/strict";
import type { AccountRequest } from "./users.ts";
import { Administration } from "./administration.ts";
import { CloneDonor } from "../operations/clone_donor.ts";
import { followerFacts } from "../../tests/fakes/mysql_server.ts";
import { Sessions } from "../client/sessions.ts";
import type { Executor } from "../operations/executor.ts";

const account = { user: "app", host: "%" } as const;
const password = "a good password";
const everything = { kind: "everything" } as const;
const requests: readonly AccountRequest[] = [
  { kind: "create", ...account, password, requireX509: false, grants: everything },
  { kind: "password", ...account, password },
  { kind: "drop", ...account },
];
const reason = /: writes wait for 1 acknowledgement and 0 replicas are connected: bring a replica/;

/** A primary with this many acknowledging replicas, which records the changes sent to it. */
function openServer(clients: number, { found = 1 } = {}) {
  const sent: string[] = [];
  const connection = {
    id: 1,
    usable: true,
    query(sql: string) {
      if (!sql.startsWith("SELECT")) sent.push(sql);
      return Promise.resolve([{ read_only: 0, super_read_only: 0, closed: 0, found }]);
    },
  };
  const sessions = {
    get: () => Promise.resolve(connection),
    fresh: () => Promise.resolve(connection),
    withFresh: Sessions.prototype.withFresh,
    release: () => {},
    abandon: () => {},
  } as unknown as Sessions;
  const semiSyncSource = { ...followerFacts.semiSyncSource, enabled: true, clients };
  const parts = {
    sessions,
    statementMs: () => 1_000,
    unfenced: () => new AbortController().signal,
    queued: () => Promise.resolve(),
    facts: () => Promise.resolve({ ...followerFacts, semiSyncSource }),
  };
  const names = { agentUser: "root", replicationUser: "repl" };
  return {
    sent,
    administration: new Administration({ executor: {} as never, ...parts, ...names }),
    cloning: new CloneDonor({ ...parts, executor: { leadsReadOnly: false } as Executor }),
  };
}

for (const request of requests) {
  const found = request.kind === "create" ? 0 : 1;
  Deno.test(`an account change (${request.kind}) starts only if it can be acknowledged`, async () => {
    const alone = openServer(0, { found });
    await assert.rejects(alone.administration.changeAccount(request), reason);
    assert.deepEqual(alone.sent, [], "it locks everybody out");
    const followed = openServer(1, { found });
    await followed.administration.changeAccount(request);
    assert.notDeepEqual(followed.sent, []);
  });
}

Deno.test("the clone account is not logged if no replica could acknowledge it", async () => {
  const copier = { user: "xenon_clone", password };
  const alone = openServer(0);
  await alone.cloning.admit(copier);
  assert.equal(
    alone.sent[0],
    "SET SESSION sql_log_bin = (SELECT 0 AS `xenon`)",
    "a waiting CREATE USER blocks logins",
  );
  const followed = openServer(1);
  await followed.cloning.admit(copier);
  assert.match(followed.sent[0] ?? "", /^CREATE USER/);
});
