/** Only one agent can lock a state directory. */
import assert from "node:assert/strict";
import { lockStateDirectory } from "./lock.ts";

Deno.test("lockStateDirectory() admits one agent, and the next after the lock is released", async () => {
  const directory = await Deno.makeTempDir();
  {
    using _lock = await lockStateDirectory(directory);
    // The message suggests no other directory, which would make the node forget its vote.
    const said =
      /^Error: An agent is already running here \(pid \d+\), with its state in "[^"]+": stop it/;
    await assert.rejects(lockStateDirectory(directory), said);
  }
  using _again = await lockStateDirectory(directory);
  await Deno.remove(directory, { recursive: true });
});

Deno.test("lockStateDirectory() names a directory that cannot be written", async () => {
  const said = /^Error: Cannot keep the state of this agent in "\/proc\/xenon": /;
  await assert.rejects(lockStateDirectory("/proc/xenon"), said);
});
