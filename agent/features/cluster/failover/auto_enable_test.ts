import assert from "node:assert/strict";
import { FakeClock, settle } from "../../../../tests/fakes/clock.ts";
import { Store } from "../../../state/store.ts";
import { AutoEnable } from "./auto_enable.ts";

Deno.test("a node is re-enabled when the time has passed, also after an agent restart", async () => {
  const disk = { text: null as string | null };
  const files = {
    read: (_call: string, path: string) =>
      Promise.resolve(path === "state.json" ? disk.text : null),
    writeDurably: (_call: string, _path: string, text: string) => {
      disk.text = text;
      return Promise.resolve();
    },
  };
  const clock = new FakeClock();
  const life = async () => {
    const store = await Store.open(files, "state.json", { member: "m" });
    const seen = { enabled: 0 };
    const enable = () => {
      seen.enabled++;
      return Promise.resolve({ refused: null, temporary: false });
    };
    const log = { write: () => {} };
    const back = new AutoEnable({ clock, date: clock.now, store, log, enable });
    return { back, seen, store };
  };
  const first = await life();
  await first.back.plan(60_000);
  await clock.advance(30_000);
  assert.equal(first.seen.enabled, 0);

  const next = await life();
  await clock.advance(31_000);
  await settle();
  assert.deepEqual([next.seen.enabled, next.store.current.memory.disabledUntil], [1, null]);
  await clock.advance(60_000);
  assert.equal(next.seen.enabled, 1);
});
