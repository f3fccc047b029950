/** A command of radondb/xenon keeps working under its name there, which is not shown. */
import assert from "node:assert/strict";
import { complete } from "./completion/complete.ts";
import { buildTree, parseArguments } from "./program.ts";

function helpOf(...path: readonly string[]): string {
  const parsed = parseArguments(["help", ...path]);
  assert.equal(parsed.kind, "help");
  return parsed.text;
}

function completions(...words: readonly string[]): readonly string[] {
  const completion = complete(buildTree(), words);
  assert.equal(completion.kind, "words");
  return completion.candidates.map(({ value }) => value);
}

Deno.test("mysql shutdown is a hidden alias of mysql stop", () => {
  const alias = parseArguments(["mysql", "shutdown", "--force"]);
  assert.equal(alias.kind, "command");
  assert.equal(alias.target.name(), "stop");
  assert.doesNotMatch(helpOf("mysql"), /shutdown/);
  assert.equal(helpOf("mysql", "shutdown"), helpOf("mysql", "stop"));
  assert.deepEqual(completions("mysql", "shutdown"), []);
  assert.deepEqual(completions("mysql", "shutdown", "--fo"), ["--force"]);
});
