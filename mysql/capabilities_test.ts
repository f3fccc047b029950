import assert from "node:assert/strict";
import { changeSource, type Dialect, dialectOf } from "./sql/dialect.ts";
import { capabilities, has } from "./capabilities.ts";
import { parseVersion, type Version } from "./version.ts";

function version(text: string): Version {
  const read = parseVersion(text);
  assert.ok(read.ok);
  return read.version;
}

Deno.test("has() respects the releases that add and remove a feature", () => {
  const known = (word: typeof capabilities[number]) =>
    ["5.7.44", "8.0.21", "8.0.22", "8.3.0", "8.4.0", "9.7.4"].filter((one) =>
      has(version(one), word)
    );
  assert.deepEqual(known("SHOW REPLICA STATUS"), ["8.0.22", "8.3.0", "8.4.0", "9.7.4"]);
  assert.deepEqual(known("SHOW SLAVE STATUS"), ["5.7.44", "8.0.21", "8.0.22", "8.3.0"]);
});

function statementsOf(dialect: Dialect): readonly string[] {
  const source = { host: "b", port: 3306, user: "repl", password: "p" };
  const { version: _, persistReadOnly: persistClosed, ...rest } = dialect;
  const plain = Object.values(rest).filter((value) => typeof value === "string");
  return [...plain, ...persistClosed, changeSource(dialect, source)];
}

const releases = [
  ...["5.7.9", "5.7.44", "8.0.11", "8.0.21", "8.0.22", "8.0.23", "8.0.24", "8.0.26", "8.0.40"],
  ...["8.1.0", "8.2.0", "8.3.0", "8.4.0", "8.4.11", "9.0.0", "9.7.4"],
];

for (const release of releases) {
  Deno.test(`MySQL ${release} is sent only statements that it has`, () => {
    const of = version(release);
    const statements = statementsOf(dialectOf(of));
    const found = capabilities.filter((word) => statements.some((sql) => sql.startsWith(word)));
    assert.ok(found.length >= 7, "the table has the statements of the dialect");
    assert.deepEqual(found.filter((word) => !has(of, word)), []);
  });
}
