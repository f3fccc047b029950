import assert from "node:assert/strict";
import type { Fingerprint, ServerFingerprint } from "../../schemas/cluster.ts";
import { findConflicts } from "./members.ts";
import { describe } from "../registry/finding.ts";

const config = {
  vip: "10.0.0.100/24",
  heartbeatMs: 1_000,
  electionMs: 3_000,
  listensLocally: "",
  outdated: false,
  hostName: "",
};

function node(number: number, change: Partial<Fingerprint> = {}): Fingerprint {
  return { id: `10.0.0.${number}:8801`, config, server: server(number), ...change };
}

function server(number: number, change: Partial<ServerFingerprint> = {}): ServerFingerprint {
  return {
    uuid: `3e11fa47-71ca-11e1-9e33-00000000000${number}`,
    serverId: number,
    version: "8.4.3",
    dataFolder: "/var/lib/mysql",
    lowerCaseTableNames: 0,
    ...change,
  };
}

const first = node(1);
const second = node(2);

Deno.test("compatible nodes, witnesses and idle nodes have no conflicts", () => {
  const witness = node(4, { witness: true, config: { ...config, vip: "" } });
  const stayer = node(5, { superIdle: true, config: { ...config, vip: "" } });
  assert.deepEqual(findConflicts([first, second, witness, stayer]), []);
  const inner = ["127.0.0.1:8801", "localhost:8802"].map((id, at) => ({ ...node(at + 1), id }));
  assert.deepEqual(findConflicts(inner), [], "all nodes on one host");
});

const cases: Readonly<Record<string, readonly [Fingerprint, RegExp]>> = {
  "a copied host": [
    node(2, { server: server(1) }),
    /^10\.0\.0\.1:8801 and 10\.0\.0\.2:8801 both have server_uuid.*delete \/var\/lib\/mysql\/auto\.cnf/,
  ],
  "one server_id": [
    node(2, { server: server(2, { serverId: 1 }) }),
    /both have server_id 1: set a unique server_id in my\.cnf on 10\.0\.0\.2:8801/,
  ],
  "names of tables": [
    node(2, { server: server(2, { lowerCaseTableNames: 1 }) }),
    /lower_case_table_names is 0 on 10\.0\.0\.1:8801 and 1 on 10\.0\.0\.2:8801/,
  ],
  "a forgotten address": [
    node(2, { config: { ...config, vip: "" } }),
    /10\.0\.0\.1:8801 has 10\.0\.0\.100\/24 and 10\.0\.0\.2:8801 has no virtual IP.*\[vip\]/,
  ],
  "another timing": [
    node(2, { config: { ...config, electionMs: 2_000 } }),
    /raft\.election-timeout is 3000 ms on .* and 2000 ms on .*the same value/,
  ],
  "a loopback address": [
    { ...second, id: "127.0.0.1:8801" },
    /127\.0\.0\.1:8801 listens only on loopback.*set server\.endpoint there/,
  ],
  "a host name that resolves to loopback": [
    { ...second, id: "db2:8801", config: { ...config, listensLocally: "127.0.1.1" } },
    /db2:8801 .*db2 resolves to 127\.0\.1\.1 there.*map db2 to its network address in \/etc\/hosts/,
  ],
};

for (const [name, [other, message]] of Object.entries(cases)) {
  Deno.test(`findConflicts() names both nodes and the fix: ${name}`, () => {
    const found = findConflicts([first, other]);
    assert.ok(found.some((one) => message.test(describe(one))), JSON.stringify(found));
  });
}

Deno.test("findConflicts() accepts only versions that can replicate from each other", () => {
  const apart = ([one, other]: readonly [string, string]) =>
    findConflicts([
      node(1, { server: server(1, { version: one }) }),
      node(2, { server: server(2, { version: other }) }),
    ]).length > 0;
  for (const pair of [["8.0.40", "8.4.3"], ["8.4.3", "9.7.4"], ["9.1.0", "9.7.4"]] as const) {
    assert.ok(!apart(pair) && !apart([pair[1], pair[0]]), pair.join());
  }
  for (const pair of [["5.7.44", "8.0.40"], ["8.0.40", "9.7.4"]] as const) {
    assert.ok(apart(pair) && apart([pair[1], pair[0]]), pair.join());
  }
});
