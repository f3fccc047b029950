import assert from "node:assert/strict";
import { followerWith } from "../../tests/fakes/mysql_server.ts";
import { relayLogEmptied } from "./relay_log.ts";

const uuid = "3e11fa47-71ca-11e1-9e33-c80aa9429562";
const executed = `${uuid}:1-6`;

Deno.test("relayLogEmptied() detects a shrinking retrieved set", () => {
  const before = followerWith({ executed, received: `${uuid}:5-9` });
  assert.equal(relayLogEmptied(before, followerWith({ executed, received: "" })), true);
  assert.equal(relayLogEmptied(before, followerWith({ executed, received: `${uuid}:7-9` })), true);
  const more = followerWith({ executed, received: `${uuid}:5-12` });
  assert.equal(relayLogEmptied(before, more), false);
  assert.equal(relayLogEmptied(before, followerWith({ executed, replication: null })), true);
});

Deno.test("relayLogEmptied() ignores a fully applied log with a stopped receiver", () => {
  const replication = { receiver: "stopped" } as const;
  const drained = followerWith({ executed, received: `${uuid}:5-6`, replication });
  assert.equal(relayLogEmptied(drained, followerWith({ executed, received: "" })), false);
  const behind = followerWith({ executed, received: `${uuid}:5-7`, replication });
  assert.equal(relayLogEmptied(behind, followerWith({ executed, received: "" })), true);
});
