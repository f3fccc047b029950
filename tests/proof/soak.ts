/**
 * Runs writers and faults against a cluster for minutes, and checks that the agents' memory and CPU
 * use do not grow.
 *
 *     deno run -A tests/proof/soak.ts [--minutes 20]
 */
import { parseArgs } from "node:util";
import { nullOnTimeout } from "../../lab/wait.ts";
import type { NamespaceCluster } from "../../lab/hosts/namespace_cluster.ts";
import type { NamespaceNode } from "../../lab/hosts/namespace_node.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { act } from "./act.ts";
import { faultNamed } from "./menu.ts";
import { complaintsOf, type Outcome } from "./outcome.ts";
import { describeUse, type Sample, usesOf } from "./soak_use.ts";
import { messageOf } from "../../lib/text.ts";
import { pause } from "../../lib/real_clock.ts";

const awayMs = 5_000;
const sampleMs = 5_000;
/** Faults that do not kill agents, so that memory can be tracked per process. */
const names = [
  "switchover",
  "follower-kill",
  "one-link-cut",
  "mysqld-kill",
  "follower-freeze",
  "loss",
  "mysqld-shutdown",
  "agents-cut",
] as const;

if (import.meta.main) Deno.exit(await main(Deno.args));

async function main(words: readonly string[]): Promise<number> {
  const { values } = parseArgs({
    args: [...words],
    options: { minutes: { type: "string", default: "20" } },
  });
  const endsAt = performance.now() + 60_000 * Number(values.minutes);
  await using cluster = await startCluster({ hosts: "namespace", ownDisks: true });
  const samples: Sample[] = [];
  const played = new AbortController();
  const sampling = sampleUntil(played.signal, cluster.nodes, samples);
  const wrong = await playUntil(endsAt, cluster);
  played.abort();
  await sampling;
  const uses = usesOf(samples);
  for (const use of uses) print(describeUse(use));
  const growing = uses.filter((use) => use.grows).length;
  print(`${wrong} faults with unexpected outcomes, ${growing} agents with growing resource use`);
  return wrong + growing === 0 ? 0 : 1;
}

/**
 * Runs faults in sequence and returns the number of unexpected outcomes. Stops if the cluster stays
 * broken.
 */
async function playUntil(endsAt: number, cluster: NamespaceCluster): Promise<number> {
  let wrong = 0;
  for (let round = 0; performance.now() < endsAt; round++) {
    const fault = faultNamed(names[round % names.length] ?? names[0]);
    try {
      const outcome = await act({ cluster, awayMs }, fault);
      const said = complaintsOf(outcome, fault.expect, awayMs);
      if (said.length > 0) wrong++;
      print(describe(outcome, said));
    } catch (error) {
      wrong++;
      print(`${fault.name}: ${messageOf(error)}`);
      if (await nullOnTimeout(cluster.waitHealthy())) continue;
      print(`Ending early: ${await cluster.describe()}`);
      return wrong;
    }
  }
  return wrong;
}

function describe(outcome: Outcome, said: readonly string[]): string {
  const { fault, outageMs, acknowledged, lost } = outcome;
  return `${fault}: outage ${Math.round(outageMs)} ms, ${acknowledged} acknowledged, ` +
    [`${lost} lost`, ...said].join("; ");
}

async function sampleUntil(
  ended: AbortSignal,
  nodes: readonly NamespaceNode[],
  samples: Sample[],
): Promise<void> {
  while (!ended.aborted) {
    for (const { id, agentPid } of nodes) {
      const seen = agentPid === null ? null : read(agentPid);
      if (seen !== null && agentPid !== null) {
        samples.push({ id, pid: agentPid, at: performance.now(), ...seen });
      }
    }
    await pause(sampleMs);
  }
}

/** Null for a process that has just ended. */
function read(pid: number): Pick<Sample, "statusText" | "statText"> | null {
  try {
    const statusText = Deno.readTextFileSync(`/proc/${pid}/status`);
    return { statusText, statText: Deno.readTextFileSync(`/proc/${pid}/stat`) };
  } catch {
    return null;
  }
}

function print(line: string): void {
  const bytes = new TextEncoder().encode(`${line}\n`);
  for (let done = 0; done < bytes.length;) done += Deno.stdout.writeSync(bytes.subarray(done));
}
