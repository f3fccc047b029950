import assert from "node:assert/strict";
import { memoryDirectories } from "../../tests/fakes/directories.ts";
import {
  FakeNode,
  oldFiles,
  optionsOf,
  rebuildRequest,
  taskOf,
} from "../../tests/fakes/rebuild_node.ts";
import { jobDirectories } from "./job_directories.ts";
import { rebuild } from "../rebuild/rebuild.ts";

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
    const end = await rebuild(optionsOf(node), { ...task, report }, rebuildRequest).catch(String);
    assert.equal(node.data, fails ? "old" : "new", end);
    for (const [path, text] of Object.entries(kept)) assert.equal(node.disk.files.get(path), text);
    assert.ok(lines.includes("Moved the old data to /db/data/.xenon-old-8"));
  }
});
