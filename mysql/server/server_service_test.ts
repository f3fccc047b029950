import assert from "node:assert/strict";
import { autoStartWarning } from "./server_service.ts";

Deno.test("a unit that starts mysqld automatically is reported with the commands to disable that", () => {
  const packaged = autoStartWarning("mysql.service", { enabled: true, restart: "on-failure" });
  assert.match(
    packaged?.reason ?? "",
    /^systemd starts mysql automatically \(Restart=on-failure, at every boot\)/,
  );
  assert.match(
    packaged?.remedy ?? "",
    /"Restart=no" into \/etc\/systemd\/system\/mysql\.service\.d\/xenon\.conf/,
  );
  assert.match(packaged?.remedy ?? "", /"systemctl disable mysql"$/);
  const atBoot = autoStartWarning("mysqld", { enabled: true, restart: "" });
  assert.equal(atBoot?.remedy, 'run "systemctl disable mysqld"');
  assert.equal(autoStartWarning("mysql", { enabled: false, restart: "" }), null);
});
