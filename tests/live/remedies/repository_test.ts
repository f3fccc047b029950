/** The remedies for backups, and what is reported about them during an outage. */
import assert from "node:assert/strict";
import type { WebhookEvent } from "../../../agent/features/monitoring/webhooks/webhook_event.ts";
import { startCluster } from "../../lab/start_cluster.ts";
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
  await runSteps(test, cluster, steps);
});
