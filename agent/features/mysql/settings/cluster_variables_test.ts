import assert from "node:assert/strict";
import { variableFindings } from "./cluster_variables.ts";

Deno.test("the advice for a differing variable offers the values of both members", () => {
  const member = (zone: string) => ({
    revision: 0,
    variables: {},
    problems: {},
    pending: [],
    running: { time_zone: zone },
  });
  const [finding] = variableFindings(member("Europe/Berlin"), member("SYSTEM"));
  assert.equal(finding?.command?.line, "xenon cluster set time_zone=SYSTEM");
  assert.match(finding.fix ?? "", /=SYSTEM"; if .* intended .* set time_zone=Europe\/Berlin"/);
});
