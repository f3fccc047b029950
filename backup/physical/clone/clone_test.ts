import assert from "node:assert/strict";
import type { SslMode } from "../../../mysql/client/transport.ts";
import { cloneStatements } from "./clone.ts";
import { packetProblems } from "./offer.ts";

function statements(mode: SslMode) {
  return cloneStatements({
    account: { user: "copier", password: "it's" },
    donor: { host: "10.0.0.2", port: 3306 },
    target: "/db/copy",
    transport: { mode, caFile: "/ca.pem" },
  });
}

Deno.test("a clone leaves TLS to the server unless it is required or disabled", () => {
  const usual = "CLONE INSTANCE FROM 'copier'@'10.0.0.2':3306 IDENTIFIED BY 'it''s' " +
    "DATA DIRECTORY = '/db/copy'";
  assert.deepEqual(statements("PREFERRED"), { settings: [], clone: usual });
  assert.equal(statements("DISABLED").clone, `${usual} REQUIRE NO SSL`);
  assert.deepEqual(statements("REQUIRED"), { settings: [], clone: `${usual} REQUIRE SSL` });
  assert.deepEqual(statements("VERIFY_CA"), {
    settings: ["SET GLOBAL clone_ssl_ca = '/ca.pem'"],
    clone: `${usual} REQUIRE SSL`,
  });
});

Deno.test("a donor needs a max_allowed_packet of 2 MB", () => {
  assert.match(packetProblems("db2", { packetBytes: 2 ** 20 }).join(), /1048576 on the donor db2/);
  assert.deepEqual(packetProblems("db2", { packetBytes: 2 ** 21 }), []);
});
