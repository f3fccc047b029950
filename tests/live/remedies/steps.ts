/** Runs steps that each cause a fault, and follow the advice that `xenon why` prints for it. */
import assert from "node:assert/strict";
import type { Advice } from "../../../agent/diagnosis/cluster/advice.ts";
import { assessWithAdvice } from "../../../agent/diagnosis/cluster/assessment.ts";
import { newestOf, type StatusResult } from "../../../agent/diagnosis/cluster/gather.ts";
import type { Cluster, Roles } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { assertSafe, assertSameData } from "../../../sandbox/safety.ts";
import { decodeKeys, fromReleased, type Released } from "../../../agent/schemas/released_keys.ts";

export const limit = { deadlineMs: 60_000 };

export interface Scene<Node extends ClusterNode = ClusterNode> extends Roles<Node> {
  readonly cluster: Cluster<Node>;
  /** Commits a row to shop.t, which must survive. */
  write(): Promise<void>;
  /** Waits until `xenon why` prints this advice. */
  advised(node: ClusterNode, name: string): Promise<Advice>;
  /** Runs the first command or statements that this advice offers. */
  follow(node: ClusterNode, name: string): Promise<Advice>;
}

export type Steps<Node extends ClusterNode = ClusterNode> = Readonly<
  Record<string, (scene: Scene<Node>) => Promise<unknown>>
>;

/** After each step, no advice may remain and the data must be equal. XENON_ONLY selects steps by a pattern. */
export async function runSteps<Node extends ClusterNode>(
  test: Deno.TestContext,
  cluster: Cluster<Node>,
  steps: Steps<Node>,
): Promise<void> {
  const sql = async (...statements: string[]) =>
    (await cluster.waitForPrimary()).sql(...statements);
  await sql("CREATE DATABASE shop", "CREATE TABLE shop.t (id SERIAL, n INT DEFAULT 0)");
  let rows = 0;
  const write = () => sql("INSERT shop.t () VALUES ()").then(() => void rows++);
  const settle = async () => {
    await cluster.stopWorkloads();
    await cluster.waitFor(
      async () => (await adviceOf(cluster)).length === 0,
      "advice remains",
      60_000,
    );
    await write();
    await assertSameData(cluster.nodes);
    assertSafe((await sql("SELECT id FROM shop.t")).length >= rows, "a write is lost");
  };
  await settle();
  for (const [name, step] of Object.entries(steps)) {
    if (!name.match(Deno.env.get("XENON_ONLY") ?? "")) continue;
    const passed = await test.step(name, async () => {
      await step({
        ...await cluster.roles(),
        cluster,
        write,
        advised: (node, name) => advised(cluster, node, name),
        follow: async (node, name) =>
          await run(cluster, await find(cluster, node, { name, runs: true })),
      });
      await settle();
    });
    if (!passed && (await adviceOf(cluster)).length > 0) return;
  }
}

/** Polling with the command itself would take most of a core. */
export async function adviceOf(cluster: Cluster): Promise<readonly Advice[]> {
  const nodes = await Promise.all(cluster.nodes.map(async (node): Promise<StatusResult> => {
    const { id } = node;
    const ok = await node.status();
    return ok
      ? { id, ok: decodeKeys(ok) }
      : { id, failed: { kind: node.agentAlive ? "timeout" : "refused", message: "" } };
  }));
  return assessWithAdvice({ nodes, view: newestOf(nodes) }).advice;
}

/** The JSON output of `xenon why`, whatever its exit code. */
export async function why(host: ClusterNode) {
  return JSON.parse((await host.xenon(["why", "-o", "json"])).stdoutTail);
}

export function advised(cluster: Cluster, node: ClusterNode, name: string): Promise<Advice> {
  return find(cluster, node, { name });
}

function find(
  cluster: Cluster,
  node: ClusterNode,
  { name, runs }: { readonly name: string; readonly runs?: true },
): Promise<Advice> {
  const matches = (advice: Advice) =>
    advice.node === node.id && advice.name === name && (!runs || Boolean(advice.fix ?? advice.sql));
  return cluster.waitFor(
    async () => {
      if (!(await adviceOf(cluster)).some(matches)) return null;
      const host = await cluster.primary() ?? node;
      const { advice } = await why(host);
      return fromReleased(advice as Released<Advice>[]).find(matches) ?? null;
    },
    `no advice ${name} for ${node.id}`,
    60_000,
  );
}

