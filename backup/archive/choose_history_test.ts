import assert from "node:assert/strict";
import { parse } from "../../mysql/gtid.ts";
import { backup, catalog, otherUuid, segment, upTo } from "../../tests/fakes/catalog.ts";
import { chooseHistory } from "./choose_history.ts";

const stored = catalog({ backups: [backup(3)], segments: [segment(2, 9)] });

function choose(committed: string, more = {}, all = stored) {
  const choice = chooseHistory(all, {
    cluster: "c",
    forcedTerm: 0,
    committed: parse(committed),
    executed: parse(committed),
    ...more,
  }, 0);
  if (choice.kind === "foreign") return ["foreign"];
  return [choice.kind, choice.history.number, choice.history.reason, choice.history.start];
}

Deno.test("the first history starts at the committed set", () => {
  assert.deepEqual(choose(upTo(5), {}, catalog({ histories: [] })), ["start", 1, "first", upTo(5)]);
});

Deno.test("an ordinary failover continues the history", () => {
  assert.deepEqual(choose(`${upTo(9)},${otherUuid}:1`).slice(0, 2), ["continue", 1]);
});

Deno.test("an outdated committed set starts no history while the server has everything", () => {
  assert.deepEqual(choose(upTo(7), { executed: parse(upTo(9)) }).slice(0, 2), ["continue", 1]);
});

Deno.test("lost transactions, a forced failover and a restore each start a history", () => {
  const earlier = `${upTo(7)},${otherUuid}:1`;
  assert.deepEqual(choose(earlier), ["start", 2, "lost_transactions", upTo(7)]);
  assert.deepEqual(choose(upTo(12), { forcedTerm: 4 }), ["start", 2, "forced_failover", upTo(9)]);
  assert.deepEqual(choose(earlier, { cluster: "new" }), ["start", 2, "restore", upTo(7)]);
});

Deno.test("an unrelated cluster is refused", () => {
  assert.deepEqual(choose(`${otherUuid}:1-5`, { cluster: "other" }), ["foreign"]);
});
