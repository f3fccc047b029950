import assert from "node:assert/strict";
import type { State } from "../../../raft/state.ts";
import { position } from "../../base/schemas/positions.ts";
import { guardHistory } from "./guard.ts";

Deno.test("guardHistory() stops recording at the first error, logs it once and does not throw", () => {
  const said: string[] = [];
  const told: string[] = [];
  const historyRecorder = guardHistory({
    changed: () => void told.push("changed"),
    promotionStep: () => {
      throw new RangeError("no such step");
    },
    rewound: () => void told.push("rewound"),
  }, { write: (_level, sentence) => void said.push(sentence) });
  historyRecorder.changed({} as State, 1);
  historyRecorder.promotionStep("apply what was received", 2);
  historyRecorder.promotionStep("open the server", 3);
  historyRecorder.rewound(position(""), position(""));
  assert.deepEqual(told, ["changed"]);
  assert.deepEqual(said, ["History recording is off until the agent restarts: no such step"]);
});
