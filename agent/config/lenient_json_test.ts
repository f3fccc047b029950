import fc from "fast-check";
import assert from "node:assert/strict";
import { parseLenientJson } from "./lenient_json.ts";

Deno.test("parseLenientJson() accepts comments of both kinds and trailing commas", () => {
  const text = `\ufeff{
  // the agent
  "server": { "endpoint": "a:1" /* this host */, },
  "raft": { "leader-start-command": "sh -c 'a // b'; echo /* no comment */", "list": [1, 2,], },
}`;
  assert.deepEqual(parseLenientJson(text), {
    kind: "value",
    value: {
      server: { endpoint: "a:1" },
      raft: { "leader-start-command": "sh -c 'a // b'; echo /* no comment */", list: [1, 2] },
    },
    twice: [],
  });
});

Deno.test("parseLenientJson() reports the position of an error, without the text", () => {
  const text = '{\n  // passwords\n  "passwd": "s3cret" oops\n}';
  assert.deepEqual(parseLenientJson(text), { kind: "wrong", line: 3, column: 22 });
  assert.equal(parseLenientJson("{").kind, "wrong");
  assert.equal(parseLenientJson('{ "a": "b // c\n" }').kind, "wrong");
});

Deno.test("parseLenientJson() reads all JSON as JSON.parse does", () => {
  fc.assert(fc.property(fc.jsonValue(), fc.boolean(), (value, pretty) => {
    const text = JSON.stringify(value, null, pretty ? 2 : 0);
    const read = parseLenientJson(text);
    assert.deepEqual(read.kind === "value" && read.value, JSON.parse(text));
  }));
});

Deno.test("parseLenientJson() accepts curly quotes and code fences, and preserves strings", () => {
  const pasted = '```json\r\n{\u00a0“a”: “it’s // b”, // “c”\r\n"d": "“\u00a0”" }\r\n```\r\n';
  const read = parseLenientJson(pasted);
  assert.deepEqual(read, { kind: "value", value: { a: "it’s // b", d: "“\u00a0”" }, twice: [] });
});

Deno.test("parseLenientJson() reports duplicate names, ignoring case", () => {
  const read = parseLenientJson(
    '{ "a": { "x": 1, "b": "{", "X": 2 }, "b": { "x": "x: y" }, "A": {}, "c": [{ "x": 1 }, { "x": 2 }] }',
  );
  assert.deepEqual(read.kind === "value" && read.twice, ["a.x", "a"]);
});

Deno.test("parseLenientJson() names the line of every kind of bad value", () => {
  for (
    const value of [
      "yes",
      "True",
      "'x'",
      "tru",
      "",
      "01",
      "1.",
      "-",
      '"a\\q"',
      '"open',
      "[1 2]",
      "NaN",
    ]
  ) {
    const read = parseLenientJson(
      `{\n  "a": [true, -1.5e3, "\\u00e4"],\n  "b": ${value}, "c": 1,\n  "d": 2\n}\n`,
    );
    assert.equal(read.kind === "wrong" && read.line, 3, value);
  }
});
