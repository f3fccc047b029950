/** Retention with real agents: a member with other settings, a clock that jumps, and a full disk. */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { backupName } from "../../../backup/local/directory.ts";
import { backupSchema, keys } from "../../../backup/repository/records.ts";
import { Repository } from "../../../backup/repository/repository.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { must } from "../../lab/hosts/cleanup.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { unencrypted } from "../../lab/unencrypted.ts";
import { fakeClockLibrary } from "../../proof/faults_time.ts";
import { skippable, whyNotRealRoot } from "../../programs.ts";
import { advised } from "../remedies/steps.ts";
import { TemporaryDirectory } from "../support/lab.ts";
import { repositorySection, untilBackups, untilRepository } from "./repository_steps.ts";

const dayMs = 86_400_000;
const library = fakeClockLibrary();
const whySkipped = whyNotRealRoot() ??
  (library === null ? "libfaketime is not installed; run: apt-get install faketime" : null);

Deno.test(
  skippable("retention keeps what it must, and frees a full disk", whySkipped),
  async (t) => {
    using directory = new TemporaryDirectory();
    const { path } = directory;
    await using mounts = new AsyncDisposableStack();
    await must(["mount", "-t", "tmpfs", "-o", "size=32m", "xenon", path]);
    mounts.defer(async () => void await must(["umount", "--lazy", path]));
    await using cluster = await startCluster({
      hosts: "namespace",
      edit: (config) =>
        `${config}${repositorySection(unencrypted(path))}keep-count = 1\nkeep-months = 12\n`,
    });
    const { primary: first, replica: next } = await cluster.roles();
    const [real] = (await untilBackups(first, 1)).overview!.backups;
    const repository = await Repository.open({
      location: { kind: "directory", path },
      keyFile: null,
      bytesPerSecond: 0,
    });
    const older = await addOlderBackups(repository, real!.name, [100, 65, 30, 3]);
    const stored = () => older.filter((name) => existsSync(`${path}/${keys.backup(name)}`));

    await t.step(
      "a member without keep-months is reported, and deletes nothing as the primary",
      async () => {
        const config = Deno.readTextFileSync(next.configPath);
        Deno.writeTextFileSync(next.configPath, config.replace("keep-months = 12\n", ""));
        next.fakeClock(library!);
        await next.stopAgent("SIGTERM");
        await next.startAgent();
        await advised(cluster, first, "retention_differs");
        await next.xenonOk("raft", "trytoleader");
        assert.equal(await cluster.waitForPrimary(), next);
        await untilRepository(next, ({ maintenance }) => maintenance !== undefined);
        const { fix } = await advised(cluster, next, "retention_differs");
        assert.deepEqual(stored(), older);
        await next.xenonOk(...fix!.split(" ").slice(1), "--yes");
        await waitFor(async () => !await warns(next, "retention_differs"));
      },
    );

    await t.step("a clock that is two years ahead expires nothing", async () => {
      next.setClock(730 * dayMs / 1_000);
      await waitFor(async () => await next.clock() > (Date.now() + dayMs) / 1_000);
      // The end of a backup starts retention, which deletes this second backup of a month.
      const [spare] = await addOlderBackups(repository, real!.name, [99.999]);
      await next.xenonOk("backup", "now", "--full");
      // deno-lint-ignore xenon/no-prose-pattern -- only the log shows that the agent noticed the jump
      await next.waitForLog(/The clock has jumped/);
      await waitFor(() => !existsSync(`${path}/${keys.backup(spare!)}`));
      next.setClock(0);
      await waitFor(async () => await next.clock() < (Date.now() + dayMs) / 1_000);
      assert.deepEqual(stored(), older);
    });

    await t.step("lower settings free a full disk, also after a change of primary", async () => {
      await assert.rejects(Deno.writeFile(`${path}/filler`, new Uint8Array(2 ** 25)), /No space/);
      await first.xenonOk("raft", "trytoleader");
      assert.equal(await cluster.waitForPrimary(), first);
      await untilRepository(first, ({ error }) => /No space .* keep-days/.test(error ?? ""));
      await first.xenonOk("config", "set", "repository.keep-days", "0", "--cluster", "--yes");
      await first.xenonOk("config", "set", "repository.keep-months", "0", "--cluster", "--yes");
      await waitFor(() => stored().length === 0);
      await untilRepository(first, ({ error, lagSeconds }) => error === null && lagSeconds === 0);
      await first.xenonOk("backup", "verify");
    });
  },
);

/** Records that give the transactions of the backup `name` earlier dates. Returns their names. */
async function addOlderBackups(repository: Repository, name: string, ages: readonly number[]) {
  const record = await repository.require(backupSchema, keys.backup(name));
  return await Promise.all(ages.map(async (days) => {
    const takenAt = Date.now() - days * dayMs;
    const name = backupName(new Date(takenAt));
    const directory = `${name}.00000000`;
    const data = ReadableStream.from([crypto.getRandomValues(new Uint8Array(2 ** 16))]);
    const parts = await repository.upload(keys.backupData({ directory }), data);
    const older = { ...record, name, directory, takenAt, parts, hashes: undefined };
    await repository.write(keys.backup(name), older);
    return name;
  }));
}

async function warns(node: ClusterNode, check: string): Promise<boolean> {
  return (await node.status())?.troubles.some(({ name }) => name === check) ?? true;
}
