import assert from "node:assert/strict";
import { bodyOf } from "./bodies.ts";

const procedure = (body: string, sqlMode = "") =>
  bodyOf("PROCEDURE", `CREATE DEFINER=\`a\`@\`%\` PROCEDURE \`p\`()\n${body}`, sqlMode);

Deno.test("comments and spacing do not count in a body, but its strings do", () => {
  const plain = procedure("BEGIN SELECT '-- a'; END");
  assert.equal(procedure("BEGIN -- why\n  SELECT /* what */ '-- a'; # done\nEND"), plain);
  assert.notEqual(procedure("BEGIN SELECT '-- b'; END"), plain);
  assert.notEqual(procedure("BEGIN SELECT '--  a'; END"), plain);
});

Deno.test("a string ends as the routine's sql_mode says", () => {
  const mode = "NO_BACKSLASH_ESCAPES";
  assert.equal(procedure("SELECT '\\' -- it's", mode), procedure("SELECT '\\'", mode));
});

Deno.test("the parentheses of a view count, except those around joins", () => {
  const view = (select: string) => bodyOf("VIEW", `CREATE VIEW \`v\` AS ${select}`, "");
  assert.equal(view("select 1 from ((a join b) join c)"), view("select 1 from (a join b join c)"));
  assert.notEqual(view("select (1 + 2) * 3"), view("select 1 + 2 * 3"));
});
