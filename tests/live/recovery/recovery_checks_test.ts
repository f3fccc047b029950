/** The checks before a restore, and a lost repository.json, with lower_case_table_names = 1 and encryption. */
import assert from "node:assert/strict";
import { removeRestore } from "../../../backup/restore/restore_state.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { assertSameData } from "../../../sandbox/safety.ts";
import { accountStatements } from "../../../sandbox/sandbox.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { succeeded } from "../../../lib/process.ts";
import { findMysqld } from "../../lab/checkout.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { TemporaryDirectory } from "../support/lab.ts";
import { skippable, whyMissing } from "../../programs.ts";
import {
  repositorySection,
  shell,
  untilArchived,
  untilBackups,
  untilRepository,
  writeArchived,
} from "./repository_steps.ts";
import { gtidsOf } from "./undo_steps.ts";

interface Scene {
  readonly primary: ClusterNode;
  readonly replica: ClusterNode;
  readonly repository: string;
  /** The start of a restore's command line. */
  readonly restore: readonly string[];
}

Deno.test({
  ...skippable("a restore is checked first, and needs no repository.json", whyMissing("age")),
  async fn(t) {
    using directory = new TemporaryDirectory();
    const { path } = directory;
    const repository = `${path}/repository`;
    const mysqld = await findMysqld();
    await Deno.writeTextFile(`${path}/accounts.sql`, accountStatements(""));
    await shell(
      `mkdir ${repository}; age-keygen -o ${path}/key; ${mysqld} --no-defaults --user=$(id -un) ` +
        `--initialize-insecure --lower-case-table-names=1 --datadir=${path}/data --init-file=${path}/accounts.sql; ` +
        `rm ${path}/data/auto.cnf`,
      mysqld,
    );
    await using cluster = await startCluster({
      template: path,
      serverLines: ["lower_case_table_names = 1"],
      edit: (config) => `${config}${repositorySection(repository)}key-file = "${path}/key"\n`,
    });
    cluster.resources.defer(async () => void await removeRestore(`${path}/restore`));
    const primary = await cluster.waitForPrimary();
    const replica = cluster.nodes.find((node) => node !== primary)!;
    const scene = {
      primary,
      replica,
      repository,
      restore: ["restore", "--latest", "--dir", `${path}/restore`],
    };
    await untilBackups(primary, 1);
    await writeArchived(
      primary,
      "SET NAMES latin1",
      "CREATE DATABASE Lab",
      "CREATE TABLE Lab.Orders (id INT PRIMARY KEY, KEY hashed ((SHA2(id, 256))))",
      "CREATE VIEW Lab.Recent AS SELECT id FROM Lab.Orders",
      "INSERT INTO Lab.Orders VALUES (1), (2)",
    );
    await t.step("a refusal comes before the download, and in a dry run", () => refuse(scene));
    await t.step("names match in any case, and the marker is not needed", () => copy(scene));
    await assertSameData(cluster.nodes);
    await t.step("the advice for a lost marker ends the problem", () => repair(scene));
    await t.step("the advice for a deleted repository ends the problem", () => restart(scene));
  },
});

async function refuse({ primary, replica, repository, restore }: Scene) {
  const assertRefused = async (expected: RegExp, ...args: readonly string[]) => {
    for (const mode of [["--dry-run"], []]) {
      const result = await replica.xenon([...restore, ...args, ...mode]);
      assert.ok(!succeeded(result));
      assert.match(result.stderrTail, expected);
      assert.doesNotMatch(result.stdoutTail + result.stderrTail, /Downloading/);
    }
  };
  await primary.sql("CREATE DATABASE locked", "ALTER DATABASE locked READ ONLY = 1");
  const executed = await primary.executed();
  await assertRefused(/lab\.orders exists.*--into/, "--copy", "LAB.Orders");
  await assertRefused(/lab\.recent exists.*--into/, "--copy", "lab.Recent");
  await assertRefused(/All of these.*--into/, "--copy", "Lab");
  await assertRefused(/lab\.order matches/, "--copy", "lab.order");
  await assertRefused(/READ ONLY/, "--copy", "lab", "--into", "Locked");
  await assertRefused(/is not empty/, "--dir", repository);
  await replica.xenonOk(...restore, "--copy", "lab.Orders", "--into", "Old", "--dry-run");
  assert.equal(await primary.executed(), executed);
  // Some tables exist, and one had another name at that point.
  await writeArchived(primary, "CREATE TABLE lab.extra (id INT PRIMARY KEY)");
  const mistake = await gtidsOf(primary, "RENAME TABLE lab.extra TO lab.other");
  await untilArchived(primary);
  const before = ["restore", "--before", mistake, "--dry-run", "--copy"];
  await replica.xenonIncomplete(...before, "lab");
  await replica.xenonOk(...before, "lab.extra");
  const later = await replica.xenon([...before, "lab.other", "--into", "old"]);
  assert.match(later.stderrTail, /lab\.other matches/);
}

async function copy({ primary, replica, repository, restore }: Scene) {
  await Deno.remove(`${repository}/repository.json`);
  assert.match(await replica.xenonOk("backup", "list"), /Recoverable: \d/);
  const printed = await replica.xenonOk(
    ...restore,
    "--only",
    "LAB",
    "--copy",
    "Lab.Orders,LAB.Recent",
    "--into",
    "Old",
  );
  assert.match(printed, /Copied old\.orders: 2 rows.*Copied [^\n]*old\.recent/s);
  await replica.sql(`SELECT WAIT_FOR_EXECUTED_GTID_SET('${await primary.executed()}', 60)`);
  const [plan] = await replica.sql(
    "SET NAMES latin1",
    "EXPLAIN FORMAT=TRADITIONAL SELECT id FROM old.orders WHERE SHA2(id, 256) = 'a'",
  );
  assert.equal(plan?.possible_keys, "hashed");
}

async function repair({ primary, replica }: Scene) {
  const { error } = await untilRepository(primary, ({ error }) => error);
  await replica.xenonOk(.../run "xenon (.*?)"/.exec(error!)![1]!.split(" "));
  await untilArchived(primary);
  await replica.xenonOk("backup", "now");
  await untilBackups(primary, 2);
  for (const node of [primary, replica]) {
    await waitFor(async () => !/repository/.test((await node.status())!.sentence));
  }
}

async function restart({ primary, repository }: Scene) {
  await Deno.rename(repository, `${repository}.away`);
  await primary.sql("INSERT INTO lab.orders VALUES (3)");
  await untilRepository(primary, ({ error }) => error?.includes("delete repository-location"));
  const [, state] = /^meta-datadir = "(.*)"/m.exec(await Deno.readTextFile(primary.configPath))!;
  await Deno.remove(`${state}/repository-location`);
  await untilRepository(primary, ({ error }) => error?.includes("create or mount"));
  await Deno.mkdir(repository);
  await untilBackups(primary, 1);
}
