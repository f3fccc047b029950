/**
 * Throwaway MySQL servers for the demo and the tests.
 *
 * A data directory is initialized once per MySQL version and kept as a template, which new servers
 * copy. All files of a server are in one directory.
 */

import { keepLogs } from "./kept_logs.ts";
import { defaultDeadlineMs } from "./wait.ts";
import { Connection, type Row } from "../mysql/client/client.ts";
import { DatabaseError } from "../mysql/client/client_error.ts";
import { describeResult, run, succeeded } from "../lib/process.ts";
import { redoLogLine, sandboxOptionFile } from "./sandbox_options.ts";
import { checkProcess, MysqlServer, versionOf } from "../mysql/server/server.ts";
import type { ServerProcess } from "../mysql/server/server_process.ts";
import type { Version } from "../mysql/version.ts";
import { pause } from "../lib/real_clock.ts";

export interface CreateSandbox {
  /** Path of mysqld, version 5.7 or later. */
  readonly mysqld: string;
  /** The server's directory, which must not exist yet. */
  readonly directory: string;
  /** Cache of initialized templates. */
  readonly cacheDirectory: string;
  /** A data directory to copy; see tests/lab/profile/data_sets.ts. Default: an empty one. */
  readonly template?: string | undefined;
  /** Options that the empty data directory must be initialized with. */
  readonly initialOptions?: readonly string[];
  readonly serverId: number;
  readonly port: number;
  /** Default: 127.0.0.1. */
  readonly bindAddress?: string;
  /** Password of root@localhost, the only root account. Default: empty. */
  readonly rootPassword?: string;
  /** Extra [mysqld] lines. */
  readonly extraLines?: readonly string[];
}

/** A created server, running or not. */
export interface Sandbox {
  readonly mysqld: string;
  readonly directory: string;
  readonly myCnfPath: string;
  readonly dataDirectory: string;
  readonly socket: string;
  /** The socket's directory. Outside `directory` if that path is too long for a socket. */
  readonly socketDirectory: string;
  readonly pidFile: string;
  readonly errorLog: string;
  readonly bindAddress: string;
  readonly port: number;
  readonly serverId: number;
  readonly rootPassword: string;
  readonly version: Version;
  readonly server: MysqlServer;
  /** `connectAsRoot` uses xenon's session settings instead of the server's defaults. */
  readonly plainSessions?: boolean;
}

/** A socket's path has at most 107 bytes on Linux. */
const socketPathMax = 100;
const initialiseMs = 120_000;
const copyMs = 600_000;
const goneMs = 5_000;
const answerMs = 1_000;
const answerEveryMs = 50;

/** Creates a server's files without starting it; see `startSandbox`. */
export async function createSandbox(options: CreateSandbox): Promise<Sandbox> {
  const version = await versionOf(options.mysqld);
  const rootPassword = options.rootPassword ?? "";
  const template = options.template ?? await initialise({ ...options, version, rootPassword });
  Deno.mkdirSync(options.directory, { recursive: true, mode: 0o700 });
  const directory = Deno.realPathSync(options.directory);
  const socketDirectory = chooseSocketDirectory(directory);
  const sandbox: Sandbox = {
    mysqld: options.mysqld,
    directory,
    myCnfPath: `${directory}/my.cnf`,
    dataDirectory: `${directory}/data`,
    socket: `${socketDirectory}/mysql.sock`,
    socketDirectory,
    pidFile: `${directory}/mysqld.pid`,
    errorLog: `${directory}/error.log`,
    bindAddress: options.bindAddress ?? "127.0.0.1",
    port: options.port,
    serverId: options.serverId,
    rootPassword,
    version,
    server: new MysqlServer({
      kind: "direct",
      mysqld: options.mysqld,
      defaultsFile: `${directory}/my.cnf`,
      pidFile: `${directory}/mysqld.pid`,
      errorLog: `${directory}/error.log`,
    }),
  };
  await copyTemplate(template, sandbox.dataDirectory);
  Deno.writeTextFileSync(sandbox.myCnfPath, optionFileOf(sandbox, options.extraLines ?? []));
  return sandbox;
}

/**
 * Starts a server and waits until it accepts connections. It has super_read_only set and no
 * replication source. If it dies, the error includes the end of its error log.
 */
