import assert from "node:assert/strict";
import { findManagers } from "./other_managers.ts";

function namesIn(...lines: readonly string[]): readonly string[] {
  const processes = lines.map((line, pid) => ({ pid, arguments: [...line.split(" "), ""] }));
  return findManagers(processes, null).map(({ name }) => name);
}

Deno.test("each manager is found once by its command line", () => {
  assert.deepEqual(
    namesIn(
      "/usr/sbin/keepalived --dont-fork",
      "/usr/sbin/keepalived --dont-fork",
      "perl -w /usr/bin/masterha_manager --conf=/etc/app1.cnf",
      "/usr/local/orchestrator/orchestrator --debug http",
      "/data/xenon/bin/xenon -c /etc/xenon/xenon.json",
      "/usr/sbin/pacemakerd",
    ),
    ["keepalived", "MHA", "orchestrator", "radondb/xenon", "Pacemaker"],
  );
});

Deno.test("this program, an editor and a one-off client are no managers", () => {
  assert.deepEqual(
    namesIn(
      "xenon agent -c /etc/xenon/xenon.toml",
      "xenon -c /etc/xenon/xenon.toml agent",
      "vi /etc/keepalived",
      "orchestrator -c topology",
    ),
    [],
  );
});
