/** Timing faults: clock jumps and network latency. */
import assert from "node:assert/strict";
import { pause } from "../../lib/real_clock.ts";
import { must, signalOne } from "../lab/hosts/cleanup.ts";
import { type Fault, nothing, pairOf, type Scene } from "./fault.ts";
import { redirect, startRelay, waysTo } from "../lab/hosts/latency.ts";

const hourSeconds = 3_600;
/** Each offset outlasts the election timeout, so that a missing heartbeat would show. */
const offsetMsMin = 4_000;
/** One way. The round trip takes 200 ms. */
const oneWayMs = 100;
export const timeFaults: readonly Fault[] = [
  {
    name: "delay",
    title: "200 ms round-trip latency between all hosts",
    made: "a TCP relay behind nftables dnat, 100 ms each way",
    healed: "rules removed, relay killed",
    hosts: 3,
    lasts: "a while",
    expect: { leader: "any", writes: "return" },
    make: delay,
    heal: endDelay,
  },
  {
    name: "clock",
    title: "the clock of the leader's host jumps an hour ahead, then an hour back",
    made: "libfaketime on its agent, after a switchover to it",
    healed: "offset 0",
    hosts: 3,
    needs: "clock",
    lasts: "a moment",
    expect: { leader: "another", writes: "return", handoversMax: 1 },
    make: jump,
    heal: nothing,
  },
];

/** Path of libfaketime, or null if it is not installed. */
export function fakeClockLibrary(): string | null {
  for (const { name } of Deno.readDirSync("/usr/lib")) {
    const path = `/usr/lib/${name}/faketime/libfaketimeMT.so.1`;
    try {
      if (Deno.statSync(path).isFile) return path;
    } catch {
      // Try the next directory.
    }
  }
  return null;
}

async function jump(scene: Scene): Promise<void> {
  const library = fakeClockLibrary();
  assert.ok(library !== null, "libfaketime is installed");
  const [node] = pairOf(scene);
  node.fakeClock(library);
  await node.stopAgent("SIGKILL");
  await node.startAgent();
  const { cluster, faultMs } = scene;
  await cluster.waitHealthy();
  const handed = await node.xenon(["raft", "trytoleader"]);
  assert.equal(await cluster.waitForPrimary(), node, handed.stderrTail);
  for (const seconds of [hourSeconds, -hourSeconds, 0]) {
    node.setClock(seconds);
    await pause(Math.max(faultMs / 3, offsetMsMin));
    const ahead = await node.clock() - Date.now() / 1_000;
    assert.ok(Math.abs(ahead - seconds) < hourSeconds / 2, `the clock is ${ahead} s ahead`);
  }
}

async function delay({ cluster }: Scene): Promise<void> {
  const { client } = cluster.network;
  const ways = waysTo(cluster.nodes.map(({ host }) => host));
  await startRelay(client, oneWayMs, ways);
  for (const { host } of cluster.nodes) {
    const others = ways.filter(({ toHost }) => toHost !== host.address);
    await redirect(host, client, others);
  }
}

/**
 * Kills the relay first, so that both ends of its connections are reset while the rules still
 * apply.
 */
async function endDelay({ cluster }: Scene): Promise<void> {
  for (const pid of await cluster.network.client.pids()) signalOne(pid, "SIGKILL");
  for (const { host } of cluster.nodes) {
    await must(host.command(["nft", "delete", "table", "ip", "delay"]));
  }
}
