import assert from "node:assert/strict";
import type { Reason } from "../../../../raft/model/reason.ts";
import type { State } from "../../../../raft/model/state.ts";
import type { Config } from "../../../../raft/model/types.ts";
import { ownStatusMessage } from "./snapshot.ts";

function fencingMessage(reason: Reason): string {
  const durable = { membership: { cluster: "c", epoch: 1, members: [] }, bootstrap: null };
  const server = { health: "dead", ineligible: "its process is gone" };
  const state = { role: "fencing", pollDeadline: null, why: null, reason, durable, server };
  return ownStatusMessage({} as Config, state as unknown as State);
}

Deno.test("the status message says once that MySQL is down", () => {
  assert.equal(
    fencingMessage({ name: "server_unavailable", health: "dead" }),
    "Fencing MySQL: MySQL is down: its process is gone",
  );
  assert.equal(
    fencingMessage({ name: "agent_started", witness: false }),
    "Fencing MySQL: the agent is starting; MySQL is down: its process is gone",
  );
});
