/**
 * The copy method that uses MySQL's clone plugin (8.0.17 and later). It needs no ssh and no tools.
 *
 * Plain CLONE INSTANCE erases the recipient's data first; with DATA DIRECTORY it does not. A
 * temporary "scratch" server therefore receives the clone into a separate directory, and the real
 * server's data is not involved. A member that backs itself up tries `local_clone.ts` first.
 */
import { Connection } from "../../../mysql/client/client.ts";
import { loginMsMax } from "../../../mysql/client/slow_logins.ts";
import { DatabaseError, tlsFailed } from "../../../mysql/client/client_error.ts";
import { formatAddress, messageOf } from "../../../lib/text.ts";
import { listFileTables } from "../../../mysql/facts/engines.ts";
import { clonePrivileges, lockPrivileges } from "../../../mysql/accounts/clone_privileges.ts";
import { readVersion } from "../../../mysql/version.ts";
import { versionOf } from "../../../mysql/server/server.ts";
import { libraryProblem } from "../../../mysql/server/server_directories.ts";
import { CaFile, type SourceTransport } from "../../../mysql/replication/source_tls.ts";
import { type CloneOffer, packetProblems, versionProblem } from "./offer.ts";
import {
  type Copied,
  type CopyControl,
  type CopyDonor,
  type CopyMethod,
  type CopyRequest,
  DonorUnreachable,
  DonorUnsuitable,
} from "../copy_method.ts";
import { EarlyCopy, untilReady } from "../early_copy.ts";
import { isolateServer, type Isolation } from "../../temporary/isolation.ts";
import { cloneLocally, endLocalClone, type LocalServer } from "./local_clone.ts";
import { startScratchServer } from "./scratch_server.ts";
import { cloneOnce } from "./statement.ts";
import { stallTimer, waitUnless } from "../../../lib/clock.ts";
import { after, stopwatch } from "../../../lib/real_clock.ts";
import { killServerIn } from "../../temporary/server.ts";
import type { ServerVariables } from "../../../mysql/server/server_variables.ts";
import { connect, createServer, type Socket } from "node:net";
import { once } from "node:events";
import { quoteString } from "../../../mysql/sql/quote.ts";
import { secondsBehindMax } from "../donor.ts";

export interface CloneOptions {
  /** Path of this host's mysqld. */
  readonly mysqld: string;
  /** The agent's state directory, which caches the scratch server's template. */
  readonly ownDirectory: string;
  /** The donor account with `clonePrivileges`. Every node can derive its password. */
  readonly account: { readonly user: string; readonly password: string };
  /** The TLS settings for a donor. */
  readonly transport: (donor: CopyRequest["donor"]) => Promise<SourceTransport>;
  /** Asks the donor's agent to load the plugin and report its settings. */
  readonly offer: (donor: string, control: CopyControl) => Promise<CloneOffer>;
  /** Asks a member's agent to have the account created on the primary. */
  readonly admit: (member: string, missing: readonly string[]) => Promise<void>;
  /** The GTID set of a donor that may be a lagging replica. */
  readonly position?: (donor: string) => Promise<string>;
  /** Of the real server. */
  readonly variables: () => Promise<ServerVariables>;
  /** This member, if it can be the donor. */
  readonly local?: LocalServer;
  /** Adds the rows of tables outside InnoDB. Returns the new size; null if there are none. */
  readonly complete: (clone: UnfinishedClone, control: CopyControl) => Promise<number | null>;
}

export interface UnfinishedClone {
  readonly request: CopyRequest;
  readonly bytes: number;
  readonly mysqld: string;
  /** Of this host's server. */
  readonly variables: ServerVariables;
  readonly isolation: Isolation;
  readonly login: CloneOptions["account"] & CopyDonor["mysql"] & {
    readonly transport: SourceTransport;
  };
}

const statementMs = 30_000;
/** The account reaches the donor by replication. This is the timeout without progress. */
const admittedMs = 30_000;
const admittedPollMs = 100;
const admittedPollMsMax = 5_000;
const donorBusyRetryMs = 2_000;

