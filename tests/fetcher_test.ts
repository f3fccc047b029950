/** A fetch between two agents, with log files but without servers. */
import assert from "node:assert/strict";
import { Secret } from "../agent/config/secret.ts";
import { gtidPositions, position } from "../agent/schemas/positions.ts";
import { Fetcher, type FetcherOptions } from "../agent/features/cluster/members/fetcher.ts";
import { assess, inventory } from "../raft/membership/forced_quorum.ts";
import { start } from "../raft/step.ts";
import type { State } from "../raft/model/state.ts";
import { freshDurable, type Membership, type NodeId } from "../raft/model/types.ts";
import { fakeBinaryLog } from "./fakes/binary_log.ts";
import { FakeClock } from "./fakes/clock.ts";
import { fakeStore, noJobs } from "./fakes/context.ts";
import { clusterUuid, followerWith, sourceUuid } from "./fakes/mysql_server.ts";
import { TemporaryDirectory } from "./live/support/lab.ts";
import { configOf } from "./fakes/raft_config.ts";

const protocol = { ...configOf("b"), positions: gtidPositions };
const members = ["a", "b", "c"].map((id) => ({ id, member: id, kind: "voter" }));
const membership = { cluster: clusterUuid, epoch: 1, members } as unknown as Membership;
const [first] = start(protocol, { ...freshDurable("b"), membership }, { at: 0, date: 0, seed: 1 });
const server = {
  ...first.server,
  health: "alive",
  ineligible: null,
  position: position(`${sourceUuid}:1-10`),
};
const state = { ...first, role: "follower", leader: null, ballot: null, server } as State;
const own = inventory(protocol, state, 0);
const down = {
  ...own,
  ready: false,
  votes: false,
  ineligible: "down",
  ineligibleName: "server_unavailable",
};
const replies = new Map([[protocol.id, own], ["c" as NodeId, down]]);

/** Only the log `base` of the stopped server c has transaction 11, from server_id 1. */
async function fetchFrom(base: string, { suspect = false, serverId = 2 } = {}): Promise<string> {
  using directory = new TemporaryDirectory();
  const { path } = directory;
  const transactions = [{ gtid: `${sourceUuid}:11`, ends: "innodb" } as const];
  Deno.writeFileSync(
    `${path}/${base}.000001`,
    fakeBinaryLog({ before: [server.position], transactions }),
  );
  const facts = followerWith({ serverId, relayLogBase: `${path}/own` });
  const logged = new Map();
  const call = (method: string, params = {}): unknown =>
    fetcher.methods()[method]?.(params, { signal: new AbortController().signal } as never);
  const fetcher: Fetcher = new Fetcher({
    protocol,
    clock: new FakeClock(),
    store: fakeStore(),
    state: () => state,
    facts: () => facts,
    jobs: () => noJobs,
    newUuid: () => clusterUuid,
    log: { write() {} },
    recordEvent() {},
    secrets: { rpcSecret: new Secret("secret") },
    location: {},
    mysqlServer: {
      variables: () => new Map([["datadir", path], ["log_bin", "binary"], ["relay_log", "relay"]]),
    },
    node: () => ({ status: () => ({ suspect }) }),
    peers: {
      call: async (_: string, { method = "", params = {} }) => ({ ok: await call(method, params) }),
    },
    database: { applyFile: (file: { verify(now: unknown): void }) => file.verify(facts) },
    failover: {
      logged,
      inventory: () =>
        Promise.resolve({ replies, assessment: assess(protocol, protocol.id, replies) }),
      untilPolled() {},
    },
  } as unknown as FetcherOptions);
  const outcomes = JSON.stringify(await call("cluster.fetch"));
  assert.equal(logged.get("c"), `${sourceUuid}:1-11`, outcomes);
  return outcomes;
}

Deno.test("a suspect member offers only its relay log", async () => {
  assert.match(await fetchFrom("binary"), /Fetched \S+:11 /);
  assert.match(await fetchFrom("relay", { suspect: true }), /Fetched \S+:11 /);
  assert.match(await fetchFrom("binary", { suspect: true }), /its logs lack \S+:11/);
});

Deno.test("transactions with the target's own server_id are refused", async () => {
  assert.match(await fetchFrom("relay", { serverId: 1 }), /would skip/);
});
