/** Every check and piece of advice has a live test of its remedy, or is listed as lacking one. */
import assert from "node:assert/strict";
import { checks } from "../agent/base/schemas/checks.ts";
import { remediesByReason } from "../agent/shared/cluster/member_problems.ts";
import { notRun, testedElsewhere, withoutRemedy } from "./remedies.ts";

const read = (path: string) => Deno.readTextFileSync(new URL(path, import.meta.url));

Deno.test("every remedy is accounted for", () => {
  const namesIn = (paths: readonly string[], pattern: RegExp) =>
    paths.flatMap((path) => [...read(path).matchAll(pattern)].map(([, name = ""]) => name));
  const sources = ["assessment", "member_problems", "outage_advice"]
    .map((name) => `../agent/shared/cluster/${name}.ts`);
  const tests = [...Deno.readDirSync(new URL("live/remedies", import.meta.url))]
    .map(({ name }) => `live/remedies/${name}`);
  const all = [
    ...Object.keys({ ...checks, ...remediesByReason("", "") }),
    ...namesIn(sources, /(?:name: |symptom\(\s*)"(\w+)"/g),
  ];
  const run = [
    ...namesIn(tests, /(?:follow|advised)\((?:\w+, )+"(\w+)"/g),
    ...namesIn(tests, /(\w+): \/[^/]/g),
    ...Object.keys(testedElsewhere),
  ];
  const others = [...withoutRemedy, ...Object.keys(notRun)];
  assert.deepEqual(all.filter((name) => !run.includes(name) && !others.includes(name)), []);
  assert.deepEqual(others.filter((name) => run.includes(name)), []);
});

Deno.test("each listed test runs its remedy and compares the data", () => {
  for (const [name, [file, remedy]] of Object.entries(testedElsewhere)) {
    const text = read(`live/${file}_test.ts`);
    assert.ok(text.includes(remedy), `${name}: ${file} lacks ${remedy}`);
    const comparison =
      /assert(SameData|NothingLost|Recovered)|tableChecksums|runSteps|CHECKSUM TABLE/;
    assert.ok(comparison.test(text), `${name}: ${file} compares no data`);
  }
});
