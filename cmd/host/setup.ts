/** What `xenon init` needs from this host: prompts, IP addresses, MySQL probes and randomness. */
import { dirname } from "node:path";
import { describe } from "../../agent/diagnosis/registry/finding.ts";
import { loopbackOnly } from "../../agent/diagnosis/checks/remedies.ts";
import { connectAsAgent } from "../../agent/features/mysql/server/database.ts";
import { chooseRunning } from "../../agent/features/mysql/server/server.ts";
import { hostAddresses } from "../../agent/features/routing/vip/kernel_address.ts";
import { isWritable } from "../../agent/host/files.ts";
import { Connection, type Endpoint } from "../../mysql/client/client.ts";
import { readListenAddress } from "../../mysql/client/listen_address.ts";
import { messageOf } from "../../lib/text.ts";
import { rowsOf, text } from "../../mysql/sql/rows.ts";
import { findUnit } from "../../mysql/server/running_servers.ts";
import { readStartVariables } from "../../mysql/server/server_location.ts";
import { firstPoll } from "../../mysql/facts/read_facts.ts";
import { whyIneligible } from "../../mysql/eligibility.ts";
import { parseVersion, type VersionRead } from "../../mysql/version.ts";
import { probeLogin } from "../../mysql/client/login_probe.ts";
import { prepareStagingCopy } from "../../mysql/operations/staging_copy.ts";
import { CommandError } from "../exit.ts";
import { packagedConfig } from "../lookup.ts";
import type { FoundServer, LoginResult, MysqlLocation, MysqlLogin, Setup } from "../ports.ts";
import { escapeControls } from "../output/escape.ts";
import { decodeUserText } from "../../lib/text_file.ts";

const answerBytesMax = 1_024;
const secretBytes = 32;
const statementMs = 60_000;

export function openSetup(): Setup {
  return {
    interactive: Deno.stdin.isTerminal(),
    ask,
    addresses,
    newSecret: () => crypto.getRandomValues(new Uint8Array(secretBytes)).toHex(),
    async writeSystemFile(path, text) {
      await Deno.mkdir(dirname(path), { recursive: true });
      await Deno.writeTextFile(path, text);
    },
    async requireAccess(path) {
      if (path !== packagedConfig || Deno.uid() === 0 || await isWritable(dirname(path))) return;
      throw new CommandError(`Only root can write ${path} and set up MySQL`, {
        next: "repeat the command with sudo",
      });
    },
    findServer,
    configuredSocket,
    tryLogin,
    async prepareStaging(config, accounts) {
      await using connection = await connectAsAgent(config, {});
      const query = (sql: string) => connection.query(sql, { deadlineMs: statementMs });
      return await prepareStagingCopy(query, accounts);
    },
    removeFile: (path) => Deno.remove(path),
  };
}

/** The default socket paths of MySQL's distribution packages. */
const usualSockets = ["/run/mysqld/mysqld.sock", "/var/lib/mysql/mysql.sock", "/tmp/mysql.sock"];
const packagedProgram = "/usr/sbin/mysqld";
const loginProbeMs = 10_000;

async function findServer(location: MysqlLocation): Promise<FoundServer | null> {
  const running = chooseRunning(location);
  if (running === null) return null;
  const { pid, paths, defaultsFile, mysqld } = running;
  return {
    pid,
    socket: [paths.socket, ...usualSockets].find((path) => path !== null && isThere(path)) ?? null,
    service: await findUnit({ pid, dataDirectory: paths.dataDirectory }),
    defaultsFile,
    mysqld: mysqld === packagedProgram ? null : mysqld,
  };
}

/** Over TCP, MySQL rejects an account with auth_socket, such as Debian's root. */
async function configuredSocket(
  defaultsFile?: string,
  mysqld = packagedProgram,
): Promise<string | null> {
  const args = defaultsFile === undefined ? [] : [`--defaults-file=${defaultsFile}`];
  const variables = await readStartVariables({ mysqld, args }).catch(() => null);
  return variables?.get("socket") || null;
}

async function tryLogin({ socket, port }: MysqlLocation, login: MysqlLogin): Promise<LoginResult> {
  const location = socket === null ? { host: "localhost", port } : { socketPath: socket };
  const visited = await probeLogin({ ...login, ...location, deadlineMs: loginProbeMs });
  if (visited.kind === "in") return { kind: "in", lacks: await lacks({ ...login, ...location }) };
  const { because, errorNumber } = visited;
  if (errorNumber === unknownVariable) {
    const version = await versionAt({ ...login, ...location });
    if (!version.ok) return { kind: "unsupported", reason: version.reason };
  }
  return { kind: errorNumber > 0 ? "refused" : "unreachable", reason: because };
}

/** ER_UNKNOWN_SYSTEM_VARIABLE, which MariaDB returns for the query that identifies a server. */
const unknownVariable = 1193;

async function versionAt(endpoint: Endpoint): Promise<VersionRead> {
  await using connection = await Connection.connect({ ...endpoint, connectMs: loginProbeMs });
  const sql = "SELECT @@GLOBAL.version AS version";
  const [row = {}] = rowsOf(await connection.query(sql, { deadlineMs: loginProbeMs }));
  return parseVersion(text(row, "version"));
}

/** Returns nothing if the settings cannot be read. `cluster add` checks them again. */
async function lacks(endpoint: Endpoint): Promise<readonly string[]> {
  try {
    await using connection = await Connection.connect({ ...endpoint, connectMs: loginProbeMs });
    const ask = async (sql: string) =>
      rowsOf(await connection.query(sql, { deadlineMs: loginProbeMs }));
    const local = loopbackOnly(await readListenAddress(ask));
    const reasons = whyIneligible(await firstPoll(connection, loginProbeMs), "manage");
    return local === null ? reasons : [...reasons, describe(local)];
  } catch {
    return [];
  }
}

function isThere(path: string): boolean {
  try {
    return Deno.statSync(path).isSocket === true;
  } catch {
    return false;
  }
}

async function ask(question: string): Promise<string> {
  await Deno.stderr.write(new TextEncoder().encode(`${escapeControls(question)}: `));
  const buffer = new Uint8Array(answerBytesMax);
  const length = await Deno.stdin.read(buffer);
  if (length !== null) return decodeUserText(buffer.subarray(0, length), "/dev/stdin").trim();
  throw new CommandError("Nothing was written: the input ended before the answer", {
    next: "end every answer with Enter, an empty one too, or give --address, --vip and --repluser",
  });
}

async function addresses() {
  return await hostAddresses().catch((cause: unknown) => {
    throw new CommandError(messageOf(cause), { next: "install the package iproute2" });
  });
}
