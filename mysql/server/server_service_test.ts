import assert from "node:assert/strict";
import { startsByItself } from "./server_service.ts";

Deno.test("a unit that starts mysqld automatically is reported with the commands to disable that", () => {
  const packaged = startsByItself("mysql.service", { enabled: true, restart: "on-failure" });
  assert.match(
    packaged?.because ?? "",
    /^systemd starts mysql automatically \(Restart=on-failure, at every boot\)/,
  );
  assert.match(
    packaged?.cure ?? "",
    /"Restart=no" into \/etc\/systemd\/system\/mysql\.service\.d\/xenon\.conf/,
  );
  assert.match(packaged?.cure ?? "", /"systemctl disable mysql"$/);
  const atBoot = startsByItself("mysqld", { enabled: true, restart: "" });
  assert.equal(atBoot?.cure, 'run "systemctl disable mysqld"');
  assert.equal(startsByItself("mysql", { enabled: false, restart: "" }), null);
});
