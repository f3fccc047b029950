import assert from "node:assert/strict";
import { purposeUuid } from "./empty_transaction.ts";

Deno.test("purposeUuid() differs from server_uuid and between servers", () => {
  const uuid = "5f3c1c4e-c867-11f0-9d3e-0242ac110002";
  assert.equal(purposeUuid(uuid), "5f3c1c4e-c867-91f0-9d3e-0242ac110002");
  assert.equal(purposeUuid(purposeUuid(uuid)), uuid);
  assert.notEqual(purposeUuid(uuid.replace("5f", "60")), purposeUuid(uuid));
});
