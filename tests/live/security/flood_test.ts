/**
 * Unauthenticated traffic neither causes a failover nor hides the primary. The flood comes from the
 * same address as the peers, the health checks and the commands.
 */
import assert from "node:assert/strict";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { readSecretFile } from "../../../agent/credentials/secrets.ts";
import { createHttpTransport } from "../../../agent/transport/http/transport.ts";
import { createPeers } from "../../../agent/transport/rpc/peers.ts";
import { readStamp, signRequest } from "../../../agent/transport/rpc/signing.ts";
import { getPage } from "../../../sandbox/get_page.ts";
import { describeResult, succeeded } from "../../../lib/process.ts";
import { pause } from "../../../lib/real_clock.ts";
import { Random } from "../../sim/random.ts";
import {
  connectTo,
  generatedRequest,
  malformedRequest,
  pipeline,
  residentMegabytes,
} from "./flood.ts";

const seed = Number(Deno.env.get("SEED") ?? 29);
const requestsMin = 100_000;
/** HAProxy's default interval, which is also its timeout. */
const checkMs = 2_000;

Deno.test("a flood of unauthenticated requests does not disturb the leader", async (test) => {
  await using cluster = await startCluster();
  const leader = await cluster.waitForPrimary();
  const identity = async () => [(await leader.status())?.term, (await leader.serverProcess())?.pid];
  const before = await identity();
  const step = (name: string, flood: () => Promise<void>) =>
    test.step(name, async () => {
      await whileServing(leader, flood());
      // The rate limit for /status counts whole seconds.
      await pause(1_000);
      assert.deepEqual(await identity(), before, "the term and the mysqld process are unchanged");
    });

  await step("16 connections pipeline 200 requests for /metrics, for 5 seconds", async () => {
    const requests = Array(200).fill("GET /metrics HTTP/1.1\r\nhost: x\r\n\r\n");
    const endsAt = performance.now() + 5_000;
    await inParallel(16, async () => {
      while (performance.now() < endsAt) assert.equal(await pipeline(leader.id, requests), 200);
    });
  });

  await step("1,500 idle connections", async () => {
    using connections = new DisposableStack();
    for (let n = 0; n < 1_500; n++) {
      const connection = connections.use(await connectTo(leader.id));
      await connection.write(new TextEncoder().encode("GET /health HTTP/1.1\r\n\r\n"));
    }
    await pause(2_000);
    await assertLoggedOnce(leader, /too many connections/);
  });

  await step("2,000 connections that each pipeline 1,000 requests and never read", async () => {
    const bytes = new TextEncoder().encode("GET /metrics HTTP/1.1\r\n\r\n".repeat(1_000));
    using connections = new DisposableStack();
    for (let n = 0; n < 2_000; n++) await connections.use(await connectTo(leader.id)).write(bytes);
    await pause(2_000);
  });

  await step("a signed call of 4 MB, nested 2,000,000 deep", async () => {
    assert.match(await sendNestedCall(cluster, leader), /nested more than 64 levels deep/);
    await assertLoggedOnce(leader, /nested more than/);
  });

  await step(`${requestsMin} generated requests (seed ${seed})`, () => generatedFlood(leader));
});

async function generatedFlood(leader: ClusterNode): Promise<void> {
  const memory: number[] = [];
  let replies = 0;
  await inParallel(16, async (client) => {
    const random = new Random(seed + client);
    for (let sent = 0; sent < requestsMin / 16; sent += 50) {
      const requests = Array.from({ length: 50 }, () => generatedRequest(random));
      const answered = await pipeline(leader.id, requests);
      replies += answered;
      await pipeline(leader.id, [malformedRequest(random)]);
      memory.push(residentMegabytes(leader.agentPid ?? 0));
    }
  });
  assert.equal(replies, requestsMin);
  const peak = (quarter: number) =>
    Math.max(...memory.slice(quarter * memory.length / 4, (quarter + 1) * memory.length / 4));
  assert.ok(peak(3) < peak(1) + 25, `memory by quarter in MB: ${[0, 1, 2, 3].map(peak)}`);
}

/** Asserts that health checks on new connections and a command succeed while the flood lasts. */
async function whileServing(
  leader: ClusterNode,
  flood: Promise<void>,
): Promise<void> {
  let flooding = true;
  async function checkHealth(): Promise<void> {
    do {
      const reply = await getPage(`http://${leader.id}/primary`, AbortSignal.timeout(checkMs));
      assert.ok(reply.ok, "/primary answers 200");
      await pause(100);
    } while (flooding);
  }
  const results = await Promise.allSettled([
    flood.finally(() => flooding = false),
    checkHealth(),
    leader.xenon(["cluster", "status"]).then((result) =>
      assert.ok(succeeded(result), describeResult(result))
    ),
  ]);
  for (const result of results) if (result.status === "rejected") throw result.reason;
}

/** Replaces the body of a real call, because JSON.stringify cannot produce such nesting. */
async function sendNestedCall(cluster: Cluster, leader: ClusterNode): Promise<string> {
  const secret = await readSecretFile(`${cluster.directory}/secret`, "rpc.secret-file");
  const body = new TextEncoder().encode("[".repeat(2_000_000) + "]".repeat(2_000_000));
  const http = createHttpTransport();
  const peers = createPeers({
    self: null,
    secret,
    transport(url, init) {
      const stamp = readStamp(new Headers(init.headers));
      assert.ok(stamp !== null);
      const request = { ...stamp, method: "POST", path: "/rpc", body };
      const mac = signRequest(secret, request);
      return http.send(url, { ...init, body, headers: { ...init.headers, "xenon-mac": mac } });
    },
  });
  const question = { method: "node.ping", params: {} };
  const result = await peers.call(leader.id, question, { deadlineMs: 30_000 });
  http.close();
  return "failed" in result ? result.failed.message : "accepted";
}

async function inParallel(count: number, work: (index: number) => Promise<void>): Promise<void> {
  await Promise.all(Array.from({ length: count }, (_, index) => work(index)));
}

async function assertLoggedOnce(node: ClusterNode, pattern: RegExp): Promise<void> {
  await node.waitForLog(pattern);
  assert.equal(node.log().split("\n").filter((line) => pattern.test(line)).length, 1);
}
