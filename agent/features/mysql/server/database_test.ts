import assert from "node:assert/strict";
import { type Access, freshDurable, type Upstream } from "../../../../raft/model/types.ts";
import { freshMemory, type Stored } from "../../../state/store.ts";
import { preferredUserOf } from "./database.ts";

const cluster = "cd49d9fc-6abe-c948-aa7e-72841a0ba3aa";
const account = "xenon_agent_cd49d9fc6abe";
const writable: Access = { version: "1", readOnly: false, reason: "" };
const upstream: Upstream = {
  cluster: null,
  addresses: ["192.0.2.1:3306"],
  user: "standby",
  transport: { mode: "PREFERRED", caFile: null },
  sealed: "",
};

function stored(access: Access, memory = freshMemory): Stored {
  const membership = { cluster, epoch: 1, members: [], access };
  return { durable: { ...freshDurable("a"), membership }, memory };
}

Deno.test("a cluster that was never a standby uses the configured account", () => {
  assert.equal(preferredUserOf(stored(writable)), undefined);
});

Deno.test("a new standby prefers the agents' account before the node has stored its name", () => {
  assert.equal(preferredUserOf(stored({ ...writable, readOnly: true, upstream })), account);
});

Deno.test("a promoted standby keeps the agents' account", () => {
  const memory = { ...freshMemory, agentAccount: account };
  assert.equal(preferredUserOf(stored(writable, memory)), account);
});
