import assert from "node:assert/strict";
import { followerFacts } from "../../../tests/fakes/mysql_server.ts";
import type { LoginProbeResult } from "../../../mysql/client/login_probe.ts";
import type { State } from "../../../raft/state.ts";
import type { Config, NodeId } from "../../../raft/types.ts";
import { FakeClock, settle } from "../../../tests/fakes/clock.ts";
import { fakeStatus } from "../../../tests/fakes/status.ts";
import { LoginProbes } from "./login_probes.ts";
import type { Peers } from "../../base/schemas/calls.ts";

const well: LoginProbeResult = {
  kind: "in",
  serverUuid: "u",
  serverId: 1,
  greetingMs: 1,
  loggedInMs: 5,
};
const members = ["a:1", "b:1", "c:1"].map((id) => ({ id, member: id, kind: "voter" }));
Deno.test("login probes rotate, one at a time, and skip a member whose MySQL is down", async () => {
  const clock = new FakeClock();
  const seen: string[] = [];
  let under = 0;
  const login = async (where: string) => {
    assert.equal(++under, 1, "one at a time");
    seen.push(where);
    await settle(5);
    under--;
    return well;
  };
  const probes = new LoginProbes({
    protocol: { id: "b:1" as NodeId } as Config,
    clock,
    peers: {
      call: (id: string) => {
        const state = id === "c:1" ? "DEAD" : "ALIVE";
        const endpoint = id.replace(":1", ":3306");
        return Promise.resolve({ ok: fakeStatus(id, { state, endpoint }) });
      },
    } as Peers,
    logins: {
      agent: () => login("agent"),
      replica: ({ source, user }) => login(`${user} at ${source?.host}:${source?.port}`),
    },
    state: () =>
      ({ durable: { membership: { cluster: "c", epoch: 1, members } } }) as unknown as State,
    facts: () => followerFacts,
  });
  for (let run = 0; run < 7; run++) {
    assert.equal(await probes.run((findings) => assert.deepEqual(findings, [])), 5_000);
  }
  const user = followerFacts.replication?.user;
  const member = `${user} at a:3306`;
  assert.deepEqual(seen, ["agent", member, "agent", "agent", member, "agent"]);
});
