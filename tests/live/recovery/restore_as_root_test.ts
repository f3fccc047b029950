/** Root runs commands on a host whose agent and server run as another user. */
import assert from "node:assert/strict";
import { realDirectories } from "../../../backup/files/real_directories.ts";
import { run } from "../../../lib/process.ts";
import { outputOf } from "../../../sandbox/cluster_node.ts";
import { program } from "../../lab/checkout.ts";
import { whyMissing, whyNotRealRoot } from "../../programs.ts";
import { naming } from "../support/reports.ts";
import { testWithSeries } from "../support/series.ts";
import { RecoveryLab } from "./recovery_lab.ts";
import { patienceMs } from "./repository_steps.ts";
import { unpack } from "./stored.ts";
import { DirectoryStore } from "../../../backup/repository/directory_store.ts";

const nobody = 65_534;
const needs = { series: ["8.0"], later: whyNotRealRoot() ?? whyMissing("age") } as const;

await testWithSeries("a restore of root leaves nothing in the way", needs, async (_, [mysqld]) => {
  await using lab = new RecoveryLab(mysqld!);
  const home = lab.directory;
  await unpack("repository-0.3.0", home);
  Deno.writeTextFileSync(`${home}/my.cnf`, `[mysqld]\nuser=nobody\ndatadir=${home}\n`);
  await realDirectories.give(home, { uid: nobody, gid: nobody });
  const directory = `${home}/work/restore`;
  const xenon = (prefix: readonly string[], words: readonly string[]) =>
    run([...prefix, ...program, "restore", ...words, "--dir", directory], {
      deadlineMs: patienceMs,
      env: { MYSQL_HOME: home },
    });
  const asUser = ["setpriv", `--reuid=${nobody}`, `--regid=${nobody}`, "--clear-groups"]
    .concat("env", `DENO_DIR=${home}/deno`);
  const restore = ["--latest", "--repository", `${home}/repository`, "--mysqld", lab.mysqld]
    .concat("--key-file", `${home}/key`);
  try {
    outputOf(await xenon([], restore));
    outputOf(await xenon(asUser, ["--stop"]));
    outputOf(await xenon(asUser, restore));
  } finally {
    await xenon([], ["--stop"]);
  }

  // A directory that root created by hand.
  Deno.chownSync(directory, 0, 0);
  const { stderrTail } = await xenon(asUser, [...restore, "--dry-run"]);
  assert.match(stderrTail, naming("chown", String(nobody), directory));

  await new DirectoryStore(`${home}/repository`).put("new/object", new Uint8Array());
  for (const path of ["new", "new/object"]) {
    assert.equal(Deno.statSync(`${home}/repository/${path}`).uid, nobody);
  }
});
