import assert from "node:assert/strict";
import { renderBlocks } from "./blocks.ts";
import { displayWidth } from "./table.ts";

Deno.test("renderBlocks() fits a job with a long message into 40 columns", () => {
  const table = {
    header: ["Job", "Kind", "State", "Step", "Began", "Ended", "Sentence"],
    rows: [
      [
        "7",
        "rebuild",
        "failed",
        "S9",
        "2026-07-31 15:58:00",
        "",
        "the donor left\nin the middle " + "x ".repeat(40),
      ],
      ["8", "backup", "done", "", "2026-07-31 16:58:00", "", ""],
    ],
  };
  const text = renderBlocks(table, 40);
  assert.ok(text.split("\n").every((line) => displayWidth(line) <= 40), text);
  assert.match(text, /^Job 7\n {2}Kind: rebuild {2}State: failed {2}Step: S9\n {2}Began: 2026/);
  assert.match(text, /\n {2}Sentence: the donor left in the\n {4}middle x x x/);
  assert.match(text, /\nJob 8\n {2}Kind: backup {2}State: done\n {2}Began: .*\n$/);
  assert.match(
    renderBlocks(table, 40, (cell) => `<${cell}>`),
    /Kind: <rebuild> {2}State: <failed>/,
  );
});

Deno.test("renderBlocks() shows names with their values line by line", () => {
  const table = { header: ["Name", "Value"], rows: [["monitor", "ON"], ["last_error", ""]] };
  assert.equal(renderBlocks(table, 40), "monitor: ON\nlast_error:\n");
});
