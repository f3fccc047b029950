import assert from "node:assert/strict";
import { type IdentityResult, ServerFinder } from "./server_finder.ts";

const paths = {
  dataDirectory: "/nowhere",
  pidFile: "/nowhere/pid",
  errorLog: "/nowhere/log",
  socket: null,
};

Deno.test("concurrent searches share one login attempt", async () => {
  let logins = 0;
  const finder = new ServerFinder({
    written: () => Promise.resolve(paths),
    ask: async (): Promise<IdentityResult> => {
      logins++;
      await Promise.resolve();
      return { kind: "shut", reason: "Access denied" };
    },
    warn: assert.fail,
  });
  assert.deepEqual(await Promise.all([finder.find(), finder.find()]), [null, null]);
  assert.equal(await finder.find(), null);
  assert.equal(logins, 1);
});
