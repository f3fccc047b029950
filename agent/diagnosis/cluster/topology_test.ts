import assert from "node:assert/strict";
import {
  fakeChannel as from,
  fakeReplication as node,
  uuidOf,
} from "../../../tests/fakes/replication.ts";
import { collectTopology, topologyOf } from "./topology.ts";
import { topologyLines } from "./topology_text.ts";

const one = uuidOf(1);
const two = uuidOf(2);
const three = uuidOf(3);

Deno.test("the primary is the writable source, also beside a writable replica and an empty server", () => {
  const topology = topologyOf([
    node(1, { channels: [from(2)], readOnly: false }),
    node(2),
    node(3, { hasData: false }),
  ]);
  assert.equal(topology.primary, "db2:8801");
  assert.equal(topology.writable.length, 3);
});

Deno.test("two writable servers with data are two primaries", () => {
  const { primary, primaries } = topologyOf([node(1), node(2)]);
  assert.deepEqual({ primary, primaries }, { primary: null, primaries: ["db1:8801", "db2:8801"] });
});

Deno.test("in a ring the writable server is the primary, and its replica is not chained", () => {
  const ring = [
    node(1, { channels: [from(2)] }),
    node(2, { channels: [from(1)], readOnly: false }),
  ];
  const { primary, servers } = topologyOf(ring);
  assert.equal(primary, "db2:8801");
  assert.deepEqual(servers.map(({ chained }) => chained), [false, false]);
});

Deno.test("a channel that never connected is matched by server id, then by address", () => {
  const { servers } = topologyOf([
    node(1, { channels: [from(2, { sourceUuid: "", sourceHost: "vip" })] }),
    node(2),
    node(3, { channels: [from(2, { sourceUuid: "", sourceServerId: 0 })] }),
  ]);
  assert.deepEqual(servers.flatMap(({ sources }) => sources.map(({ node }) => node)), [
    "db2:8801",
    "db2:8801",
  ]);
});

Deno.test("without a primary, a replica's own transactions are errant and a longer history is not", () => {
  const { servers } = topologyOf([
    node(1, { channels: [from(2)], gtidExecuted: `${one}:1,${two}:1-5` }),
    node(3, { channels: [from(2)], gtidExecuted: `${two}:1-9` }),
  ]);
  assert.deepEqual(servers.map(({ errant }) => errant), [`${one}:1`, ""]);
});

Deno.test("the primary's newest commits are not errant on a replica that is read later", async () => {
  let commits = 0;
  const { servers } = await collectTopology(["db2:8801", "db1:8801"], (id) => {
    commits++;
    return Promise.resolve(
      id === "db2:8801"
        ? node(2, { gtidExecuted: `${two}:1-${commits}`, gtidOwned: `${two}:${commits + 1}` })
        : node(1, { channels: [from(2)], gtidExecuted: `${two}:1-${commits + 2}` }),
    );
  });
  assert.deepEqual(servers.map(({ errant }) => errant), ["", ""]);
});

Deno.test("a topology is printed as a tree with chained and unmanaged replicas", () => {
  const reader = { host: "cdc", user: "a\u001bb", serverUuid: "", serverId: null };
  const lines = topologyLines(topologyOf([
    node(1, { channels: [from(2)], gtidExecuted: `${two}:1-5` }),
    {
      ...node(2, {
        gtidExecuted: `${two}:1-5`,
        readers: [{ ...reader, byGtid: false, semiSync: false }],
      }),
      vip: { address: "10.0.0.9", state: "permanent", interface: "eth0" },
    },
    node(3, { channels: [from(1, { lagSeconds: 3 })], gtidExecuted: `${two}:1-4,${three}:1-2` }),
  ]));
  assert.deepEqual(lines, [
    "db2:8801  primary, writable, MySQL 8.4.0 at db2:3306, gtid_mode=ON",
    "  holds the virtual IP 10.0.0.9 on eth0 (permanent)",
    "    db1:8801  replica, read_only, MySQL 8.4.0 at db1:3306, gtid_mode=ON",
    "      source db2:8801: replicating, lag 0 s, GTID auto-position, account repl",
    "        db3:8801  chained replica, read_only, MySQL 8.4.0 at db3:3306, gtid_mode=ON",
    "          source db1:8801: replicating, lag 3 s, GTID auto-position, account repl",
    `          2 errant transactions: ${three}:1-2`,
    "    cdc  binary log reader, file position, account a b",
  ]);
});
