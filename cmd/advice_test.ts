/** Properties of what the commands print, in generated cluster states of which they may see only a part. */
import assert from "node:assert/strict";
import fc from "fast-check";
import { createFakeCluster } from "../tests/fakes/cluster.ts";
import { contextOf, runLine } from "../tests/fakes/commands.ts";
import {
  agentsOf,
  type ClusterState,
  clusterStates,
  isWritable,
  memberIds,
} from "../tests/fakes/generated_clusters.ts";

const risksData =
  /--allow-data-loss|leave --force|give up (what|their|its)|rebuildme[^"\n]* --discard-old/;

const malformed = [
  /\b(null|undefined|NaN|Infinity)\b|\[object /,
  // What an empty list or name leaves behind.
  /\w [,;.](\s|$)|\(\)|\b(on|of|from|and|evicts|needs|without|Check) ?[,;.](\s|$)/,
  /\bIt \(|--(to|from)[ =](-|$)/m,
];

const cases = fc.record({ state: clusterStates, local: fc.nat(), target: fc.nat() });

Deno.test("no advice risks data while a primary is writable, and no message has a gap", async () => {
  const property = fc.asyncProperty(cases, async ({ state, local, target }) => {
    const ids = memberIds(state);
    const to = ids[target % ids.length];
    const lines = [
      "status",
      "cluster status",
      "why",
      `why ${to}`,
      `cluster failover --to ${to} --dry-run`,
      `cluster failover --to ${to} --allow-data-loss --dry-run`,
    ];
    for (const line of lines) {
      const output = await outputOf(line, state, ids[local % ids.length]!);
      const context = `xenon ${line}\n${output}`;
      for (const pattern of malformed) assert.doesNotMatch(output, pattern, context);
      if (isWritable(state) && showsPrimary(state)) assert.doesNotMatch(output, risksData, context);
    }
  });
  await fc.assert(property, { numRuns: 200 });
});

Deno.test("replicas that only the command cannot reach are no reason for a forced failover", async () => {
  const hidden = { condition: "healthy", access: "hanging" } as const;
  const primary = { condition: "healthy", access: "answered" } as const;
  const state = { primary, replicas: [hidden, hidden], paused: false };
  const [id = ""] = memberIds(state);
  const status = await outputOf("status", state, id);
  assert.match(status, /primary and writable[^]*check the network/);
  assert.doesNotMatch(status, risksData);
  assert.doesNotMatch(await outputOf("why", state, id), /election needs|writes are down/);
  const dryRun = await outputOf(
    `cluster failover --to ${id} --allow-data-loss --dry-run`,
    state,
    id,
  );
  assert.match(dryRun, /Nothing was changed: \S+ is the primary/);
});

/** Otherwise the state cannot be told from the loss of the other hosts, which needs a forced failover. */
function showsPrimary(state: ClusterState): boolean {
  return Object.values(agentsOf(state)).some((agent) =>
    agent.kind === "up" && (agent.status.leader !== "" || agent.status.mysql.receiverRunning)
  );
}

async function outputOf(line: string, state: ClusterState, local: string): Promise<string> {
  const fake = createFakeCluster(agentsOf(state));
  const known = { members: memberIds(state), voters: memberIds(state) };
  const context = contextOf({ ...fake, local, members: () => Promise.resolve(known) });
  const { result } = await fake.finish(runLine(line, context));
  return result.stdout + result.stderr;
}
