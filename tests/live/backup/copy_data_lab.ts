/** Helpers for the tests of what rebuilds, backups and restores do to unusual data and directory layouts. */
import assert from "node:assert/strict";
import { createServer, type Server } from "node:net";
import { type Lab, poll } from "../../../lab/lab.ts";
import { LabNode } from "../../../lab/lab_node.ts";
import type { Connection } from "../../../mysql/client/client.ts";
import { describeResult, type ProcessResult, succeeded } from "../../../lib/process.ts";
import { findFreePorts } from "../../../lab/sandbox.ts";
import { cacheDirectory, program } from "../support/lab.ts";
import { patienceMs } from "../rebuild/rebuild_lab.ts";

/** For a command that follows a job. */
export const jobLimit = { deadlineMs: 300_000 } as const;
const statementMs = 60_000;

/** Runs statements as root, and returns the rows of the last one. */
export async function sql(
  node: { root(connectMs: number): Promise<Connection> },
  ...statements: readonly string[]
) {
  await using connection = await node.root(statementMs);
  let rows: Awaited<ReturnType<Connection["query"]>> = [];
  for (const one of statements) rows = await connection.query(one, { deadlineMs: statementMs });
  return rows;
}

/** The output of a command that must succeed. */
export function ok(result: ProcessResult): string {
  assert.ok(succeeded(result), `${describeResult(result)}\n${result.stdoutTail}`);
  return result.stdoutTail;
}

/** The error of a command that must fail, on one line. */
export function refusal(result: ProcessResult): string {
  assert.ok(!succeeded(result), result.stdoutTail);
  return result.stderrTail.replaceAll(/\s+/g, " ");
}

/** A hook for `LabOptions.edit` that changes a server's directory and option file before its first start. */
export function beforeFirstStart(prepare: (directory: string) => readonly string[]) {
  return (config: string): string => {
    const directory = /^defaults-file = "(.*)\/my\.cnf"$/m.exec(config)?.[1] ?? "";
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
let hosts = 3;

/** A host outside the cluster with a running agent and an empty data directory. */
export async function emptyHost(
  lab: Lab,
  { prepare = () => [], wrapper = [] }: {
    readonly prepare?: (directory: string) => readonly string[];
    /** A command that runs the agent. */
    readonly wrapper?: readonly string[];
  } = {},
): Promise<AsyncDisposable & { readonly node: LabNode }> {
  const [agentPort = 0, mysqlPort = 0] = findFreePorts(2);
  const node = new LabNode({
    number: ++hosts,
    directory: lab.directory,
    agentPort,
    mysqlPort,
    mysqld: lab.nodes[0]?.sandbox.mysqld ?? "",
    cacheDirectory,
    timing: "guide",
    rootPassword: "",
    program: [...wrapper, ...program],
    edit: beforeFirstStart((directory) => {
      Deno.removeSync(`${directory}/data`, { recursive: true });
      Deno.mkdirSync(`${directory}/data`);
      return prepare(directory);
    }),
  });
  await node.createServer();
  Object.assign(node.sandbox, {
    rootPassword: Deno.readTextFileSync(`${lab.directory}/root.password`).trim(),
  });
  await node.startAgent();
  assert.ok(await poll(patienceMs, async () => await node.healthy() || null), "the agent responds");
  return { node, [Symbol.asyncDispose]: () => node.end() };
}

/** Sorted names in a directory. */
export function namesIn(directory: string): readonly string[] {
  return [...Deno.readDirSync(directory)].map(({ name }) => name).sort();
}