export async function startSandbox(
  sandbox: Sandbox,
  limits: { readonly deadlineMs: number },
): Promise<ServerProcess> {
  const endsAt = performance.now() + limits.deadlineMs;
  const process = await sandbox.server.start();
  while (!await answers(sandbox)) {
    const dead = checkProcess(process) === "dead";
    if (dead || performance.now() >= endsAt) {
      if (dead) await sandbox.server.waitGone(process, goneMs);
      const why = dead ? "it exited" : `it did not respond within ${limits.deadlineMs} ms`;
      throw new (dead ? Error : Deno.errors.TimedOut)(
        `Cannot start the server in "${sandbox.directory}": ${why}; ${sandbox.server.whyItDied()}`,
      );
    }
    await pause(answerEveryMs);
  }
  return process;
}

/** Crashes a server, and waits until it has exited. */
export async function killSandbox({ server }: Sandbox): Promise<void> {
  const process = await server.identify();
  if (process !== null) {
    // The SIGTERM of shutdown() could confirm the commits that wait for a replica.
    server.kill(process);
    await server.waitGone(process, defaultDeadlineMs);
  }
  // This waits for a server that was killed earlier, and throws if one does not exit.
  await server.shutdown({ termMs: 0 });
}

/** Kills a server and removes its files. */
export async function removeSandbox(sandbox: Sandbox): Promise<void> {
  await killSandbox(sandbox);
  keepLogs(sandbox.directory, [sandbox.errorLog], `${sandbox.port}-`);
  Deno.removeSync(sandbox.directory, { recursive: true });
  if (sandbox.socketDirectory !== sandbox.directory) {
    Deno.removeSync(sandbox.socketDirectory, { recursive: true });
  }
}

/** Connects to a server as root through its socket. */
export function connectAsRoot(
  sandbox: Sandbox,
  connectMs = defaultDeadlineMs,
): Promise<Connection> {
  const { socket, rootPassword } = sandbox;
  return Connection.connect({
    user: "root",
    password: rootPassword,
    socketPath: socket,
    // An agent that takes over a server kills root sessions with the program name "xenon".
    programName: "xenon-sandbox",
    asApplication: sandbox.plainSessions !== true,
    connectMs,
  });
}

/** Runs statements on a new connection, closes it, and returns the rows of the last one. */
export async function runStatements(
  connecting: Promise<Connection>,
  ...statements: readonly string[]
): Promise<readonly Row[]> {
  await using connection = await connecting;
  let rows: readonly Row[] = [];
  for (const sql of statements) {
    rows = await connection.query(sql, { deadlineMs: defaultDeadlineMs });
  }
  return rows;
}

/** Makes a server writable, for tests that need a replication source without a cluster. */
export async function openForWrites(sandbox: Sandbox): Promise<void> {
  const deadlineMs = 30_000;
  await using connection = await connectAsRoot(sandbox, deadlineMs);
  await connection.query("SET GLOBAL super_read_only=OFF", { deadlineMs });
  await connection.query("SET GLOBAL read_only=OFF", { deadlineMs });
}

/** Below the kernel's ephemeral range, so that no outgoing connection takes the port. */
export const allPorts = { first: 20_000, count: 12_000 } as const;
/** "FIRST+COUNT". A free port stays unbound for a while, so concurrent tests need separate ranges. */
export const portsVariable = "XENON_TEST_PORTS";
/** Counts up, so that a process gets a port again only after all the others. */
let portsTried = Math.floor(Math.random() * allPorts.count);

/** Finds distinct free ports on this machine. */
export function findFreePorts(count: number, address = "127.0.0.1"): readonly number[] {
  const [first = allPorts.first, size = allPorts.count] =
    Deno.env.get(portsVariable)?.split("+").map(Number) ?? [];
  const listeners: Deno.Listener[] = [];
  try {
    for (let tries = 0; listeners.length < count; tries++) {
      if (tries >= size) throw new Error(`Cannot find ${count} free ports on ${address}`);
      const port = first + portsTried++ % size;
      try {
        listeners.push(Deno.listen({ hostname: address, port }));
      } catch (error) {
        if (!(error instanceof Deno.errors.AddrInUse)) throw error;
      }
    }
    return listeners.map((listener) => (listener.addr as Deno.NetAddr).port);
  } finally {
    for (const listener of listeners) listener.close();
  }
}

interface InitialiseOptions extends CreateSandbox {
  readonly version: Version;
  readonly rootPassword: string;
}

/** Returns the template for this version and password, creating it under a lock if needed. */
async function initialise(options: InitialiseOptions): Promise<string> {
  Deno.mkdirSync(options.cacheDirectory, { recursive: true });
  const cache = Deno.realPathSync(options.cacheDirectory);
  const template = `${cache}/${await templateName(options)}`;
  using lock = Deno.openSync(`${cache}/template.lock`, { write: true, create: true });
  // The kernel releases the lock when its holder dies, so a killed run cannot block others.
  await lock.lock(true);
  if (!exists(template)) await makeTemplate(template, options);
  return template;
}

