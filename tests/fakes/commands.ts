/** Runs command lines against fake agents. */
import assert from "node:assert/strict";
import type { MethodName } from "../../agent/schemas/methods.ts";
import type { Cluster } from "../../agent/transport/rpc/agents.ts";
import { exitCodes, type Outcome } from "../../cmd/exit.ts";
import type { CommandContext, Environment, Services, Setup } from "../../cmd/ports.ts";
import { run } from "../../cmd/program.ts";
import { createFakeCluster, guideNodes, statusOf } from "./cluster.ts";
import { createFakeEnvironment } from "./environment.ts";
import { createFakeScreen } from "./screen.ts";

/** A host with a config, whose commands reach this cluster. */
export function contextOf(cluster: Cluster, changes: Partial<Environment> = {}): CommandContext {
  const services: Partial<Services> = {
    openCluster: () => Promise.resolve(cluster),
    openSetup: () => Promise.resolve({ interactive: false } as Setup),
    openScreen: () => Promise.resolve(createFakeScreen(0)),
  };
  const env = createFakeEnvironment({ readText: () => Promise.resolve("[server]"), ...changes });
  return { env, services: services as Services };
}

export function runLine(line: string, context: CommandContext): Promise<Outcome> {
  return run(line.split(" "), context);
}

/** Checks the parameters that each command line sends to a method. */
export async function expectCalls(
  method: MethodName,
  expected: Readonly<Record<string, unknown>>,
): Promise<void> {
  const [id = ""] = guideNodes;
  for (const [line, params] of Object.entries(expected)) {
    const cluster = createFakeCluster({ [id]: { kind: "up", status: statusOf(id) } });
    await runLine(line, contextOf(cluster));
    assert.deepEqual(cluster.calls.find((call) => call.method === method)?.params, params, line);
  }
}

/** Checks that each command line is a usage error, with one line that matches, and calls no agent. */
export async function expectRefusals(expected: Readonly<Record<string, RegExp>>): Promise<void> {
  for (const [line, pattern] of Object.entries(expected)) {
    const cluster = createFakeCluster({});
    const { code, stderr } = await runLine(line, contextOf(cluster));
    assert.deepEqual([code, cluster.calls], [exitCodes.usage, []], line);
    assert.match(/^xenon: (.*)\n$/.exec(stderr)?.[1] ?? stderr, pattern, line);
    assert.doesNotMatch(stderr, /\n./, line);
  }
}
