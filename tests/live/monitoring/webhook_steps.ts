/** Webhook notifications for leadership changes and failure tolerance on real servers. */
import assert from "node:assert/strict";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import type { WebhookEvent } from "../../../agent/features/monitoring/webhooks/webhook_event.ts";

export class Receiver implements AsyncDisposable {
  readonly heard: WebhookEvent[] = [];
  works = true;
  readonly #server = Deno.serve({ port: 0, hostname: "127.0.0.1", onListen() {} }, async (post) => {
    if (!this.works) return new Response("", { status: 503 });
    this.heard.push(await post.json() as WebhookEvent);
    return new Response();
  });

  /** The section of an agent's config that posts to this receiver. */
  get section(): string {
    const url = `http://127.0.0.1:${this.#server.addr.port}/hook?token=s3cret`;
    return `\n[webhooks]\nurls = "${url}"\n`;
  }

  changedTo({ id }: ClusterNode, sinceTerm = 0): Promise<WebhookEvent> {
    return waitFor(() =>
      this.heard.find(({ type, leader, term }) =>
        type === "leader_changed" && leader === id && term >= sinceTerm
      )
    );
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#server.shutdown();
  }
}

/** Needs a cluster that still has its first primary. */
export async function postsBootstrap(cluster: Cluster, receiver: Receiver): Promise<void> {
  const first = await cluster.waitForPrimary();
  assert.equal((await receiver.changedTo(first)).cause.name, "founding");
  const { stdoutTail } = await first.xenon(["webhook", "test", "--all"]);
  assert.equal(stdoutTail.match(/ posted to http:\/\/127\.0\.0\.1:\d+$/gm)?.length, 3);
  assert.equal(receiver.heard.filter(({ type }) => type === "test").length, 3);
  assertOnce(receiver.heard);
}

export async function repeatsDelivery(cluster: Cluster, receiver: Receiver): Promise<void> {
  const { primary } = await cluster.roles();
  const { term } = await primary.waitForStatus(Boolean);
  const known = receiver.heard.length;
  receiver.works = false;
  await primary.signalServer("SIGKILL");
  const next = await cluster.waitForPrimary({ except: primary });
  await cluster.waitHealthy();
  const said = await waitFor(() => /Cannot post .* 503/.exec(next.log())?.[0]);
  assert.doesNotMatch(said, /s3cret/);
  await next.stopAgent("SIGKILL");
  receiver.works = true;
  await next.startAgent();
  const event = await receiver.changedTo(next, term + 1);
  assert.equal(event.before, primary.id, JSON.stringify(receiver.heard));
  assert.equal(event.cause.name, "server_unavailable");
  // An agent that an earlier step killed during a delivery may have repeated it.
  assertOnce([
    ...receiver.heard.filter(({ cause }) => cause.name === "founding"),
    ...receiver.heard.slice(known),
  ]);
}

function assertOnce(events: readonly WebhookEvent[]): void {
  const ids = events.map(({ id }) => id);
  assert.equal(new Set(ids).size, ids.length, ids.join(", "));
}

export async function losesReplica(cluster: Cluster, { heard }: Receiver): Promise<void> {
  const { primary, replica } = await cluster.roles();
  const known = heard.length;
  const failedAt = Date.now();
  const arrives = (type: string) =>
    cluster.waitFor(() => heard.slice(known).find((event) => event.type === type), type, 180_000);
  await replica.kill();
  const reduced = await arrives("tolerance_reduced");
  assert.ok(Date.parse(reduced.at) - failedAt >= 60_000, reduced.at);
  assert.deepEqual([reduced.leader, reduced.cause.name], [primary.id, "silent"]);
  // The restarted agent neither repeats the event nor omits its end.
  await primary.stopAgent("SIGKILL");
  await Promise.all([primary.startAgent(), replica.startAgent()]);
  await arrives("tolerance_restored");
  assert.deepEqual(
    heard.slice(known).map(({ type }) => type).filter((type) => type.startsWith("tolerance")),
    ["tolerance_reduced", "tolerance_restored"],
  );
}