async function templateName(options: InitialiseOptions): Promise<string> {
  const accounts = accountStatements(options.rootPassword);
  const initial = options.initialOptions?.join() ?? "";
  const text = `${options.mysqld}\n${options.version.text}\n${accounts}\n${Deno.uid()}${initial}`;
  const digest = await crypto.subtle.digest("SHA-256", new TextEncoder().encode(text));
  const { major, minor, patch } = options.version;
  return `template-${major}.${minor}.${patch}-${new Uint8Array(digest).toHex().slice(0, 12)}`;
}

async function makeTemplate(template: string, options: InitialiseOptions): Promise<void> {
  const unfinished = `${template}.new`;
  if (exists(unfinished)) Deno.removeSync(unfinished, { recursive: true });
  Deno.mkdirSync(unfinished, { mode: 0o700 });
  const accounts = `${unfinished}/accounts.sql`;
  Deno.writeTextFileSync(accounts, accountStatements(options.rootPassword), { mode: 0o600 });
  const asRoot = Deno.uid() === 0 ? ["--user=root"] : [];
  const result = await run([
    options.mysqld,
    "--no-defaults",
    ...asRoot,
    "--initialize-insecure",
    `--datadir=${unfinished}/data`,
    `--init-file=${accounts}`,
    `--${redoLogLine(options.version)}`,
    ...options.initialOptions ?? [],
  ], { deadlineMs: initialiseMs });
  Deno.removeSync(accounts);
  if (!succeeded(result)) {
    const failure = describeResult(result);
    throw new Error(
      `Cannot initialize a data directory: ${failure}\n${result.stderrTail.trimEnd()}`,
    );
  }
  if (!exists(`${unfinished}/data/server-key.pem`)) await addCertificate(`${unfinished}/data`);
  // Each server then generates its own server_uuid at first start.
  Deno.removeSync(`${unfinished}/data/auto.cnf`);
  Deno.renameSync(unfinished, template);
}

/** Builds of 5.7 with yaSSL generate none, and read only keys in the format of PKCS #1. */
export async function addCertificate(directory: string): Promise<void> {
  const script = `set -e
openssl req -x509 -newkey rsa:2048 -nodes -days 3650 -subj /CN=CA -keyout ca-key.pem -out ca.pem
openssl genrsa -traditional -out server-key.pem 2048
openssl req -new -key server-key.pem -subj /CN=server |
  openssl x509 -req -days 3650 -CA ca.pem -CAkey ca-key.pem -out server-cert.pem`;
  const result = await run(["sh", "-c", script], { directory, deadlineMs: initialiseMs });
  if (!succeeded(result)) throw new Error(`Cannot create a certificate: ${describeResult(result)}`);
}

/** Runs before the binary log exists, so it gets no GTID. */
export function accountStatements(rootPassword: string): string {
  const quoted = `'${rootPassword.replaceAll("\\", "\\\\").replaceAll("'", "''")}'`;
  return `ALTER USER root@localhost IDENTIFIED BY ${quoted};\n`;
}

async function copyTemplate(template: string, dataDirectory: string): Promise<void> {
  const result = await run(
    ["cp", "-a", "--reflink=auto", "--", `${template}/data`, dataDirectory],
    { deadlineMs: copyMs },
  );
  if (!succeeded(result)) {
    throw new Error(`Cannot copy a data directory: ${describeResult(result)}`);
  }
}

function optionFileOf(sandbox: Sandbox, extraLines: readonly string[]): string {
  return sandboxOptionFile({ ...sandbox, asRoot: Deno.uid() === 0, extraLines });
}

function chooseSocketDirectory(directory: string): string {
  const bytes = new TextEncoder().encode(`${directory}/mysql.sock`).length;
  return bytes <= socketPathMax ? directory : Deno.makeTempDirSync({ prefix: "xenon-" });
}

async function answers(sandbox: Sandbox): Promise<boolean> {
  try {
    await using connection = await connectAsRoot(sandbox, answerMs);
    await connection.query("SELECT 1", { deadlineMs: answerMs });
    return true;
  } catch (error) {
    // Retry while the server is starting, but not after a wrong password.
    if (error instanceof DatabaseError && error.kind !== "denied") return false;
    throw error;
  }
}

function exists(path: string): boolean {
  try {
    Deno.statSync(path);
    return true;
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return false;
    throw error;
  }
}
