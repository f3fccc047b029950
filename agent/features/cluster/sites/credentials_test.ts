import assert from "node:assert/strict";
import { Secret } from "../../../config/secret.ts";
import { UpstreamCredentials } from "./credentials.ts";

function secretsWith(secret: string) {
  const unused = new Secret("");
  return { mysqlPassword: unused, replicationPassword: unused, rpcSecret: new Secret(secret) };
}

Deno.test("credentials that a member has read survive a rotation of the cluster secret", () => {
  const secrets = secretsWith("first");
  const member = new UpstreamCredentials(secrets);
  const stored = { sealed: member.seal({ password: "password" }) };
  assert.equal(member.renewed(stored), stored.sealed);
  member.open(stored);
  secrets.rpcSecret = new Secret("second");

  const restarted = new UpstreamCredentials(secretsWith("second"));
  assert.throws(() => restarted.open(stored), /run "xenon cluster follow" again/);
  assert.deepEqual(restarted.open({ sealed: member.renewed(stored) }), { password: "password" });
});
