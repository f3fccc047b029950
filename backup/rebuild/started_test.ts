/** An operator or systemd starts the server during a rebuild. */
import assert from "node:assert/strict";
import {
  FakeNode,
  oldFiles,
  optionsOf,
  rebuildRequest,
  taskOf,
} from "../../tests/fakes/rebuild_node.ts";
import type { Directories } from "../files/directories.ts";
import { rebuildServer } from "./rebuild.ts";
import type { RebuildOptions } from "./checks.ts";

/**
 * Asserts that no file moves while the server runs, and starts it after a move to `startedAfter`.
 */
function watched(node: FakeNode, startedAfter = ""): RebuildOptions {
  const options = optionsOf(node);
  const move: Directories["move"] = async (name, from, to) => {
    assert.equal(node.running, false, `${name} is moved under a server`);
    await node.disk.move(name, from, to);
    if (`${to}/${name}` === startedAfter) node.running = true;
  };
  return { ...options, directories: { ...node.disk, move } };
}

Deno.test("a server started while the donor catches up is stopped before its data moves", async () => {
  const node = new FakeNode();
  const { task, lines } = taskOf();
  const report = (line: string) => {
    task.report(line);
    if (line.startsWith("Donor b:1 is ready")) node.running = true;
  };
  assert.equal(
    await rebuildServer(watched(node), { ...task, report }, rebuildRequest),
    "completed OK!",
  );
  assert.ok(lines.some((line) => line.startsWith("MySQL was started outside this job")));
  assert.equal(node.data, "new");
});

Deno.test("no file moves under a server that was started while the bound was read", async () => {
  const node = new FakeNode();
  const options = watched(node);
  const host = { ...options.host, recordBound: () => Promise.resolve(void (node.running = true)) };
  await assert.rejects(
    rebuildServer({ ...options, host }, taskOf().task, rebuildRequest),
    /MySQL was started outside this job.*rolled back to the old data/,
  );
  assert.deepEqual([Object.fromEntries(node.disk.files), node.running], [oldFiles, true]);
});

Deno.test("a server started while files move is not mistaken for the new one", async () => {
  // The last old entry to move, and the last new one.
  for (const last of ["/db/data/.xenon-old-7/shop", "/db/data/mysqld-auto.cnf"]) {
    const node = new FakeNode();
    const { task, journal } = taskOf();
    const running = rebuildServer(watched(node, last), task, rebuildRequest);
    await assert.rejects(
      running,
      /MySQL was started outside this job.*rolled back to the old data/,
      last,
    );
    assert.deepEqual(Object.fromEntries(node.disk.files), oldFiles, last);
    assert.equal(node.running, true, "the old server");
    assert.equal(journal.controlReason, null);
  }
});
