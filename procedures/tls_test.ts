import assert from "node:assert/strict";
import type { Cluster } from "../agent/transport/rpc/agents.ts";
import { errorResult } from "../agent/transport/rpc/calls.ts";
import { setTlsMode } from "./tls.ts";

Deno.test("no member changes its TLS mode while another runs a different version", async () => {
  const methods = new Set<string>();
  const status = { mode: "off", expiresAt: null, caExpiresAt: null, problems: [] };
  const cluster: Cluster = {
    local: "a:1",
    call(id, { method }) {
      methods.add(method);
      return Promise.resolve(id === "a:1" ? { ok: status } : errorResult("version", ""));
    },
  };
  const ports = { connect: () => Promise.resolve(cluster), deadlineMs: 1_000, notify() {} };
  await assert.rejects(setTlsMode({ ids: ["a:1", "b:1"], mode: "require" }, ports), {
    next: "finish the upgrade",
  });
  assert.deepEqual([...methods], ["tls.status"]);
});
