/** Renamed commands and flags keep working under their released names, which are not shown. */
import assert from "node:assert/strict";
import { complete } from "./completion/complete.ts";
import { buildTree, parseArguments } from "./program.ts";

const renamed = [
  { parent: ["mysql"], former: "takenback", name: "rewound" },
  { parent: ["cluster", "status"], former: "--wait-leader", name: "--wait-primary" },
];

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

for (const { parent, former, name } of renamed) {
  Deno.test(`${parent.join(" ")} ${former} is a hidden alias of ${name}`, () => {
    const parsed = parseArguments([...parent, name, "-o", "json"]);
    assert.equal(parsed.kind, "command");
    const alias = parseArguments([...parent, former, "-o", "json"]);
    assert.equal(alias.kind, "command");
    assert.equal(alias.target.name(), parsed.target.name());
    assert.deepEqual({ ...alias.target.opts(), ...parsed.target.opts() }, alias.target.opts());
    assert.ok(helpOf(...parent).includes(name));
    assert.ok(!helpOf(...parent).includes(former));
    assert.deepEqual(completions(...parent, former), []);
    assert.deepEqual(completions(...parent, former, "-o", "j"), ["json"]);
  });
}

Deno.test("help for an alias shows only the current name", () => {
  assert.equal(helpOf("mysql", "takenback"), helpOf("mysql", "rewound"));
  assert.doesNotMatch(helpOf("mysql", "rewound"), /takenback/);
});

Deno.test("an alias conflicts with the same options as its current name", () => {
  for (const flag of ["--wait-leader", "--wait-primary"]) {
    assert.equal(parseArguments(["cluster", "status", flag, "--watch"]).kind, "usageError", flag);
  }
});
