import assert from "node:assert/strict";
import { decodeNodeStatus, type NodeStatus } from "../../agent/schemas/status.ts";
import type { StatusResult } from "../../agent/diagnosis/cluster/gather.ts";
import { fakeStatus } from "../../tests/fakes/status.ts";
import { printHaproxy } from "./haproxy.ts";

const options = { write: "*:3306", read: "*:3307", lagSecondsMax: 5, user: "haproxy" };

function answered(id: string, endpoint: string): StatusResult & { readonly ok: NodeStatus } {
  const decoded = decodeNodeStatus(fakeStatus(id, { endpoint }));
  assert.ok(decoded.kind === "decoded");
  return { id, ok: { ...decoded.status, cluster: "c", witness: "w:8801" } };
}

Deno.test("every member with a server is listed, also one that does not respond", () => {
  const first = answered("[fd00::1]:8801", "[fd01::1]:3310");
  const nodes = [
    first,
    answered("db2:8802", "db2:3306"),
    { id: "10.0.0.3:8801", failed: { kind: "timeout", message: "timeout" } } as const,
    answered("w:8801", "w:3306"),
  ];
  const { stdout, stderr } = printHaproxy({ nodes, view: first.ok }, options);
  assert.deepEqual(stdout.match(/server \S+ \S+ tcp-ut 15s check .+/g), [
    "server fd00_1_8801 [fd01::1]:3310 tcp-ut 15s check addr [fd00::1]:8801 port 8801",
    "server db2_8802 db2:3306 tcp-ut 15s check port 8802",
    "server 10.0.0.3_8801 10.0.0.3:3310 tcp-ut 15s check port 8801",
  ]);
  assert.doesNotMatch(stdout, /w:3306/);
  assert.match(stderr, /10.0.0.3:8801 did not respond/);
});

Deno.test("no configuration is printed from bad input", () => {
  const good = answered("db1:8801", "db1:3306");
  const print = (nodes: StatusResult[], view = good.ok, read = options.read) => () =>
    printHaproxy({ nodes, view }, { ...options, read });
  assert.throws(print([good], { ...good.ok, cluster: null }), /not in a cluster/);
  assert.throws(print([good], good.ok, "127.0.0.1:3306"), /cannot share port 3306/);
  assert.throws(print([answered("db2:8801", "db2:3306\nglobal")]), /as an address/);
});
