/**
 * Measures the API's event stream: the CPU use of the serving agent with 0, 1 and 10 subscribers, the
 * time from a mysqld crash to a writable primary with 0 and 10, and how much later the stream shows it.
 *
 *     deno run -A bench/api_events.ts [--failovers 10] [--seconds 30]
 */
import { parseArgs } from "node:util";
import { loopbackCluster } from "../lab/cluster.ts";
import type { ClusterNode } from "../lab/cluster_node.ts";
import { cacheDirectory, findMysqld } from "../lab/checkout.ts";
import { probeMs } from "../lab/agent_client.ts";
import { median } from "../lab/ledger.ts";
import { pause } from "../lib/real_clock.ts";
import { type ClusterDocument, createApiClient } from "../mod.ts";
import { readMeter, useOf } from "./process_use.ts";
import { conditions, print } from "./measure.ts";

const { values: options } = parseArgs({
  args: Deno.args,
  options: {
    program: { type: "string", default: new URL("../dist/xenon", import.meta.url).pathname },
    failovers: { type: "string", default: "10" },
    seconds: { type: "string", default: "30" },
  },
});
const healthyMs = 120_000;

await using cluster = loopbackCluster({
  mysqld: await findMysqld(),
  cacheDirectory,
  program: options.program.split(" "),
});
await cluster.start();
const token = (await (await roles()).replica.xenon(["token", "create", "bench"])).stdoutTail;

for (const subscribers of [0, 1, 10]) {
  const { replica } = await roles();
  await using _streams = subscribe(replica, subscribers, () => {});
  const before = readMeter(replica.agentPid ?? 0);
  await pause(1_000 * Number(options.seconds));
  const { processorPercent } = useOf([before, readMeter(replica.agentPid ?? 0)]);
  print(`${subscribers} subscribers: ${processorPercent.toFixed(1)}% of a core`);
}
const [alone, watched, delays]: [number[], number[], number[]] = [[], [], []];
while (watched.length < Number(options.failovers)) {
  alone.push((await failOver(0, false)).failoverMs);
  const { failoverMs, delayMs } = await failOver(10, false);
  watched.push(failoverMs);
  delays.push(delayMs);
}
delays.push((await failOver(10, true)).delayMs);
const results = {
  "failover with 0 subscribers": alone,
  "failover with 10 subscribers": watched,
  "delay of the stream, the last one with a frozen agent": delays,
};
print(await conditions(await findMysqld(), `${options.failovers} failovers`));
for (const [name, ms] of Object.entries(results)) {
  print(`${name}: median ${median(ms)} ms (${ms.join(" ")})`);
}

async function roles() {
  const primary = await cluster.waitHealthy();
  const replica = cluster.nodes.find((node) => node !== primary);
  if (primary === null || replica === undefined) throw new Error("The cluster is not healthy");
  return { primary, replica };
}

function subscribe(
  node: ClusterNode,
  count: number,
  receive: (document: ClusterDocument) => void,
): AsyncDisposable {
  const stop = new AbortController();
  const streams = Array.from({ length: count }, async () => {
    using client = createApiClient({ agent: `http://${node.id}`, token });
    for await (const document of client.events({ signal: stop.signal })) receive(document);
  });
  return {
    async [Symbol.asyncDispose]() {
      stop.abort();
      await Promise.all(streams);
    },
  };
}

/** With `frozen` the old primary's agent hangs, as if its host had failed. */
async function failOver(subscribers: number, frozen: boolean) {
  const { primary, replica } = await roles();
  let shownAt = Infinity;
  await using _streams = subscribe(replica, subscribers, ({ primary: id, verdict }) => {
    if (id !== primary.id && verdict.name === "writes_open") {
      shownAt = Math.min(shownAt, performance.now());
    }
  });
  await pause(2_000);
  if (frozen) primary.signalAgent("SIGSTOP");
  const killedAt = performance.now();
  await primary.signalServer("SIGKILL");
  const others = cluster.nodes.filter((node) => node !== primary);
  const endsAt = performance.now() + healthyMs;
  const waiting = () => performance.now() < endsAt;
  while (
    waiting() && !(await Promise.all(others.map((node) => node.isWritable(probeMs)))).includes(true)
  ) {
    await pause(20);
  }
  const writableAt = performance.now();
  while (waiting() && subscribers > 0 && shownAt === Infinity) await pause(20);
  if (frozen) primary.signalAgent("SIGCONT");
  return {
    failoverMs: Math.round(writableAt - killedAt),
    delayMs: Math.round(shownAt - writableAt),
  };
}
