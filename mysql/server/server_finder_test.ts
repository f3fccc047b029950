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

Deno.test("a server whose data is replaced just after its answer is not taken for a remote one", async () => {
  const dataDirectory = Deno.makeTempDirSync();
  const own = { ...paths, dataDirectory };
  Deno.writeTextFileSync(`${dataDirectory}/auto.cnf`, "server-uuid=old");
  let answer: IdentityResult = {
    kind: "server",
    is: { ...own, uuid: "old", hostname: "db1", address: "db1:3306" },
  };
  const finder = new ServerFinder({
    written: () => Promise.resolve(own),
    ask: () => Promise.resolve(answer),
    warn: assert.fail,
  });
  await finder.find();
  answer = { kind: "unreachable" };
  Deno.removeSync(dataDirectory, { recursive: true });
  await finder.find();
  assert.equal(finder.foreignServer, null);
  await finder.checkStart();
});
