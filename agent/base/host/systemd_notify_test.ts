import assert from "node:assert/strict";
import { reportTo } from "./systemd_notify.ts";

const log = { write: () => {} };

Deno.test("the agent reports readiness, status and stopping to systemd", async () => {
  const heard: string[] = [];
  const { promise: again, resolve } = Promise.withResolvers<void>();
  const tell = (word: string) => {
    heard.push(word);
    if (heard.filter((one) => one === "WATCHDOG=1").length === 3) resolve();
    return true;
  };
  {
    const sentence = () => "Leading\nterm 4";
    using reports = reportTo({ tell, patienceMs: 40 }, { sentence, log });
    await again;
    reports.stopping();
  }
  assert.deepEqual(heard.filter((word) => word !== "WATCHDOG=1"), [
    "READY=1",
    "STATUS=Leading term 4",
    "STOPPING=1",
  ]);
});
