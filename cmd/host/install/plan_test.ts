import assert from "node:assert/strict";
import { checkAgentUnit } from "./plan.ts";

Deno.test("a XENON_HOME that systemd shows only for the installed unit is checked", async () => {
  const unit = { program: "/bin/sh", isRoot: true };
  await checkAgentUnit({ ...unit, home: "/usr/missing" }, ["/bin/true"]);
  await assert.rejects(
    checkAgentUnit({ ...unit, home: "/tmp/missing" }, ["/bin/true"]),
    /another user can write to \/tmp/,
  );
});
