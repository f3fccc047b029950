/** Adds latency to the connections between nodes, with the relay of `relay.ts`. */
import { waitFor } from "../../../sandbox/wait.ts";
import { must } from "./cleanup.ts";
import { agentPort, mysqlPort } from "./namespace_node.ts";
import type { Host } from "./network.ts";
import { delayRules, relayWords, type Way } from "./relay.ts";
import { startDetached } from "../../../lib/process.ts";

const relayProgram = new URL("./relay.ts", import.meta.url).pathname;
const firstPort = 20_000;

/** The routes to the agent and the server of each host. */
export function waysTo(hosts: readonly Host[]): readonly Way[] {
  return hosts.flatMap(({ address: toHost }, index) =>
    [agentPort, mysqlPort].map((toPort, which) => ({
      port: firstPort + 2 * index + which,
      toHost,
      toPort,
    }))
  );
}

/** The relay ends with the other processes of its host. If that redirects too, pass `relayGroup`. */
export async function startRelay(
  host: Host,
  oneWayMs: number,
  ways: readonly Way[],
  group?: number,
): Promise<void> {
  const program = [Deno.execPath(), "run", "--quiet", "--no-config", "-A", relayProgram];
  const prefix = group === undefined ? [] : ["setpriv", `--regid=${group}`, "--keep-groups"];
  const command = host.command([...prefix, ...program, ...relayWords(oneWayMs, ways)]);
  await startDetached(command, { outputFile: "/dev/null" });
  await waitFor(async () => {
    const table = await must(host.command(["ss", "-Hltn"]));
    return ways.every(({ port }) => table.includes(`:${port} `));
  }, `the relay on ${host.name} does not listen`);
}

/** Sends these connections of `host` through a relay, and resets those that exist. */
export async function redirect(host: Host, relay: Host, ways: readonly Way[]): Promise<void> {
  await must(host.command(["nft", "-f", "-"]), delayRules(relay.address, ways, host === relay));
}
