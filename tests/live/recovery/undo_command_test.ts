/** `xenon undo` as an operator runs it, on a single server with its agent. */
import assert from "node:assert/strict";
import { imageSchema } from "../../../backup/undo/images.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { quoteShell } from "../../../lib/text.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { sequence } from "../../lab/profile/full_binlog.ts";
import { unencrypted } from "../../lab/unencrypted.ts";
import { TemporaryDirectory } from "../support/lab.ts";
import {
  bootstrapAlone,
  patienceMs,
  repositorySection,
  shell,
  untilArchived,
} from "./repository_steps.ts";
import { commandOn, firstCommand, gtidsOf } from "./undo_steps.ts";

const limits = { deadlineMs: patienceMs };

Deno.test("an operator undoes an UPDATE without WHERE", async (t) => {
  using repository = new TemporaryDirectory();
  const edit = (config: string) => config + repositorySection(unencrypted(repository.path));
  await using cluster = await startCluster({ size: 1, bootstrap: false, edit });
  const node = await bootstrapAlone(cluster);
  await node.sql(
    "CREATE DATABASE shop",
    "CREATE TABLE shop.customers (id INT PRIMARY KEY, email VARCHAR(99), credit INT)",
    `INSERT INTO shop.customers SELECT n + 1, CONCAT('user', n + 1, '@example.com'), 0 ` +
      `FROM ${sequence(4)} ORDER BY n`,
  );
  const gtid = await gtidsOf(node, "UPDATE shop.customers SET email = 'ann@example.com'");
  await node.sql(
    "UPDATE shop.customers SET credit = 5 WHERE id <= 500",
    "UPDATE shop.customers SET email = 'new@example.com' WHERE id = 42",
  );
  await untilArchived(node);

  await t.step("the summary of the archive begins with the mistake", async () => {
    assert.deepEqual(await firstCommand(node, "shop.customers"), ["undo", gtid]);
  });

  await t.step("a dry run, and a script without --yes, change no row", async () => {
    const before = await node.sql("CHECKSUM TABLE shop.customers");
    const dry = await node.xenon(["undo", gtid, "--dry-run", "-o", "json"], limits);
    assert.deepEqual(dry.ended, { how: "exit", code: 3 }, dry.stderrTail);
    const { complete, conflictsFile, tables: [{ pending }] } = JSON.parse(dry.stdoutTail);
    assert.deepEqual([complete, conflictsFile, pending], [false, null, 9_999]);
    assert.doesNotMatch(dry.stdoutTail, /example/);
    const { ended, stderrTail } = await node.xenon(["undo", gtid], limits);
    assert.deepEqual(ended, { how: "exit", code: 1 });
    assert.match(stderrTail, /--yes/);
    assert.deepEqual(await node.sql("CHECKSUM TABLE shop.customers"), before);
  });

  await t.step("it keeps only an empty server, and replaces that if it is damaged", async () => {
    const directory = `${node.stateDirectory}-work/undo`;
    const namesIn = (path: string) => [...Deno.readDirSync(path)].map(({ name }) => name);
    assert.deepEqual(namesIn(directory), ["scratch-template"]);
    const parent = `${directory}/scratch-template`;
    const template = `${parent}/${namesIn(parent)}`;
    assert.ok(!namesIn(template).includes(imageSchema));
    Deno.removeSync(`${template}/mysql.ibd`);
    const dry = await node.xenon(["undo", gtid, "--dry-run"], limits);
    assert.deepEqual(dry.ended, { how: "exit", code: 3 }, dry.stderrTail);
    assert.ok(namesIn(template).includes("mysql.ibd"));
  });

  await t.step("the manual's commands print what it shows", () => followManual(node, gtid));

  await t.step("the undo is audited without values, and leaves no account", async () => {
    const audit = await node.xenonOk("audit");
    assert.match(audit, new RegExp(`undo.record .*${gtid}.*"finished".*"restored":9999`));
    assert.doesNotMatch(audit + node.log(), /example\.com/);
    assert.deepEqual(await node.sql("SELECT 1 FROM mysql.user WHERE User LIKE 'xenon_copy%'"), []);
  });

  await t.step("the advice of a refusal works", async () => {
    await node.sql("ALTER TABLE shop.customers DROP credit");
    const { ended, stderrTail } = await node.xenon(["undo", gtid, "--yes"], limits);
    assert.deepEqual(ended, { how: "exit", code: 1 });
    const [, advice, into] = /xenon (restore .* --into (\w+))$/m.exec(stderrTail) ?? [];
    await shell(`${commandOn(node, []).map(quoteShell).join(" ")} ${advice}`, node.setup.mysqld);
    assert.deepEqual(await node.sql(`SELECT email FROM ${into}.customers WHERE id = 42`), [
      { email: "user42@example.com" },
    ]);
  });

  await t.step("a read-only cluster is refused", async () => {
    await node.xenonOk("cluster", "read-only", "--reason", "test");
    await node.waitForStatus(({ mysql }) => mysql.option === "READONLY");
    const { ended, stderrTail } = await node.xenon(["undo", gtid, "--yes"], limits);
    assert.deepEqual(ended, { how: "exit", code: 1 });
    assert.match(stderrTail, /xenon why/);
  });
});

async function followManual(node: ClusterNode, gtid: string): Promise<void> {
  const manual = await Deno.readTextFile(new URL("../../../docs/undo.md", import.meta.url));
  const find = /^xenon (backup find .*)$/m.exec(manual)![1]!;
  assert.match(await node.xenonOk(...find.split(" ")), new RegExp(`${gtid}\\b.*UPDATE`));
  const undo = /^xenon (undo GTID)$/m.exec(manual)![1]!.replace("GTID", gtid);
  // `script` gives the command a terminal for its question.
  const command = quoteShell(commandOn(node, undo.split(" ")).map(quoteShell).join(" "));
  const printed = await shell(
    `echo yes | script -qec ${command} /dev/null || echo "exit code $?"`,
    node.setup.mysqld,
  );
  assert.match(printed, /exit code 3/);
  const shown = /^Transaction .*\n([^]*?)\n.*\.jsonl$/m.exec(manual)![1]!;
  for (const line of shown.split(/(?: yes)?\n/)) assert.ok(printed.includes(line), printed);
  const saved = await Deno.readTextFile(/(\S+\.jsonl)/.exec(printed)![1]!);
  assert.deepEqual(JSON.parse(saved), JSON.parse(/```json\n([^`]*)/.exec(manual)![1]!));
  assert.deepEqual(
    await node.sql(
      "SELECT id, credit FROM shop.customers " +
        "WHERE email <> CONCAT('user', id, '@example.com') OR credit <> IF(id <= 500, 5, 0)",
    ),
    [{ id: 42, credit: 5 }],
  );
}
