import assert from "node:assert/strict";
import { type Finding, toJson } from "../../agent/diagnosis/registry/finding.ts";
import { observedFindings } from "../../procedures/observed_findings.ts";
import { fakeReplication } from "../../tests/fakes/replication.ts";
import { needsWork } from "./show.ts";

function setting(about: string): Finding {
  const autoFix = { kind: "line", name: about, value: "ON" } as const;
  return {
    severity: "error",
    name: "setting",
    about,
    message: "",
    fix: "",
    restart: true,
    autoFix,
  };
}

Deno.test("what an adoption sets online is no failure, and --fix writes none of it", () => {
  const settings = ["gtid_mode", "sync_binlog", "super_read_only"].map(setting);
  const findings = observedFindings(settings, fakeReplication(1));
  assert.equal(needsWork(findings), false);
  assert.deepEqual(findings.filter(({ restart, autoFix }) => restart || autoFix), []);
});

Deno.test("a setting that needs a restart, and every setting of an empty server, stays a failure", () => {
  assert.ok(needsWork(observedFindings([setting("log_bin")], fakeReplication(1))));
  const empty = fakeReplication(1, { hasData: false });
  assert.ok(needsWork(observedFindings([setting("gtid_mode")], empty)));
});

Deno.test("another manager on the host is a warning", () => {
  const managers = [{ name: "MHA", pid: 7, advice: "stop it" }];
  const last = observedFindings([], { ...fakeReplication(1), managers }).map(toJson).at(-1);
  assert.deepEqual([last?.severity, last?.about, last?.fix], ["warning", "MHA", "stop it"]);
});
