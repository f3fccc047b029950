import assert from "node:assert/strict";
import { FakeClock } from "../../tests/fakes/clock.ts";
import { guardUndoSpace } from "./undo_guard.ts";

Deno.test("a snapshot ends below 8 GB of free space, or half of what a small disk had", async () => {
  for (const gigabytes of [[500, 8, 7.9], [1, 0.5, 0.4]]) {
    const clock = new FakeClock();
    let free = 0;
    using guard = guardUndoSpace(clock, () => Promise.resolve(free * 2 ** 30));
    for (free of gigabytes) {
      assert.ok(!guard.signal.aborted);
      await clock.advance(5_000);
    }
    assert.match(String(guard.signal.reason), /disk is filling up/);
  }
});
