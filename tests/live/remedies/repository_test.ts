/** The remedies for backups, and what is reported about them during an outage. */
import assert from "node:assert/strict";
import type { WebhookEvent } from "../../../agent/features/monitoring/webhooks/webhook_event.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { untilRepository } from "../recovery/repository_steps.ts";
import { runSteps, type Steps } from "./steps.ts";

const events: WebhookEvent[] = [];

const steps: Steps = {
  async "an outage after a reboot is notified, and backups are unknown"(
    { cluster, primary, replicas, replica },
  ) {
    await primary.waitForStatus(({ repository }) => repository?.lastBackupAt);
    await Promise.all(cluster.nodes.map((node) => node.kill()));
    await replica.startAgent();
    await replica.waitUntilReady();
    assert.match((await replica.xenon(["status"])).stdoutTail, /Last backup: unknown/);
    assert.match(await replica.xenonOk("backup", "list"), /Recoverable/);
    const event = await cluster.waitFor(() => events.find(({ type }) => type === "leader_missing"));
    assert.deepEqual([event.before, event.cause.name], [primary.id, "majority_silent"]);
    await cluster.startAgents([primary, ...replicas]);
  },
  async repository_unusable({ cluster, primary, advised, write }) {
    const path = `${cluster.directory}/repository`;
    Deno.renameSync(path, `${path}.unmounted`);
    await write();
    await advised(primary, "repository_unusable");
    Deno.renameSync(`${path}.unmounted`, path);
  },
  async "backup_overdue and restore_drill_failed"({ cluster, primary, advised }) {
    const path = `${cluster.directory}/work`;
    for (
      const [verb, name] of [["now", "backup_overdue"], ["drill", "restore_drill_failed"]] as const
    ) {
      Deno.removeSync(path, { recursive: true });
      Deno.writeTextFileSync(path, "");
      await primary.xenon(["backup", verb]);
      assert.ok((await advised(primary, name)).message.endsWith(`xenon backup ${verb}`));
      Deno.removeSync(path);
      await primary.xenonOk("backup", verb);
    }
  },
};

Deno.test("the advice restores backups", async (test) => {
  await using receiver = Deno.serve(
    { port: 0, hostname: "127.0.0.1", onListen() {} },
    async (post) => {
      events.push(await post.json());
      return new Response();
    },
  );
  await using cluster = await startCluster({
    edit(config, { setup: { directory, number } }) {
      Deno.mkdirSync(`${directory}/repository`, { recursive: true });
      return `${config}[webhooks]\nurls = "http://127.0.0.1:${receiver.addr.port}/"\n` +
        `[repository]\nurl = "${directory}/repository"\nwork-dir = "${directory}/work/${number}"\n`;
    },
  });
  const { primary, replica } = await cluster.roles();
  const path = `${cluster.directory}/repository`;
  await assertNotCreated(primary, path);
  await replica.xenonOk("backup", "setup", path);
  assert.match(recipientOf(path), /^age1/);
  await runSteps(test, cluster, steps);
});

Deno.test("only --no-encryption creates an unencrypted repository", async () => {
  await using cluster = await startCluster({
    size: 1,
    bootstrap: false,
    edit: (config, { setup: { directory } }) =>
      `${config}[repository]\nurl = "${directory}/repository"\nkey-file = ""\n`,
  });
  const node = cluster.nodes[0]!;
  const path = `${cluster.directory}/repository`;
  Deno.mkdirSync(path);
  await cluster.startAgents();
  await node.xenonOk("cluster", "add", node.id, "--alone", "--wait");
  await assertNotCreated(node, path);
  const setup = ["backup", "setup", path, "--no-encryption"];
  await node.xenonOk(...setup);
  assert.equal(recipientOf(path), null);

  // An empty mount point is not a new location.
  Deno.renameSync(path, `${path}.unmounted`);
  Deno.mkdirSync(path);
  assert.match((await node.xenon(setup)).stderrTail, /repository is missing/);
  Deno.removeSync(path);
  Deno.renameSync(`${path}.unmounted`, path);
});

async function assertNotCreated(primary: ClusterNode, path: string): Promise<void> {
  await untilRepository(primary, ({ error, overview }) => error ?? overview);
  assert.deepEqual([...Deno.readDirSync(path)], []);
  for (const command of [["backup", "now"], ["status"], ["doctor"]]) {
    const { stdoutTail, stderrTail } = await primary.xenon([...command, "--timeout", "60"]);
    const text = (stdoutTail + stderrTail).replace(/\s+/g, " ");
    assert.ok(text.includes(`xenon backup setup ${path}`), text);
  }
}

function recipientOf(path: string) {
  return JSON.parse(Deno.readTextFileSync(`${path}/repository.json`)).recipient;
}
