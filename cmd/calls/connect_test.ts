import assert from "node:assert/strict";
import { remoteAccess } from "./connect.ts";

const access = (variables: Record<string, string>) =>
  remoteAccess({ variable: (name) => variables[name] });

Deno.test("a token in the environment selects remote access, and needs an address", () => {
  assert.equal(access({ XENON_AGENT: "db1", XENON_TOKEN: "" }), null);
  assert.deepEqual(access({ XENON_AGENT: "db1, db2,", XENON_TOKEN_FILE: "t" }), {
    agents: ["db1", "db2"],
    token: { file: "t" },
    caFile: undefined,
  });
  assert.throws(() => access({ XENON_TOKEN: "t" }), /XENON_AGENT is not/);
  assert.throws(() => access({ XENON_TOKEN: "t", XENON_TOKEN_FILE: "t" }), /Both/);
});
