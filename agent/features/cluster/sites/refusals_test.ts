import assert from "node:assert/strict";
import { statusOf } from "../../../../tests/fakes/cluster.ts";
import { clusterUpstream, gtids, plainUpstream, uuid } from "../../../../tests/fakes/standby.ts";
import type { DataNotes } from "./own_data.ts";
import {
  refuseCleartext,
  refuseDamaged,
  refuseErase,
  refuseLoop,
  refuseReadOnly,
  refuseSkip,
} from "./refusals.ts";

Deno.test("--erase is refused while another cluster has the writes", () => {
  assert.throws(() => refuseErase({ upstream: clusterUpstream }), /--replace/);
  assert.throws(() => refuseErase({ replacedBy: "east" }), /--replace/);
  assert.doesNotThrow(() => refuseErase({ upstream: plainUpstream }));
  assert.doesNotThrow(() => refuseErase(undefined));
});

Deno.test("a cluster follows neither itself nor its standby, except after an interrupted switch", () => {
  const west = { cluster: "west", record: undefined };
  const standbyOf = (cluster: string) => ({
    cluster: "east",
    upstream: { cluster, addresses: [], channel: null },
  });
  assert.throws(() => refuseLoop(west, { cluster: "west" }, "db2:8801"), /db2:8801/);
  assert.throws(() => refuseLoop(west, standbyOf("west"), ""), /cluster promote/);
  assert.doesNotThrow(() => refuseLoop(west, standbyOf("north"), ""));
  const demoted = { ...west, record: { upstream: clusterUpstream } };
  assert.doesNotThrow(() => refuseLoop(demoted, standbyOf("west"), ""));
});

Deno.test("a replaced cluster is not advised to accept writes", () => {
  assert.throws(() => refuseReadOnly({ readOnly: true, replacedBy: "east" }), /cluster follow/);
  assert.throws(() => refuseReadOnly({ readOnly: true }), /cluster read-write/);
  assert.doesNotThrow(() => refuseReadOnly({ readOnly: false }));
});

Deno.test("a failed channel, a divergence and differing rows each prevent a planned promotion", () => {
  const channel = { source: null, lagSeconds: null, last: null, error: "unreachable" };
  const promote = (notes: DataNotes, state: "connecting" | "failed" = "connecting") =>
    refuseDamaged(plainUpstream, notes, { ...channel, state });
  assert.throws(() => promote({}, "failed"), /unreachable/);
  assert.throws(() => promote({ diverged: "reused" }), /reused.*--replace/);
  assert.throws(
    () => promote({ verified: { result: "different", endedAt: 0 } }),
    /verify --upstream/,
  );
  assert.doesNotThrow(() => promote({ verified: { result: "incomplete", endedAt: 0 } }));
  assert.doesNotThrow(() => promote({}));
});

Deno.test("a switch does not make a site with TLS send its token without it, unless allowed", () => {
  const site = { token: "", ca: "certificate", cleartext: false };
  assert.throws(() => refuseCleartext(site, { mode: "off" }), /--allow-cleartext/);
  assert.doesNotThrow(() => refuseCleartext(site, { mode: "require" }));
  for (const change of [{ ca: null }, { cleartext: true }, { cleartext: undefined }]) {
    assert.doesNotThrow(() => refuseCleartext({ ...site, ...change }, { mode: "off" }));
  }
});

/** This cluster has the UUID b, and an earlier attempt has begun to record c. */
function skip(short: string): void {
  const status = statusOf("east:8801");
  const leader = { ...status, mysql: { ...status.mysql, executed: gtids("a:1,b:1,c:1") } };
  refuseSkip(gtids(short), leader, { own: [uuid("b")], begun: new Set([uuid("c")]) });
}

Deno.test("a switch does not hide the old site's lost transactions with empty ones", () => {
  assert.throws(() => skip("a:2,b:2"), /lacks.*a:2/);
  assert.doesNotThrow(() => skip("b:2,c:2,d:1"));
});
