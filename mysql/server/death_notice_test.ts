import assert from "node:assert/strict";
import { pause, within } from "../../lib/time_left.ts";
import { DeathNotice } from "./death_notice.ts";
import { livingProcess } from "./server_process.ts";

const [major = 0, minor = 0] = Deno.osRelease().split(".").map((part) => Number.parseInt(part));
const kernelTells = major > 6 || major === 6 && minor >= 9;

Deno.test("the death of a process with threads is told, where the kernel can", async () => {
  const args = ["eval", "console.log('up'); setInterval(() => {}, 1000)"];
  await using child = new Deno.Command(Deno.execPath(), { args, stdout: "piped" }).spawn();
  for await (const _word of child.stdout) break;
  const dead = Promise.withResolvers<void>();
  const look = () => livingProcess(child.pid) === null && dead.resolve();
  const notice = new DeathNotice();
  assert.equal(notice.covers(child.pid, look), kernelTells);
  assert.equal(notice.covers(child.pid, look), kernelTells);
  assert.equal(notice.covers(Deno.pid, look), false, "one at a time");
  child.kill("SIGKILL");
  if (kernelTells) await within(30_000, dead.promise, () => new Error("Nobody told"));
  // The promise ends with the process.
  while (notice.covers(child.pid, look)) await pause(10);
});

Deno.test("nothing is promised for a process without threads, or for none", async () => {
  const child = new Deno.Command("sleep", { args: ["60"] }).spawn();
  assert.equal(new DeathNotice().covers(child.pid, () => assert.fail()), false);
  child.kill("SIGKILL");
  await child.status;
  assert.equal(new DeathNotice().covers(child.pid, () => assert.fail()), false);
});
