/** A site of xenon 0.4.0 with a backup repository, beside a site of this version. */
import assert from "node:assert/strict";
import { program } from "../../lab/checkout.ts";
import type { Cluster } from "../../../sandbox/cluster.ts";
import { tableChecksums } from "../../../sandbox/safety.ts";
import {
  assertSitesAgree,
  followArguments,
  standbyAccountSql,
  startEmptySite,
  waitForLeader,
  writeEverywhere,
} from "../../lab/sites.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { requireTls } from "../../lab/tls.ts";
import { skippable } from "../../programs.ts";
import {
  repositorySection,
  restoreOn,
  untilArchived,
  untilBackups,
} from "../recovery/repository_steps.ts";
import { TemporaryDirectory } from "../support/lab.ts";
import { releasedProgram, whyReleaseMissing } from "../support/releases.ts";
import { expectCommand, runSteps, waitForWriteOn } from "./steps.ts";

interface Sites {
  /** Its commands stay those of 0.4.0 after its agent is upgraded. */
  readonly old: Cluster;
  readonly current: Cluster;
  readonly repository: string;
}

Deno.test({
  ...skippable("standbys and repositories work with 0.4.0", await whyReleaseMissing("0.4.0")),
  async fn(test) {
    using repository = new TemporaryDirectory();
    await using old = await startCluster({
      size: 1,
      program: await releasedProgram("0.4.0"),
      prepare: requireTls("prefer"),
      edit: (config) => config + repositorySection(repository.path),
    });
    await using current = await startEmptySite({ size: 1, prepare: requireTls() });
    const primary = await old.waitForPrimary();
    await untilBackups(primary, 1);
    assert.equal(formatOf(repository.path), 2);
    await primary.sql(...standbyAccountSql);
    await runSteps(test, { old, current, repository: repository.path }, {
      "this version follows 0.4.0": underWrites(old, () => follow(current, old)),
      "this version takes over": underWrites(current, () => promote(current)),
      "0.4.0 follows this version": underWrites(current, () => follow(old, current)),
      "0.4.0 takes over": underWrites(old, () => promote(old)),
      "0.4.0 becomes a standby again": underWrites(current, () => promote(current)),
      "that standby is upgraded and keeps following": underWrites(current, () => upgrade(old)),
      "this version restores the old backup with the archive of both": restoreOldBackup,
      "0.4.0 restores a new backup": restoreNewBackup,
    });
  },
});

/** Afterwards, `writable` must take the writes, and both sites must have all of them. */
function underWrites(writable: Cluster, action: () => Promise<unknown>) {
  return async ({ old, current }: Sites) => {
    const nodes = [...old.nodes, ...current.nodes];
    writeEverywhere(old, nodes);
    await action();
    await waitForWriteOn(writable, old);
    await assertSitesAgree(old, writable, nodes);
  };
}

async function follow(standby: Cluster, upstream: Cluster): Promise<void> {
  await expectCommand(standby, await followArguments(standby, upstream), {
    output: /read-only standby of/,
  });
}

async function promote(standby: Cluster): Promise<void> {
  await expectCommand(standby, ["cluster", "promote"], { output: /has every transaction/ });
}

async function upgrade(site: Cluster): Promise<void> {
  const node = await waitForLeader(site);
  await untilArchived(node);
  await node.stopAgent("SIGTERM");
  await node.startAgent(program);
  await waitForLeader(site);
}

async function restoreOldBackup({ old, current, repository }: Sites): Promise<void> {
  const { overview } = await untilArchived(await waitForLeader(old));
  assert.equal(overview?.backups.length, 1);
  const primary = await current.waitForPrimary();
  const { checksums } = await restoreOn(primary, "--latest", "--repository", repository);
  assert.deepEqual(checksums, await tableChecksums(primary));
}

async function restoreNewBackup({ old, repository }: Sites): Promise<void> {
  const node = await waitForLeader(old);
  await node.xenonOk("backup", "now");
  await untilBackups(node, 2);
  await untilArchived(node);
  assert.equal(formatOf(repository), 2);
  assert.deepEqual((await restoreOn(node, "--latest")).checksums, await tableChecksums(node));
}

function formatOf(repository: string): number {
  return JSON.parse(Deno.readTextFileSync(`${repository}/repository.json`)).format;
}
