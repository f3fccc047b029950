/** One agent for each folder of state, and a sentence where there can be none. */
import assert from "node:assert/strict";
import { lockDirectory } from "./lock.ts";

Deno.test("lockFolder() lets one agent in, and the next one when it is gone", async () => {
  const folder = await Deno.makeTempDir();
  {
    using _lock = await lockDirectory(folder);
    // Another folder would make it a voter that remembers no vote, so none is proposed.
    const said =
      /^Error: An agent already runs here \(pid \d+\), with its state in "[^"]+": stop it/;
    await assert.rejects(lockDirectory(folder), said);
  }
  using _again = await lockDirectory(folder);
  await Deno.remove(folder, { recursive: true });
});

Deno.test("lockFolder() names the folder that cannot be written", async () => {
  const said = /^Error: Cannot keep the state of this agent in "\/proc\/xenon": /;
  await assert.rejects(lockDirectory("/proc/xenon"), said);
});
