import assert from "node:assert/strict";
import { memoryDirectories } from "../../tests/fakes/directories.ts";
import {
  FakeNode,
  methodOf,
  oldFiles,
  optionsOf,
  rebuildRequest,
  taskOf,
} from "../../tests/fakes/rebuild_node.ts";
import { jobDirectories, mountPointProblem } from "./work_directories.ts";
import { rebuildServer } from "../rebuild/rebuild.ts";
import type { CopyMethod, CopyMethodName } from "../physical/copy_method.ts";

Deno.test("jobDirectories() skips a number that is used in any location", async () => {
  const locations = [
    { role: "data", directory: "/db/data", names: null },
    { role: "redo", directory: "/fast/redo", names: ["#innodb_redo"] },
  ] as const;
  const disk = memoryDirectories({
    "/db/data/.xenon-old-1/ibdata1": "kept",
    "/fast/redo/.xenon-job-2/x": "left",
  });
  assert.deepEqual(await jobDirectories(disk, locations, 1), {
    holding: ".xenon-old-3",
    work: ".xenon-job-3",
  });
  assert.deepEqual(await jobDirectories(disk, locations, 7), {
    holding: ".xenon-old-7",
    work: ".xenon-job-7",
  });
});

Deno.test("old data kept by an earlier job with the same number is left intact", async () => {
  const kept = { "/db/data/.xenon-old-7/ibdata1": "kept", "/db/data/.xenon-old-7/a/b.ibd": "kept" };
  for (const fails of [false, true]) {
    const node = new FakeNode({ ...oldFiles, ...kept });
    const { task, lines } = taskOf();
    const report = (line: string) => {
      task.report(line);
      if (fails && line.startsWith("Started MySQL")) node.failing = "forgetSource";
    };
    const end = await rebuildServer(optionsOf(node), { ...task, report }, rebuildRequest).catch(
      String,
    );
    assert.equal(node.data, fails ? "old" : "new", end);
    for (const [path, text] of Object.entries(kept)) assert.equal(node.disk.files.get(path), text);
    assert.ok(lines.includes("Moved the old data to /db/data/.xenon-old-8"));
  }
});

const files = {
  "/db/data/ibdata1": "old",
  "/db/data/shop/a.ibd": "old",
  "/fast/undo/undo_001": "old",
  "/fast/logs/binlog.000001": "old",
  "/fast/logs/binlog.index": "old",
};
const variables = new Map([
  ["datadir", "/db/data/"],
  ["innodb_undo_directory", "/fast/undo"],
  ["log_bin_basename", "/fast/logs/binlog"],
  ["log_bin_index", "/fast/logs/binlog.index"],
]);

/** The outcome of a rebuild with other file systems mounted at these paths. */
async function endWith(mounts: readonly string[], name: CopyMethodName) {
  const node = new FakeNode(files);
  for (const mount of mounts) node.disk.mounts.add(mount);
  const method = methodOf(node);
  const copy: CopyMethod["copy"] = (asked, control) => {
    const copied = {
      "undo_001": "new",
      "donor-bin.000007": "new",
      "donor-bin.index": "/var/log/donor/donor-bin.000007\n",
      "xtrabackup_binlog_info": "donor-bin.000007\t157\t\n",
    };
    for (const [file, text] of Object.entries(copied)) {
      node.disk.files.set(`${asked.target}/${file}`, text);
    }
    return method.copy(asked, control);
  };
  const options = optionsOf(node, { ...method, name, copy });
  const host = { ...options.host, variables: () => Promise.resolve(variables) };
  const end = await rebuildServer({ ...options, host }, taskOf().task, rebuildRequest).catch(
    String,
  );
  return { end, calls: node.calls, files: node.disk.files };
}

Deno.test("a file system that is mounted in the data directory is refused", async () => {
  const { end, calls } = await endWith(["/db/data/shop"], "clone");
  assert.match(end, /nothing was changed: .*mounted in it.*shop/);
  assert.ok(!calls.includes("stopServer"));
});

Deno.test("undo and binary logs of a copy reach their directories on other file systems", async () => {
  const { end, files } = await endWith(["/fast/undo", "/fast/logs"], "xtrabackup");
  assert.equal(end, "completed OK!");
  assert.equal(files.get("/fast/undo/undo_001"), "new");
  assert.deepEqual([...files.keys()].filter((path) => path.startsWith("/fast/logs/")).sort(), [
    "/fast/logs/binlog.000007",
    "/fast/logs/binlog.index",
  ]);
  assert.equal(files.get("/fast/logs/binlog.index"), "/fast/logs/binlog.000007\n");
});

Deno.test("an entry that the running server removes is not mistaken for a mount point", async () => {
  const disk = memoryDirectories(files);
  const list = () => Promise.resolve(["ibdata1", "relay.~rec~", "shop"]);
  const data = { role: "data", directory: "/db/data", names: null } as const;
  assert.equal(await mountPointProblem({ ...disk, list }, data), null);
});
