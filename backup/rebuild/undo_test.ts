/** Rollbacks of a rebuild that are interrupted or fail. */
import assert from "node:assert/strict";
import type { CopyMethod } from "../physical/copy_method.ts";
import {
  FakeNode,
  methodOf,
  optionsOf,
  rebuildRequest,
  taskOf,
} from "../../tests/fakes/rebuild_node.ts";
import type { Directories } from "../files/directories.ts";
import { rebuildServer } from "./rebuild.ts";
import type { RebuildOptions } from "./checks.ts";

const oldFiles = {
  "/db/data/ibdata1": "old",
  "/db/data/mysql.ibd": "old",
  "/db/data/shop/a.ibd": "old",
};

/** A copy with several entries, so that the agent can be killed at each of them. */
function optionsWith(node: FakeNode): RebuildOptions {
  const method = methodOf(node);
  const copy: CopyMethod["copy"] = async (...parts) => {
    for (const name of ["mysql.ibd", "shop/a.ibd"]) {
      node.disk.files.set(`${parts[0].target}/${name}`, "new");
    }
    return await method.copy(...parts);
  };
  return { ...optionsOf(node), methods: [{ ...method, copy }] };
}

/** Cancels once the new server is up, and kills the agent at the given move of the rollback. */
async function killedInUndo(node: FakeNode, killedAt: number) {
  const { task, journal, abort } = taskOf();
  const options = optionsWith(node);
  const killed = Promise.withResolvers<void>();
  let moves = 0;
  const report = (line: string) => {
    if (line.startsWith("MySQL accepts")) abort.abort(new Error("An operator canceled the job"));
  };
  const move: Directories["move"] = (name, from, to) => {
    if (!abort.signal.aborted || ++moves < killedAt) return node.disk.move(name, from, to);
    killed.resolve();
    return new Promise(() => {});
  };
  const directories = { ...node.disk, move };
  rebuildServer({ ...options, directories }, { ...task, report }, rebuildRequest).catch(() =>
    killed.resolve()
  );
  await killed.promise;
  return journal;
}

Deno.test("after a kill at any point of a rollback, the restarted agent finishes the rollback", async () => {
  for (let killedAt = 1; killedAt <= 7; killedAt++) {
    const node = new FakeNode(oldFiles);
    const { checkpoint } = await killedInUndo(node, killedAt);
    const next = taskOf(undefined, checkpoint, true);
    await assert.rejects(
      rebuildServer(optionsWith(node), next.task, rebuildRequest),
      /rolled back/,
    );
    assert.deepEqual(Object.fromEntries(node.disk.files), oldFiles, `move ${killedAt}`);
    assert.equal(next.journal.controlReason, null);
  }
});

Deno.test("after a failed rollback the server stays stopped, and a restarted agent retries", async () => {
  const node = new FakeNode(oldFiles);
  const { task, journal } = taskOf();
  const options = optionsOf(node, methodOf(node, "fails"));
  const move: Directories["move"] = (name, from, to) =>
    from.endsWith(".xenon-old-7")
      ? Promise.reject(new Error("Cannot move: disk trouble"))
      : node.disk.move(name, from, to);
  const broken = { ...options, directories: { ...node.disk, move } };
  await assert.rejects(
    rebuildServer(broken, task, rebuildRequest),
    /restart the agent to retry the rollback/,
  );
  assert.match(journal.controlReason ?? "", /job 7 is rebuilding it/);
  const next = taskOf(undefined, journal.checkpoint, true);
  await assert.rejects(
    rebuildServer(options, next.task, rebuildRequest),
    /rolled back to the old data/,
  );
  assert.deepEqual(Object.fromEntries(node.disk.files), oldFiles);
  assert.equal(next.journal.controlReason, null);
});
