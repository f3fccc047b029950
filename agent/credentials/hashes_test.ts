import assert from "node:assert/strict";
import { createHash, createHmac } from "node:crypto";
import { hmacSha256, sha256 } from "./hashes.ts";

Deno.test("a signature uses its own key, whichever key was used before", () => {
  for (const key of ["old", "old", "néw", "", "long".repeat(40), "old"]) {
    assert.equal(hmacSha256(key, "text"), createHmac("sha256", key).update("text").digest("hex"));
  }
});

Deno.test("a hash covers UTF-8 text, or only the viewed part of a buffer", () => {
  for (const data of ["", "é", new Uint8Array([1, 2, 3, 4]).subarray(1, 3)]) {
    assert.equal(sha256(data), createHash("sha256").update(data).digest("hex"));
  }
});
