import assert from "node:assert/strict";
import type { CallFailure } from "../transport/rpc/calls.ts";
import { decodeRelayed, encodeRelayed } from "./schemas.ts";

Deno.test("a relayed call keeps its released JSON and its meaning", () => {
  const reason = "a reason";
  const reasons = ["a", "b"];
  const cases: readonly (readonly [CallFailure, object])[] = [
    [{ kind: "refused", message: reason }, { kind: "silent", gone: true }],
    [{ kind: "timeout", message: reason }, { kind: "silent", late: true }],
    [{ kind: "unreachable", message: reason }, { kind: "silent" }],
    [{ kind: "denied", message: reason }, { kind: "refused", denied: true }],
    [{ kind: "rpc", name: "busy", message: reason }, { kind: "refused", busy: true }],
    [{ kind: "rpc", name: "refused", message: reason, reasons }, { kind: "refused", reasons }],
  ];
  for (const [failed, json] of cases) {
    assert.deepEqual(encodeRelayed({ failed }), { ...json, because: reason });
    assert.deepEqual(decodeRelayed(encodeRelayed({ failed })), { failed });
  }
  assert.equal(encodeRelayed({ failed: { kind: "decode", message: reason } }).kind, "refused");
  assert.equal(encodeRelayed({ failed: { kind: "canceled", message: reason } }).kind, "silent");
  assert.deepEqual(encodeRelayed({ ok: 1 }), { kind: "answered", result: 1 });
});
