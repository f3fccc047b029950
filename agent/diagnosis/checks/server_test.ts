import assert from "node:assert/strict";
import { checkCertificates } from "./server.ts";

const dayMs = 86_400_000;

Deno.test("a verified certificate is a warning from 30 days before its expiry, and counts after it", () => {
  const at = (
    day: number,
    verified = true,
  ) => [...checkCertificates([{ name: "server", expiresAt: 100 * dayMs, verified }], day * dayMs)];
  assert.deepEqual(at(69), []);
  assert.deepEqual(at(71).map(({ countsAt }) => countsAt), [Infinity]);
  assert.deepEqual(at(101).map(({ countsAt }) => countsAt), [undefined]);
  assert.match(at(101)[0]?.message ?? "", /expired at 1970-04-11/);
  assert.deepEqual(at(101, false), []);
});
