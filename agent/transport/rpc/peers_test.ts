import assert from "node:assert/strict";
import { createPeers } from "./peers.ts";
import { NotHttpError } from "../http/transport.ts";

Deno.test("a port that does not speak HTTP is reported as used by another program", async () => {
  const error = new NotHttpError("No answer in HTTP");
  const peers = createPeers({ self: null, secret: null, transport: () => Promise.reject(error) });
  const question = { method: "node.ping", params: {} };
  const result = await peers.call("127.0.0.1:5001", question, { deadlineMs: 2_000 });
  assert.ok("failed" in result && result.failed.kind === "unreachable");
  assert.match(result.failed.message, /another program uses the port/);
});
