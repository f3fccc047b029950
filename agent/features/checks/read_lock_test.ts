import assert from "node:assert/strict";
import { ReadLockCheck } from "./read_lock.ts";

Deno.test("only a lasting read lock is reported, also if its session is unknown", () => {
  const check = new ReadLockCheck();
  const probes = [[7], null, [7], [8], [8], null, [], []];
  const kills = probes.map((ids) => {
    const [found] = check.next(ids && { sessions: ids.map((id) => ({ id, account: "a@b" })) });
    return found?.fix?.replace(/.*, or /, "") ?? "";
  });
  assert.deepEqual(kills, ["", "", "", "", "KILL 8", "", "", "kill it"]);
});
