/** Tests the results table and the evaluation of outcomes. */
import assert from "node:assert/strict";
import { faultNamed, menu } from "./menu.ts";
import { complaintsOf, isBroken, type Outcome } from "./outcome.ts";
import { insertReport, reportOf } from "./report.ts";

const good: Outcome = {
  fault: "power",
  faultMs: 20_000,
  outageMs: 1_200,
  patientMs: 3_000,
  healthyMs: 2_000,
  acknowledged: 5_000,
  failed: 1,
  unknown: 2,
  lost: 0,
  ghosts: 0,
  twoAcknowledgingMs: 0,
  twoOpenMs: 400,
  twoHoldersMs: 0,
  leader: "another",
  terms: 1,
  timeouts: 1,
  invalid: [],
  revived: 0,
  abortReason: null,
  said: [],
};
const occasion = { date: "2026-01-01", machine: "m", versions: "v", command: "make proof" };

Deno.test("reportOf() has one row per fault, with median and maximum", () => {
  const slow: Outcome = {
    ...good,
    outageMs: 1_800,
    healthyMs: 5_000,
    killed: 2,
    invalid: ["only here are 3ee7f7a8-e906-11f1-8c96-42c48c4e61f4:990"],
  };
  const report = reportOf(menu, [good, slow], occasion);
  const rows = report.split("\n").filter((line) => /^\| [a-z]/.test(line));
  assert.equal(rows.length, 1);
  assert.equal(rows[0], "| power | 1500 (1800) | 3000 (3000) | 3.5 | 2 | 0 | 1/2, 1 INVALID |");
  assert.match(report, /10000 acknowledged writes.* 0.0 s .* 0.0 s .* 0.4 s for two servers with/);
});

Deno.test("reportOf() shows a run that went wrong", () => {
  const lost: Outcome = { ...good, lost: 3 };
  const report = reportOf(menu, [good, lost], occasion);
  assert.match(report, /\| 3 \|.*1\/2, 1 WRONG/);
  assert.match(report, /1 of 2 runs passed/);
});

Deno.test("insertReport() replaces the text between the markers and requires them", () => {
  const empty = reportOf(menu, [], occasion);
  const document = `before\n${empty}\nafter\n`;
  const changed = insertReport(document, reportOf(menu, [good], occasion));
  assert.ok(changed.startsWith("before\n") && changed.endsWith("\nafter\n"));
  assert.match(changed, /^\| power /m);
  assert.throws(() => insertReport("nothing", empty), /marks are missing/);
});

Deno.test("complaintsOf() reports every violated expectation", () => {
  const { expect } = faultNamed("power");
  assert.deepEqual(complaintsOf(good, expect), []);
  const bad: readonly (readonly [Partial<Outcome>, RegExp])[] = [
    [{ lost: 1 }, /1 acknowledged writes are lost/],
    [{ ghosts: 1 }, /refused writes are there/],
    [{ twoAcknowledgingMs: 1 }, /two servers acknowledged/],
    [{ twoHoldersMs: 1 }, /two hosts had the virtual IP/],
    [{ leader: "same" }, /same node leads/],
    [{ outageMs: 60_000 }, /writes were down/],
    [{ invalid: ["something is wrong"] }, /without naming a transaction/],
    [{ abortReason: "it hangs" }, /^it hangs$/],
    [
      { abortReason: "it hangs", lost: NaN },
      /^it hangs; its leader lacks NaN acknowledged writes$/,
    ],
  ];
  for (const [change, message] of bad) {
    assert.match(complaintsOf({ ...good, ...change }, expect).join("; "), message);
  }
});

Deno.test("complaintsOf() counts the downtime limit from the end of a crash recovery", () => {
  const { expect } = faultNamed("all-power");
  const complaints = (faultMs: number) =>
    complaintsOf({ ...good, faultMs, outageMs: 26_000 }, expect);
  assert.deepEqual(complaints(22_000), []);
  assert.deepEqual(complaints(4_000), ["writes were down for 26000 ms"]);
});

Deno.test("isBroken() distinguishes a lost write from a slow machine", () => {
  const { expect } = faultNamed("power");
  for (
    const change of [
      { lost: 1 },
      { abortReason: "late", lost: NaN },
      { ghosts: 1 },
      { twoAcknowledgingMs: 1 },
      { twoHoldersMs: 1 },
    ]
  ) {
    assert.ok(isBroken({ ...good, ...change }, expect));
  }
  for (
    const change of [{ outageMs: 60_000 }, { leader: "same" as const }, { abortReason: "late" }]
  ) {
    assert.ok(!isBroken({ ...good, ...change }, expect));
  }
});

Deno.test("fault names are unique", () => {
  assert.equal(new Set(menu.map(({ name }) => name)).size, menu.length);
  assert.throws(() => faultNamed("flood"), /known are mysqld-kill, /);
});

Deno.test("the manual has a place for the table and names only known faults", () => {
  const read = (page: string) =>
    Deno.readTextFileSync(new URL(`../../docs/internals/${page}`, import.meta.url));
  assert.match(read("benchmarks.md"), /begin -->[^]*end -->/);
  const names = [...read("testing.md").matchAll(/FAULT=([a-z-]+)/g)].map(([, name = ""]) => name);
  assert.ok(names.length > 0);
  for (const name of names) faultNamed(name);
});
