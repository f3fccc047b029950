import assert from "node:assert/strict";
import {
  createFakeCluster,
  type FakeNode,
  guideNodes,
  statusOf,
} from "../../tests/fakes/cluster.ts";
import { exitCodes } from "../exit.ts";
import { changeMembers, type ChangeVerb } from "../../procedures/change_members.ts";
import { printReport } from "../calls/request.ts";
import { createFakeEnvironment } from "../../tests/fakes/environment.ts";
import { contextOf, runLine } from "../../tests/fakes/commands.ts";
import type { Cluster, Setup } from "../ports.ts";

const [first = "", second = "", leader = ""] = guideNodes;
const deadlineMs = 1500;

async function changeCluster(
  cluster: Cluster,
  verb: ChangeVerb,
  request: { readonly nodes: readonly string[]; readonly deadlineMs: number },
) {
  const env = createFakeEnvironment();
  return printReport(await changeMembers(cluster, verb, { ...request, limitMs: 60_000 }, env));
}

function healthy(): Record<string, FakeNode> {
  return Object.fromEntries(guideNodes.map((id) => [id, { kind: "up", status: statusOf(id) }]));
}

Deno.test("cluster add sends the nodes to the local agent with the given timeout", async () => {
  const cluster = createFakeCluster(healthy());
  const nodes = [second, leader];
  const { result } = await cluster.finish(
    changeCluster(cluster, "add", { nodes, deadlineMs: 9000 }),
  );
  assert.equal(result.code, exitCodes.ok);
  assert.equal(result.stdout, `${first} did cluster.add\n`);
  assert.deepEqual(cluster.calls, [
    { endpoint: first, method: "cluster.add", params: { nodes }, deadlineMs: 9000 },
  ]);
});

Deno.test("cluster add prints each of the agent's messages on its own line", async () => {
  const messages = ["Created cluster 7", "a:1 is the primary,\nbecause it is the most advanced"];
  const cluster = createFakeCluster({
    [first]: { kind: "garbled", result: { sentences: messages } },
  });
  const { stdout } = await changeCluster(cluster, "add", { nodes: [second], deadlineMs });
  assert.equal(stdout, "Created cluster 7\na:1 is the primary, because it is the most advanced\n");
});

Deno.test("cluster add fails if the agent's response is malformed", async () => {
  for (const result of [null, {}, { sentences: "done" }, { sentences: [1] }]) {
    const cluster = createFakeCluster({ [first]: { kind: "garbled", result } });
    await assert.rejects(
      changeCluster(cluster, "add", { nodes: [second], deadlineMs }),
      /Cannot read the result of cluster\.add/,
      JSON.stringify(result),
    );
  }
});

Deno.test("cluster remove calls the local agent and shows its rejection", async () => {
  const nodes = [second];
  const cluster = createFakeCluster(healthy());
  const { result } = await cluster.finish(
    changeCluster(cluster, "remove", { nodes, deadlineMs: 9000 }),
  );
  assert.equal(result.stdout, `${first} did cluster.remove\n`);
  assert.deepEqual(cluster.calls, [
    { endpoint: first, method: "cluster.remove", params: { nodes }, deadlineMs: 9000 },
  ]);
  const reason = `${second}: it is no member`;
  const refusing = createFakeCluster({ [first]: { kind: "refusing", reason } });
  await assert.rejects(
    changeCluster(refusing, "remove", { nodes, deadlineMs }),
    /Cannot remove "192\.168\.0\.154:8801" from the cluster: 192\.168\.0\.154:8801: it is no/,
  );
  const hanging = createFakeCluster({ [first]: { kind: "hanging" } });
  await assert.rejects(
    hanging.finish(changeCluster(hanging, "remove", { nodes, deadlineMs })),
    /Cannot reach the agent/,
  );
});

Deno.test("cluster add shows the agent's own reason", async () => {
  const reason = "3 transactions exist only on 192.168.0.154:8801";
  const cluster = createFakeCluster({ [first]: { kind: "refusing", reason } });
  await assert.rejects(
    changeCluster(cluster, "add", { nodes: [second], deadlineMs }),
    /Cannot add "192\.168\.0\.154:8801" to the cluster: 3 transactions exist only on/,
  );
});

Deno.test("cluster add shows each of several reasons on a line of its own", async () => {
  const reasons = ["a:1 cannot log in at b:1; open it", "b:1 has server_id 0"];
  const reason = `Nothing was changed: ${reasons.join("; ")}`;
  const cluster = createFakeCluster({ [first]: { kind: "refusing", reason, reasons } });
  const change = changeCluster(cluster, "add", { nodes: [second], deadlineMs });
  const error = await change.then(() => assert.fail("it was refused"), (thrown) => thrown);
  assert.deepEqual(error.details, [
    "- a:1 cannot log in at b:1; open it",
    "- b:1 has server_id 0",
  ]);
  assert.match(error.message, /to the cluster: Nothing was changed: see the 2 reasons above$/);
});

Deno.test("each membership command has its own RPC method and error text", async () => {
  const methods = { addidle: "cluster.addIdle", removeidle: "cluster.removeIdle" } as const;
  for (const [word, method] of Object.entries(methods)) {
    const cluster = createFakeCluster(healthy());
    const request = { nodes: [second], deadlineMs };
    const { result } = await cluster.finish(
      changeCluster(cluster, word as keyof typeof methods, request),
    );
    assert.equal(result.stdout, `${first} did ${method}\n`);
    const reason = "it is idle already";
    const refusing = createFakeCluster({ [first]: { kind: "refusing", reason } });
    await assert.rejects(
      changeCluster(refusing, word as keyof typeof methods, request),
      /Cannot (add|remove) .*idle.*: it is idle already/,
    );
  }
});

Deno.test("on a terminal, cluster remove asks before commits become asynchronous", async () => {
  const cases = [[second, "no", false], [second, "yes", true], [`${second} --yes`, "no", true], [
    "idle:1",
    "no",
    true,
  ]] as const;
  for (const [words, answer, removes] of cases) {
    const cluster = createFakeCluster(healthy());
    const context = contextOf(cluster);
    const setup: Partial<Setup> = { interactive: true, ask: () => Promise.resolve(answer) };
    context.services.openSetup = () => Promise.resolve(setup as Setup);
    await runLine(`cluster remove ${words}`, context);
    assert.equal(cluster.calls.some(({ method }) => method === "cluster.remove"), removes, words);
  }
});

Deno.test("cluster add names the hosts on which xenon join must be repeated", async () => {
  const cases = [[[], undefined, []], [[second, leader], undefined, [second]], [[], "{}", [
    first,
  ]]] as const;
  for (const [invited, progress, hosts] of cases) {
    const result = { sentences: [], invited, hasCaKey: true };
    const lines: string[] = [];
    const context = contextOf(createFakeCluster({ [first]: { kind: "garbled", result } }), {
      readText: (path) => Promise.resolve(path === "/etc/xenon/join.json" ? progress : "[server]"),
      report: (line) => void lines.push(line),
    });
    assert.equal((await runLine(`cluster add ${second}`, context)).code, exitCodes.ok);
    assert.deepEqual(lines, hosts.map((id) => `To finish the setup, repeat xenon join on ${id}`));
  }
});
