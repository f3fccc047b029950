/** Three fake agents with fixed responses on real sockets, for tests of commands. */
import { type Listener, serveHttp } from "../../agent/transport/http/server.ts";
import { Secret } from "../../agent/config/secret.ts";
import { stateFileOf } from "./state_file.ts";
import { createHandler } from "../../agent/transport/rpc/handler.ts";
import { RpcError } from "../../agent/schemas/rpc.ts";
import type { NodeStatus } from "../../agent/schemas/status.ts";
import { statusOf } from "./cluster.ts";
import { encodeKeys } from "../../agent/schemas/released_keys.ts";

/** The file that starts the program. */
export const main = new URL("../../main.ts", import.meta.url).pathname;
export const secretText = "one secret for all three nodes";

export interface Agents {
  readonly members: readonly string[];
  readonly directory: string;
  /** Path of the first agent's config. */
  readonly config: string;
  /** Stops an agent. Its port then accepts connections and never responds. */
  freeze(member: string): Promise<void>;
}

/** Three agents with fixed responses. */
export async function withAgents(
  test: (agents: Agents) => Promise<void>,
  { secrets = [secretText, secretText, secretText] }: { readonly secrets?: readonly string[] } = {},
): Promise<void> {
  const directory = await Deno.makeTempDir({ prefix: "xenon-cli-" });
  const members: string[] = [];
  const servers: Listener[] = [];
  const frozen: Deno.Listener[] = [];
  try {
    for (const secret of secrets) servers.push(await serveAgent(members, secret));
    const config = `${directory}/xenon.toml`;
    await writeSecret(`${directory}/secret`, secretText);
    const text =
      `[server]\nendpoint = "${members[0]}"\n\n[rpc]\nsecret-file = "${directory}/secret"\n` +
      `\n[raft]\nmeta-datadir = "${directory}"\n`;
    await Deno.writeTextFile(config, text);
    await Deno.writeTextFile(`${directory}/state.json`, stateOf(members));
    await test({
      members,
      directory,
      config,
      async freeze(member) {
        const { port } = new URL(`http://${member}`);
        await servers[members.indexOf(member)]?.close(0);
        frozen.push(Deno.listen({ hostname: "127.0.0.1", port: Number(port) }));
      },
    });
  } finally {
    for (const listener of frozen) listener.close();
    for (const server of servers) await server.close(0);
    await Deno.remove(directory, { recursive: true });
  }
}

/** Starts one agent and adds its endpoint to the members. */
async function serveAgent(members: string[], secret: string): Promise<Listener> {
  function onFault(error: unknown): never {
    throw error;
  }
  let self = "127.0.0.1:1";
  const handler = createHandler({
    version: "0.10.0",
    get self() {
      return self;
    },
    bootId: crypto.randomUUID(),
    secret: new Secret(secret),
    nowMs: () => performance.now(),
    after(afterMs, then) {
      const timer = setTimeout(then, afterMs);
      return () => clearTimeout(timer);
    },
    clusterId: () => null,
    methods: {
      "node.status": () => Promise.resolve(encodeKeys(factsOf(self, members))),
      "raft.tryToLeader": () => Promise.reject(new RpcError("refused", "not today")),
    },
    onFault,
    pages: new Map(),
  });
  const server = await serveHttp({ host: "127.0.0.1", port: 0, handler, onFault });
  self = `127.0.0.1:${server.endpoint.port}`;
  members.push(self);
  return server;
}

function factsOf(id: string, members: readonly string[]): NodeStatus {
  const leads = id === members.at(-1);
  const role = leads ? "LEADER" : "FOLLOWER";
  return statusOf(id, { role, members, voters: members, leader: members.at(-1) ?? "" });
}

function stateOf(ids: readonly string[]): string {
  return stateFileOf(ids.map((id) => ({ id, member: id, kind: "voter" })));
}

/** Writes a secret file that an agent accepts. */
export async function writeSecret(path: string, text: string): Promise<void> {
  await Deno.writeTextFile(path, `${text}\n`);
  await Deno.chmod(path, 0o600);
}
