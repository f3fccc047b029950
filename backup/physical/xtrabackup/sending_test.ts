import assert from "node:assert/strict";
import { run } from "../../../lib/process.ts";
import { argumentsOf } from "../../../mysql/server/server_process.ts";
import { Sending } from "./sending.ts";

Deno.test("a process blocked on a leftover FIFO is killed and its directory removed", async () => {
  const parent = Deno.makeTempDirSync({ prefix: "xenon-sends-" });
  try {
    const directory = `${parent}/send-1`;
    Deno.mkdirSync(directory);
    Deno.mkdirSync(`${parent}/other`);
    await run(["mkfifo", `${directory}/pipe`], { deadlineMs: 60_000 });
    const words = ["sh", "-c", 'exec "$@" >"$0"', `${directory}/pipe`, "sleep", "60"];
    const started = Promise.withResolvers<number>();
    const waiting = run(words, { deadlineMs: 60_000, onStart: started.resolve });
    const pid = await started.promise;
    // A process shows its own arguments only after exec.
    while (!argumentsOf(pid).includes(`${directory}/pipe`)) {
      await new Promise((go) => setTimeout(go, 1));
    }
    await new Sending({
      toolDirectory: "",
      identity: { key: null, knownHosts: null, compress: false },
      server: { user: "", host: "", port: 0, socket: null },
      password: () => "",
      pauseApplier: () => Promise.resolve(new AsyncDisposableStack()),
      parentDirectory: parent,
    }).removeOldSends(assert.fail);
    const { ended } = await waiting;
    assert.equal(ended.how, "signal");
    assert.deepEqual([...Deno.readDirSync(parent)].map(({ name }) => name), ["other"]);
  } finally {
    Deno.removeSync(parent, { recursive: true });
  }
});
