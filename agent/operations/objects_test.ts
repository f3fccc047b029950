import assert from "node:assert/strict";
import { type Difference, differenceStates } from "../../mysql/objects/compare.ts";
import { type Kind, kinds } from "../../mysql/objects/kinds.ts";
import { errorResult } from "../transport/rpc/calls.ts";
import { extraObjects, objectWarnings, successorWarnings } from "../diagnosis/checks/objects.ts";
import { findingsOfMembers, type MemberReports, planCopies } from "./objects.ts";

function report(
  id: string,
  kind: Kind,
  state: Difference["state"] | null,
  { failure = null as string | null, sameSeries = true } = {},
) {
  const differences = state === null ? [] : [{ key: ["a\x1b", "%", "global", "SELECT"], state }];
  const results = [{ kind, differences, partial: false, failure }];
  return { id, ok: { primary: "p", running: false, sameSeries, results } };
}

const plan = (...reports: MemberReports) => planCopies(reports).map(({ from, to }) => from + to);

Deno.test("objects are copied only from the primary, where one may have been removed", () => {
  for (const kind of kinds) assert.deepEqual(plan(report("a", kind, "extra")), []);
  assert.deepEqual(plan(report("a", "view", "missing"), report("b", "view", null)), ["pa"]);
});

Deno.test("a component that a newer series lacks is named before a switchover, and copied", () => {
  const upgraded = report("a", "component", "missing", { sameSeries: false });
  assert.deepEqual(objectWarnings("a", upgraded.ok), []);
  assert.equal(successorWarnings("a", upgraded.ok)[0]?.command?.line, "xenon doctor --fix");
  assert.deepEqual(plan(upgraded), ["pa"]);
});

Deno.test("an account whose plugin only one server has loaded is a warning, also between series", () => {
  const warningOf = (state: Difference["state"]) => {
    const { ok } = report("a", "unusable_account", state, { sameSeries: false });
    assert.deepEqual(extraObjects("a", ok, null), []);
    const [{ message = "", fix = "" } = {}] = objectWarnings("a", ok);
    return `${message}: ${fix}`;
  };
  assert.match(warningOf("extra"), /^this replica has not loaded .*: load the plugin on a,/);
  assert.match(
    warningOf("missing"),
    /^the primary has not loaded .*: load the plugin on the primary/,
  );
});

Deno.test("the primary logs a missing account once", () => {
  assert.deepEqual(plan(report("a", "account", "missing"), report("b", "account", "missing")), [
    "pp",
  ]);
});

Deno.test("nothing is copied that is unsafe or uncertain", () => {
  for (const kind of kinds) assert.deepEqual(plan(report("a", kind, "changed")), []);
  assert.deepEqual(plan(report("a", "table", "missing")), []);
  assert.deepEqual(plan(report("a", "view", "missing", { failure: "behind" })), []);
  assert.deepEqual(plan(report("a", "plugin", "missing", { sameSeries: false })), []);
});

Deno.test("each difference has advice, which is never a rebuild", () => {
  for (const kind of kinds) {
    for (const state of differenceStates) {
      const [finding] = findingsOfMembers([report("a", kind, state)]);
      assert.ok(finding?.fix);
      assert.doesNotMatch(finding.message + finding.fix, /rebuild|undefined|\p{Cc}/u);
    }
  }
});

Deno.test("a member of another version causes no warning", () => {
  const older = { id: "a", ...errorResult("version", "") };
  const findings = findingsOfMembers([older, report("b", "view", null)]);
  assert.deepEqual(findings.map(({ severity }) => severity), ["good"]);
});

Deno.test("during a failover, the findings say that nothing was compared", () => {
  const ok = { primary: null, running: false, sameSeries: true, results: [] };
  assert.equal(
    findingsOfMembers([{ id: "a", ok }, { id: "b", ok }])[0]?.name,
    "objects_not_compared",
  );
  assert.deepEqual(findingsOfMembers([{ id: "a", ok }]), []);
});

Deno.test("a password that may differ is named before a switchover, but not in status", () => {
  const { ok } = report("a", "password", "changed");
  assert.deepEqual(objectWarnings("a", ok), []);
  assert.match(successorWarnings("a", ok)[0]!.message, /password of .* may differ/);
});

Deno.test("only replicated objects that the primary lacks matter to a rebuild", () => {
  assert.equal(extraObjects("a", report("a", "view", "extra").ok, null).length, 1);
  assert.deepEqual(extraObjects("a", report("a", "plugin", "extra").ok, null), []);
  assert.deepEqual(extraObjects("a", report("a", "view", "missing").ok, null), []);
});
