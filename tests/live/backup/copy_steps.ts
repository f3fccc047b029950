/** Helpers for the tests of what rebuilds, backups and restores do to unusual data and directory layouts. */
import assert from "node:assert/strict";
import { createServer, type Server } from "node:net";
import { program } from "../../lab/checkout.ts";
import type { Cluster } from "../../../sandbox/cluster.ts";
import { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { type ProcessResult, succeeded } from "../../../lib/process.ts";
import { findFreePorts } from "../../../sandbox/sandbox.ts";

/** The error of a command that must fail, on one line. */
export function refusal(result: ProcessResult): string {
  assert.ok(!succeeded(result), result.stdoutTail);
  return result.stderrTail.replaceAll(/\s+/g, " ");
}

/** A hook for `NodeOptions.edit` that changes a server's directory and option file before its first start. */
export function beforeFirstStart(prepare: (directory: string) => readonly string[]) {
  return (config: string, { sandbox: { directory } }: ClusterNode): string => {
    const lines = prepare(directory).map((line) => `${line}\n`).join("");
    Deno.writeTextFileSync(`${directory}/my.cnf`, lines, { append: true });
    return withoutSsh(config);
  };
}

/**
 * A port that closes every connection, as `[backup] ssh-port`. If clone is refused, `--method=auto` tries an ssh
 * login, which must not go to the sshd of this machine.
 */
export function withoutSsh(config: string): string {
  closing ??= createServer((socket) => socket.destroy()).listen(sshPort, "127.0.0.1").unref();
  return `${config}[backup]\nssh-port = ${sshPort}\n`;
}

const [sshPort = 0] = findFreePorts(1);
let closing: Server | undefined;

/** A host outside the cluster with a running agent and an empty data directory. */
export async function emptyHost(
  cluster: Cluster,
  { prepare = () => [], wrapper = [] }: {
    readonly prepare?: (directory: string) => readonly string[];
    /** A command that runs the agent. */
    readonly wrapper?: readonly string[];
  } = {},
): Promise<AsyncDisposable & { readonly node: ClusterNode }> {
  const node = await cluster.addNode({
    program: [...wrapper, ...program],
    edit: beforeFirstStart((directory) => {
      Deno.removeSync(`${directory}/data`, { recursive: true });
      Deno.mkdirSync(`${directory}/data`);
      return prepare(directory);
    }),
  });

  await node.startAgent();
  await node.waitForAgent();
  return { node, [Symbol.asyncDispose]: () => node.kill() };
}

/** Sorted names in a directory. */
export function namesIn(directory: string): readonly string[] {
  return [...Deno.readDirSync(directory)].map(({ name }) => name).sort();
}