async function run(cluster: Cluster, advice: Advice): Promise<Advice> {
  const { node, on = node, fix, sql, message } = advice;
  const host = cluster.nodes.find(({ id }) => id === on);
  assert.ok(host && (fix || sql), `nothing to run: ${message}`);
  if (sql) await host.sql(...sql.split("; "));
  for (const command of fix?.split(" && ") ?? []) {
    await runCommand(host, command);
  }
  return advice;
}

/** With and without the unit. */
export const stopsAgent = /systemctl stop xenon|kill \$\(cat \S+\) && flock \S+ true/;

/** Runs a printed command. The lab has no systemd, and no terminal for a confirmation. */
export async function runCommand(host: ClusterNode, command = ""): Promise<string> {
  if (stopsAgent.test(command)) return await host.stopAgent("SIGTERM").then(() => "");
  if (/^systemctl start xenon$|^\(nohup .* agent --config /.test(command)) {
    await host.startAgent();
    return await host.waitUntilReady().then(() => "");
  }
  const words = command.split(" ").slice(1);
  if (words.includes("leave")) words.push("--yes");
  if (words.includes("--allow-data-loss")) {
    words.push("--cluster", `${(await host.status())?.cluster}`);
  }
  return await host.xenonOk(...words);
}

type Finding = Readonly<
  Record<"node" | "name" | "severity" | "about" | "sentence" | "fix", string>
>;

export async function doctor(host: ClusterNode, ...options: string[]): Promise<readonly Finding[]> {
  const { stdoutTail, stderrTail } = await host.xenon(["doctor", "-o", "tsv", ...options]);
  assert.ok(stdoutTail, stderrTail);
  return stdoutTail.split("\n").slice(1, -1).map((line) => {
    const [severity = "", node = "", name = "", about = "", message = "", fix = ""] = line.split(
      "\t",
    );
    return { severity, node, name, about, sentence: message, fix };
  });
}

/** Doctor must report these checks with a matching text, and none of them after `repair`. */
export async function repaired(
  host: ClusterNode,
  expected: Readonly<Record<string, RegExp>>,
  repair: (...matches: string[]) => unknown,
): Promise<void> {
  const search = async () => {
    const findings = await doctor(host);
    const matches = Object.entries(expected).map(([wanted, pattern]) =>
      findings.filter(({ name }) => name === wanted)
        .map(({ sentence, fix }) => pattern.exec(`${sentence}: ${fix}`)?.[0]).find(Boolean) ?? ""
    );
    return { matches, text: JSON.stringify({ matches, findings }) };
  };
  const before = await search();
  await repair(...before.matches);
  assert.ok(before.matches.every(Boolean), before.text);
  const after = await search();
  assert.ok(!after.matches.some(Boolean), after.text);
}

/** The agent is stopped meanwhile, because it would restore super_read_only. */
export async function writeOnReplica(node: ClusterNode, ...statements: string[]): Promise<void> {
  node.signalAgent("SIGSTOP");
  await node.sql("SET GLOBAL super_read_only = 0", ...statements, "SET GLOBAL super_read_only = 1")
    .finally(() => node.signalAgent("SIGCONT"));
}

/** Adds a line to a section and restarts the agent. The result undoes that. */
export function configure(node: ClusterNode, section: string, line: string) {
  const head = `[${section}]\n`;
  return reconfigure(
    node,
    (text) => (text.includes(head) ? text : text + head).replace(head, `$&${line}\n`),
  );
}

export async function reconfigure(node: ClusterNode, edit: (text: string) => string) {
  const undo = editConfig(node, edit);
  await restartAgent(node);
  return () => (undo(), restartAgent(node));
}

/** The result undoes the change. */
export function editConfig({ configPath }: ClusterNode, edit: (text: string) => string) {
  const before = Deno.readTextFileSync(configPath);
  Deno.writeTextFileSync(configPath, edit(before));
  return () => Deno.writeTextFileSync(configPath, before);
}

export async function restartAgent(node: ClusterNode, program = node.agentProgram): Promise<void> {
  await node.stopAgent("SIGTERM");
  await node.startAgent(program);
  await node.waitUntilReady();
}

/** Stops the replica's applier with error 1032. */
export async function breakApplier(replica: ClusterNode, primary: ClusterNode): Promise<void> {
  await writeOnReplica(replica, "SET sql_log_bin = 0", "DELETE FROM shop.t");
  await primary.sql("UPDATE shop.t SET n = n + 1");
  await replica.waitForStatus(({ mysql }) => !mysql.applierRunning);
}

export async function restartServer(
  node: ClusterNode,
  whileDown: () => unknown = () => {},
): Promise<void> {
  await node.xenonOk("mysql", "stop");
  await whileDown();
  await node.xenonOk("mysql", "start");
}
