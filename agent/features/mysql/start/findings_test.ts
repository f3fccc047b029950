import assert from "node:assert/strict";
import { requireVersion } from "../../../../mysql/version.ts";
import { checkReadable, checkStart, startsWritable } from "./findings.ts";
import type { StartFacts } from "./start_files.ts";

Deno.test("an option file that the agent may not read is no reason to warn or to refuse a start", () => {
  const factsWith = (unreadable: readonly string[]): StartFacts => ({
    version: requireVersion("5.7.44"),
    persistedPath: "/var/lib/mysql/mysqld-auto.cnf",
    persisted: new Map(),
    own: {
      options: new Map(),
      initFile: null,
      hasScheduler: true,
      knowsOptions: unreadable.length === 0,
    },
    repeated: null,
    unreadable,
  });
  const outcomeOf = (facts: StartFacts) => [
    startsWritable(facts, false),
    [...checkStart(facts.own, facts.version), ...checkReadable(facts)]
      .map(({ severity = "warning" }) => severity),
  ];
  assert.deepEqual(outcomeOf(factsWith([])), [true, ["warning"]]);
  assert.deepEqual(outcomeOf(factsWith(["/etc/mysql/my.cnf"])), [false, ["note"]]);
});
