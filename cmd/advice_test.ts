/** Properties of what the commands print, in generated cluster states of which they may see only a part. */
import assert from "node:assert/strict";
import fc from "fast-check";
import { clusterDocument } from "../agent/features/web/api/document.ts";
import { gatherAnywhere } from "../procedures/gather.ts";
import { checkCluster } from "./doctor/cluster.ts";
import type { Advice } from "../agent/diagnosis/cluster/advice.ts";
import { isInVerdict } from "../agent/diagnosis/cluster/ranking.ts";
import { memberNamesOf } from "../agent/diagnosis/cluster/names.ts";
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

Deno.test("status, why, doctor and the dashboard give the same causes", async () => {
  const property = fc.asyncProperty(cases, async ({ state, local }) => {
    const ids = memberIds(state);
    const id = ids[local % ids.length]!;
    const { fake, cluster, context } = hostOf(state, id);
    const { result: gathered } = await fake.finish(
      gatherAnywhere(cluster, 1_000).catch(() => null),
    );
    if (!gathered?.view) return;
    const why = JSON.parse((await fake.finish(runLine("why -o json", context))).result.stdout);
    const advice: readonly Advice[] = why.advice;
    const causes = advice.filter(({ name }) => name !== "host_replacement");
    const keyOf = ({ node, name }: Pick<Advice, "node" | "name">) => `${node} ${name}`;

    const dashboard = clusterDocument(gathered, {
      at: "",
      node: id,
      tls: false,
      vip: null,
      jobs: [],
    });
    assert.equal(dashboard.verdict.name, why.verdict.name);
    assert.deepEqual(dashboard.warnings.map(keyOf), advice.map(keyOf));

    const status = (await outputOf("status", state, id)).replace(/\s+/g, " ");
    const steps = (dashboard.problems ?? []).flatMap(({ steps }) => steps);
    const names = memberNamesOf(gathered);
    for (const { message } of steps) {
      assert.ok(status.includes(names.inText(message)), `status lacks "${message}": ${status}`);
    }
    for (const { node, name, fix } of causes.filter((one) => !isInVerdict(one))) {
      const isListed = steps.some((step) =>
        step.nodes.includes(node) && (!fix || step.fix === fix)
      );
      assert.ok(isListed || name === "voters_few", `status lacks ${name} of ${node}: ${status}`);
    }

    const { result } = await fake.finish(
      checkCluster(cluster, { ...context, diagnostics: Promise.resolve(null) }),
    );
    const found = [...result.findings, ...result.unreachable].map(keyOf);
    for (const cause of causes) {
      assert.ok(found.includes(keyOf(cause)), `doctor lacks ${keyOf(cause)}: ${found}`);
    }
  });
  await fc.assert(property, { numRuns: 120 });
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

function hostOf(state: ClusterState, local: string) {
  const fake = createFakeCluster(agentsOf(state));
  const known = { members: memberIds(state), voters: memberIds(state) };
  const cluster = { ...fake, local, members: () => Promise.resolve(known) };
  return { fake, cluster, context: contextOf(cluster) };
}

async function outputOf(line: string, state: ClusterState, local: string): Promise<string> {
  const { fake, context } = hostOf(state, local);
  const { result } = await fake.finish(runLine(line, context));
  return result.stdout + result.stderr;
}
