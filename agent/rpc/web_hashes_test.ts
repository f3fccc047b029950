import assert from "node:assert/strict";
import { nodeHashes } from "./hashes.ts";
import { webHashes } from "./web_hashes.ts";

Deno.test("commands and agents compute the same hashes", async () => {
  for (const text of ["", "{}", "é".repeat(3_000)]) {
    const body = new TextEncoder().encode(text);
    assert.equal(await webHashes.digest(body), nodeHashes.digest(body));
    for (const key of ["the secret", "é".repeat(32), "longer than a block ".repeat(9)]) {
      assert.equal(await webHashes.mac(key, text), nodeHashes.mac(key, text));
    }
  }
});
