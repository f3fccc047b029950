import assert from "node:assert/strict";
import type { Access } from "../../../../raft/model/types.ts";
import { FakeClock } from "../../../../tests/fakes/clock.ts";
import { fakeStore, memberState } from "../../../../tests/fakes/context.ts";
import { followerWith } from "../../../../tests/fakes/mysql_server.ts";
import { plainUpstream } from "../../../../tests/fakes/standby.ts";
import { gtidPositions } from "../../../schemas/positions.ts";
import { Standby, type StandbyOptions } from "./standby.ts";

Deno.test("a standby connects without delay after a forced promotion", async () => {
  const clock = new FakeClock();
  const facts = followerWith({ replication: null });
  const following = { readOnly: true, reason: "", upstream: plainUpstream };
  let access: Omit<Access, "version"> = following;
  const standby = new Standby({
    clock,
    date: () => 0,
    log: { write() {} },
    secrets: { rpcSecret: { reveal: () => "secret" }, replicationPassword: { reveal: () => "" } },
    store: fakeStore(),
    state: () => ({
      ...memberState({ members: [], access: { ...access, version: "1" } }),
      role: "leader",
      stage: "leading",
    }),
    access: { set: (next: typeof access) => Promise.resolve(void (access = next)) },
    administration: { errant: { gtids: () => Promise.resolve(facts) } },
    database: {
      upstream: {
        change: () => Promise.resolve(facts),
        lastApplied: () => Promise.resolve(null),
        remove: () => Promise.resolve(),
      },
    },
    protocol: { positions: gtidPositions },
    reportFindings() {},
  } as unknown as StandbyOptions);
  assert.ok((await standby.detach({ until: null }, "1")).done);

  access = following;
  standby.start();
  await clock.advance(1_000);
  standby.stop();
  // These credentials cannot be read, so the error shows the attempt to connect.
  assert.match(standby.status().upstream?.channel?.error ?? "", /credentials for the upstream/);
});