/** Creates the method for one job. */
export function createClone(options: CloneOptions): CopyMethod {
  const { local } = options;
  let isolation: Isolation | null = null;
  const routed = async (request: CopyRequest): Promise<CopyRequest> => {
    const mysql = local?.id === request.donor.id ? await local.route?.() : null;
    return mysql ? { ...request, donor: { ...request.donor, mysql } } : request;
  };
  const early = new EarlyCopy(async (asked, control) => {
    const { workDirectory, owner, inPlace: sharesKeys = false, externalTablespaces = false } =
      asked.request;
    isolation = await isolateServer(await options.variables(), {
      workDirectory,
      owner,
      sharesKeys,
      externalTablespaces,
    });
    return await copy(
      options,
      { ...asked, request: await routed(asked.request), isolation },
      control,
    );
  });
  return {
    name: "clone",
    check: async (request, control) => check(options, await routed(request), control),
    begin: (request, start) => void early.begin(request, start),
    copy: async (request, control) => {
      const own = local?.id === request.donor.id
        ? await cloneLocally(local, request, control)
        : null;
      const copied = own ?? await early.follow(request, control);
      const variables = await options.variables();
      const used = isolation ?? await isolateServer(variables, { ...request, sharesKeys: false });
      const login = await loginTo(options, await routed(request));
      const clone = { request, mysqld: options.mysqld, variables, isolation: used, login };
      const bytes = await options.complete({ ...clone, bytes: copied.bytes }, control);
      // Not earlier: a running server would overwrite the new key with the keys in its memory.
      await used.storeKeys();
      return bytes === null ? copied : { ...copied, bytes, hasFileTables: true };
    },
    abandon: async ({ workDirectory, target, inPlace }) => {
      await early.end();
      await killServerIn(workDirectory);
      if (local !== undefined && !inPlace) await endLocalClone(local, target);
    },
  };
}

async function check(
  options: CloneOptions,
  request: CopyRequest,
  control: CopyControl,
): Promise<readonly string[]> {
  const problems: string[] = [];
  const add = (error: unknown) => {
    if (error instanceof DonorUnreachable) throw error;
    problems.push(messageOf(error));
  };
  try {
    const wrong = versionProblem(request.donor.version, await versionOf(options.mysqld));
    if (wrong !== null) problems.push(wrong);
  } catch (error) {
    add(error);
  }
  // A donor that cannot be cloned needs neither plugin nor account.
  if (problems.length > 0) return problems;
  const { id } = request.donor;
  const isRemote = id !== options.local?.id;
  const pluginDirectory = isRemote ? (await options.variables()).get("plugin_dir") : undefined;
  const lacking = await libraryProblem(pluginDirectory);
  if (lacking !== null) return [`this host's ${lacking}`];
  const offer = await options.offer(id, control).catch((error) => {
    control.signal.throwIfAborted();
    throw new DonorUnsuitable(messageOf(error));
  });
  if (isRemote) problems.push(...packetProblems(id, offer));
  const others = await libraryProblem(pluginDirectory, offer.libraries);
  if (others !== null) {
    problems.push(`a clone needs the plugins of ${id}, but this host's ${others}`);
  }
  if (problems.length === 0) await ensureAccount(options, request, control).catch(add);
  return problems;
}

/** Logs in to the donor as the clone will, after having the account created if necessary. */
async function ensureAccount(
  options: CloneOptions,
  request: CopyRequest,
  control: CopyControl,
): Promise<void> {
  const missing = await missingPrivileges(options, request);
  if (missing.length === 0) return;
  await options.admit(request.donor.id, missing);
  const { id } = request.donor;
  const stalled = stallTimer(performance, admittedMs);
  const elapsed = stopwatch();
  for (let polls = 1; (await missingPrivileges(options, request)).length > 0; polls++) {
    if (stalled(await options.position?.(id)) || elapsed() > 1_000 * secondsBehindMax) {
      throw new Error(
        `The account "${options.account.user}" did not reach the donor ${id}: check replication on the donor`,
      );
    }
    if (polls === 10) control.report(`Waiting for the clone account to replicate to ${id}`);
    await waitUnless(
      control.signal,
      { after },
      Math.min(polls * admittedPollMs, admittedPollMsMax),
    );
  }
}

async function loginTo(options: CloneOptions, { donor }: CopyRequest) {
  const transport = await options.transport(donor).catch((error) => {
    throw new DonorUnreachable(messageOf(error));
  });
  // CLONE verifies the donor's CA, but not its name.
  const mode = transport.mode === "VERIFY_IDENTITY" ? "VERIFY_CA" : transport.mode;
  return { ...options.account, ...donor.mysql, transport: { ...transport, mode } };
}

/** All of them if the account is missing. Other failures throw. */
async function missingPrivileges(
  options: CloneOptions,
  request: CopyRequest,
): Promise<readonly string[]> {
  const { donor } = request;
  const login = await loginTo(options, request);
  try {
    await using connection = await Connection.connect({
      ...login,
      connectMs: loginMsMax,
      programName: "xenon-job",
    });
    const query = (sql: string, deadlineMs = statementMs) => connection.query(sql, { deadlineMs });
    // With SELECT, the table lists the privileges of all accounts.
    const all = await query(
      "SELECT PRIVILEGE_TYPE AS name, GRANTEE AS account, CURRENT_USER() AS own " +
        "FROM information_schema.USER_PRIVILEGES",
    );
    const rows = all.filter(({ account, own }) => String(account).replaceAll("'", "") === own);
    const missing = clonePrivileges.filter((name) => !rows.some((row) => row.name === name));
    const isOptional = missing.length > 0 && missing.every((name) => lockPrivileges.includes(name));
    const server = { query, version: await readVersion(query) };
    return isOptional && (await listFileTables(server)).length === 0 ? [] : missing;
  } catch (error) {
    if (!(error instanceof DatabaseError) || error.kind === "sql") throw error;
    if (error.code === tlsFailed) {
      throw new Error(
        `${error.message}: a copy needs TLS, so check the certificate of ${donor.id}`,
      );
    }
    if (error.kind === "denied") return clonePrivileges;
    throw new DonorUnreachable(
      `${error.message}: open port ${donor.mysql.port} between all members, and check bind_address`,
    );
  }
}

