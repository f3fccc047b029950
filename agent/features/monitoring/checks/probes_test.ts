import assert from "node:assert/strict";
import type { State } from "../../../../raft/model/state.ts";
import type { Config, NodeId } from "../../../../raft/model/types.ts";
import { FakeClock, settle } from "../../../../tests/fakes/clock.ts";
import { nodeInfoOf } from "../../../../tests/fakes/node_info.ts";
import type { NodeInfo } from "../../../schemas/cluster.ts";
import type { Store } from "../../../state/store.ts";
import { LockCheck } from "./probes.ts";
import { MemberProbes } from "./member_probes.ts";
import { LoginProbes } from "./login_probes.ts";
import type { Peers } from "../../../transport/rpc/calls.ts";
import { gtidPositions } from "../../../schemas/positions.ts";
import { followerFacts } from "../../../../tests/fakes/mysql_server.ts";
import type { LoginProbeResult } from "../../../../mysql/client/login_probe.ts";
import { fakeStatus } from "../../../../tests/fakes/status.ts";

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
    endpoint: { user: "root", password: "" },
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

Deno.test("a slow login is not reported if the server has stopped responding meanwhile", async () => {
  let responds = true;
  let attempts = 0;
  const login = () => {
    responds = ++attempts < 2;
    return Promise.resolve({ ...well, greetingMs: 40_000 });
  };
  const membership = { cluster: "c", epoch: 1, members: members.slice(0, 1) };
  const probes = new LoginProbes({
    endpoint: { user: "root", password: "" },
    protocol: { id: "a:1" as NodeId } as Config,
    clock: new FakeClock(),
    peers: {} as Peers,
    logins: { agent: login, replica: login },
    state: () => ({ durable: { membership } }) as unknown as State,
    facts: () => responds ? followerFacts : null,
  });
  const reported: string[][] = [];
  while (responds) await probes.run((findings) => reported.push(findings.map(({ name }) => name)));
  assert.deepEqual(reported, [[], []]);
});

const dump = "3e11fa47-71ca-11e1-9e33-c80aa9429562:1-40";

function introduction(id: string, held: string, purged: string): NodeInfo {
  return nodeInfoOf(id, { cluster: "c", held, purged });
}

const readers = () => Promise.resolve([]);
const store = { current: { memory: {} } } as Store;

Deno.test("a replica reports transactions that the primary purged, until it has them", async () => {
  const clock = new FakeClock();
  let held = "";
  let reported: readonly string[] = [];
  const members = ["a:1", "b:1"].map((id) => ({ id, member: id, kind: "voter" }));
  const server = { errant: false, health: "alive" };
  const state = {
    role: "follower",
    leader: { id: "a:1" },
    server,
    durable: { membership: { cluster: "c", epoch: 1, members } },
  } as unknown as State;
  const probes = new MemberProbes({
    log: { write: () => assert.fail("no member is too old") },
    protocol: { id: "b:1" as NodeId, positions: gtidPositions } as Config,
    clock,
    peers: {
      call: (id: string) => Promise.resolve({ ok: introduction(id, dump, dump) }),
    } as Peers,
    state: () => state,
    nodeInfo: () => introduction("b:1", held, ""),
    administration: {
      readers,
    },
    store,
  });
  await clock.advance(5_000);
  await probes.run((findings) => reported = findings.map(({ name }) => name));
  assert.deepEqual(reported, [], "it may still be on its way");
  await clock.advance(5_000);
  await probes.run((findings) => reported = findings.map(({ name }) => name));
  assert.deepEqual(reported, ["transactions_out_of_reach"]);
  server.health = "dead";
  await probes.run((findings) => reported = findings.map(({ name }) => name));
  assert.deepEqual(reported, [], "a server that is down has no known GTID set");
  server.health = "alive";
  await probes.run(() => {});
  held = dump;
  await clock.advance(5_000);
  await probes.run((findings) => reported = findings.map(({ name }) => name));
  assert.deepEqual(reported, []);
});

Deno.test("only a lasting read lock is reported, also if its session is unknown", () => {
  const check = new LockCheck();
  const probes = [[7], [], [7], [8], [8], [], [0], [0]];
  const kills = probes.map((ids) => {
    const [found] = check.next(
      "primary",
      ids.map((id) => ({ kind: "global", id, account: "", what: "", event: "" })),
    );
    return found?.fix?.replace(/.*, or /, "") ?? "";
  });
  assert.deepEqual(kills, ["", "", "", "", "KILL 8", "", "", "kill it"]);
});

Deno.test("a donor's global read lock may be XtraBackup's, so the advice is to wait", () => {
  const fixOf = (kind: "global" | "write", isDonor: boolean) => {
    const check = new LockCheck();
    const locks = [{ kind, id: 7, account: "", what: "", event: "" }];
    check.next("primary", locks, isDonor);
    return check.next("primary", locks, isDonor)[0] ?? assert.fail("no finding");
  };
  const { fix, sql } = fixOf("global", true);
  assert.match(fix ?? "", /^wait if the lock is XtraBackup's.*otherwise .*KILL 7/);
  assert.equal(sql, undefined);
  assert.doesNotMatch(fixOf("global", false).fix ?? "", /XtraBackup/);
  assert.doesNotMatch(fixOf("write", true).fix ?? "", /XtraBackup/);
});
