import assert from "node:assert/strict";
import { configOf } from "../../tests/fakes/raft_config.ts";
import type { State } from "../model/state.ts";
import { start, step } from "../step.ts";
import { freshDurable, type Position } from "../model/types.ts";
import { type ServerView, UNSEEN_SERVER } from "../model/server_view.ts";

const config = configOf("a");

function seen(process: string, origin: string, position: string): ServerView {
  const incarnation = { boot: "boot", process };
  return { ...UNSEEN_SERVER, health: "alive", incarnation, origin, position: position as Position };
}

Deno.test("a rewound server is not treated as a replaced data directory, whatever is reported while it is down", () => {
  const members = [{ id: config.id, member: "m", kind: "voter" }] as const;
  const durable = { ...freshDurable("m"), membership: { cluster: "c", epoch: 1, members } };
  let [state]: readonly [State, unknown] = start(config, durable, {
    at: 0,
    date: 0,
    seed: 1,
  });
  const tell = (view: ServerView) => [state] = step(config, state, { kind: "server", at: 1, view });
  // A transaction that awaits acknowledgement is in the binary log but not in gtid_executed.
  const before = seen("one", "a", "a1");
  tell(before);
  const sets = { before: "a1,a2" as Position, position: "a1" as Position };
  [state] = step(config, state, { kind: "rewound", at: 2, ...sets });
  tell({ ...before, health: "dead" });
  tell(seen("two", "b", "a1"));
  assert.equal(state.durable.uncertain, null);
  assert.equal(state.durable.origin, "b");
  tell(seen("three", "c", "a1"));
  assert.match(state.durable.uncertain ?? "", /replaced by another one/);
});
