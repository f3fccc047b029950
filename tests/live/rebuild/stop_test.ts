/** How a rebuild stops the old server. */
import assert from "node:assert/strict";
import { createRebuildTools } from "../../../agent/features/data/rebuild/rebuild_tools.ts";
import { Connection } from "../../../mysql/client/client.ts";
import { programName } from "../../../mysql/client/sessions.ts";
import { defaultDeadlineMs } from "../../../sandbox/wait.ts";
import { LabServer } from "../support/lab.ts";

Deno.test("the agent's idle sessions end before the shutdown, which would wait for them", async () => {
  await using lab = await LabServer.start(1, ["log_error_verbosity=2"]);
  const { sandbox } = lab;
  const endpoint = { user: "root", password: sandbox.rootPassword, socketPath: sandbox.socket };
  const login = { ...endpoint, connectMs: defaultDeadlineMs };
  // An operator may use the agent's account.
  await using client = await Connection.connect({ ...login, asApplication: true });
  await using _own = await Connection.connect({ ...login, programName });
  await createRebuildTools({
    ...sandbox,
    endpoint,
    basedir: "/usr",
    defaultsFile: sandbox.myCnfPath,
    savedDirectory: sandbox.directory,
  }).stopServer();
  const log = Deno.readTextFileSync(sandbox.errorLog);
  // deno-lint-ignore xenon/no-prose-pattern -- the error log of MySQL 5.7 has no codes
  const forced = log.matchAll(/Forcing close of thread (\d+)/g);
  assert.deepEqual([...forced].map(([, id]) => Number(id)), [client.id]);
});
