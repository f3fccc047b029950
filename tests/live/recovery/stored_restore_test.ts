/** The commands list, verify and restore the repository of each stored format. */
import assert from "node:assert/strict";
import { connectToRestored } from "../../../backup/restore/replay_server.ts";
import { removeRestore } from "../../../backup/restore/restore_state.ts";
import { run } from "../../../lib/process.ts";
import { outputOf } from "../../../sandbox/cluster_node.ts";
import { program } from "../../lab/checkout.ts";
import { clientFileIn, patienceMs } from "./repository_steps.ts";
import {
  factsIn,
  latestRows,
  notesOn,
  rowsBeforeMistake,
  storedReleases,
  testStored,
} from "./stored.ts";

const kinds = {
  "0.3.0": ["full"],
  "0.4.0": ["full"],
  "0.7.0": ["monthly", "full", "differential"],
  "0.8.0": ["full", "differential"],
};

for (const release of storedReleases) {
  await testStored(release, "is listed, verified and restored", async ({ lab, access }) => {
    const xenon = async (...words: readonly string[]) =>
      outputOf(await run([...program, ...words, ...access], { deadlineMs: patienceMs }));
    const restore = async (...target: readonly string[]) => {
      const directory = lab.restoreDirectory();
      const printed = await xenon("restore", ...target, "--mysqld", lab.mysqld, "--dir", directory);
      const notes = await notesOn(connectToRestored(clientFileIn(printed)));
      await removeRestore(directory);
      return notes;
    };
    const listed = await xenon("backup", "list");
    assert.deepEqual(listed.match(/(?<=\| )(monthly|full|differential)\b/g), kinds[release]);
    assert.match(await xenon("backup", "verify"), /all intact/);
    assert.deepEqual(await restore("--latest"), latestRows);
    const { beforeMistake } = factsIn(lab.directory);
    assert.deepEqual(await restore("--time", beforeMistake), rowsBeforeMistake);
  });
}