async function copy(
  options: CloneOptions,
  { request, donorReady, isolation }: {
    readonly request: CopyRequest;
    readonly donorReady: Promise<void>;
    readonly isolation: Isolation;
  },
  control: CopyControl,
): Promise<Copied> {
  const { donor, target } = request;
  const { signal } = control;
  control.report("Starting a temporary MySQL server to receive the clone", "detail");
  // CLONE accepts no IPv6 address, with or without brackets.
  using forwarded = donor.mysql.host.includes(":") ? await forward(donor.mysql) : null;
  const from = forwarded?.address ?? donor.mysql;
  // It is killed at the end: the clone is already synced, and its own data is disposable.
  await using scratch = await startScratchServer({
    ...request,
    mysqld: options.mysqld,
    stateDirectory: options.ownDirectory,
    offer: await options.offer(donor.id, control),
    donor: formatAddress(from.host, from.port),
    isolation,
    signal,
  });
  await untilReady(donorReady, signal);
  await using receiver = await scratch.connect();
  await using watcher = await scratch.connect();
  control.report(
    `Cloning from ${formatAddress(donor.mysql.host, donor.mysql.port)}`,
    "detail",
  );
  const transport = await options.transport(donor);
  const directory = request.workDirectory;
  const { options: tls, problem } = await new CaFile("donor").prepare(transport, { directory });
  if (problem !== null) control.report(`The donor's certificate is not verified (${problem})`);
  const { settings, clone } = cloneStatements({
    account: options.account,
    donor: from,
    target,
    transport: tls.sslCa === "" ? transport : { mode: "VERIFY_CA", caFile: tls.sslCa },
  });
  for (const sql of settings) await receiver.query(sql, { deadlineMs: statementMs });
  const attempt = { receiver, watcher, clone, request, control };
  for (let waited = false;; waited = true) {
    const copied = await cloneOnce(attempt);
    if (copied !== "donor busy") return copied;
    if (!waited) {
      control.report(`Waiting for another clone from ${donor.id}, such as a backup, to end`);
    }
    await waitUnless(signal, { after }, donorBusyRetryMs);
  }
}

/** The SET statements to run first, and the CLONE statement, which contains the password. Manual: "CLONE Statement". */
export function cloneStatements(
  { account, donor, target, transport }: {
    readonly account: { readonly user: string; readonly password: string };
    readonly donor: { readonly host: string; readonly port: number };
    /** The directory that receives the clone. */
    readonly target: string;
    readonly transport: SourceTransport;
  },
): { readonly settings: readonly string[]; readonly clone: string } {
  const { mode, caFile } = transport;
  const verifies = mode === "VERIFY_CA" || mode === "VERIFY_IDENTITY";
  const clone = [
    `CLONE INSTANCE FROM ${quoteString(account.user)}@${quoteString(donor.host)}:${donor.port}`,
    `IDENTIFIED BY ${quoteString(account.password)}`,
    `DATA DIRECTORY = ${quoteString(target)}`,
    // Without a clause the server tries TLS and falls back to an unencrypted connection.
    ...(mode === "PREFERRED" ? [] : [mode === "DISABLED" ? "REQUIRE NO SSL" : "REQUIRE SSL"]),
  ].join(" ");
  const settings = verifies && caFile !== null
    ? [`SET GLOBAL clone_ssl_ca = ${quoteString(caFile)}`]
    : [];
  return { settings, clone };
}

/**
 * Forwards TCP connections from a loopback port to one server. Listens until it is disposed, which
 * also closes every connection.
 */
async function forward(to: { readonly host: string; readonly port: number }) {
  const sockets = new Set<Socket>();
  const server = createServer({ noDelay: true }, (client) => {
    const upstream = connect({ ...to, noDelay: true });
    for (const [from, other] of [[client, upstream], [upstream, client]] as const) {
      sockets.add(from);
      from.on("error", () => other.destroy());
      from.on("close", () => sockets.delete(from));
      from.pipe(other);
    }
  });
  const host = "127.0.0.1";
  await once(server.listen(0, host), "listening");
  const { port } = server.address() as { readonly port: number };
  return {
    address: { host, port },
    [Symbol.dispose]() {
      server.close();
      for (const socket of sockets) socket.destroy();
    },
  };
}
