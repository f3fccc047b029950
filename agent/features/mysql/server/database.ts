/** Derives the MySQL connection settings and accounts from the configuration. */
import type { Config } from "../../../config/config_shape.ts";
import { followCaFile } from "../../../credentials/ca_file.ts";
import { loadPasswords } from "../../../credentials/secrets.ts";
import { agentAccount } from "../../../../mysql/accounts/agent_account.ts";
import { ReplicationThreads, type ThreadMemory } from "../../../../mysql/replication/threads.ts";
import { Connection, type ConnectOptions, type Endpoint } from "../../../../mysql/client/client.ts";
import type { DatabaseSettings } from "../../../../mysql/database.ts";
import type { Transport } from "../../../../mysql/client/transport.ts";
import { atMost } from "../../../../lib/clock.ts";
import { messageOf } from "../../../../lib/text.ts";
import type { Waiting } from "../../../../mysql/plans/plan_fence.ts";
import { memberOf, releasesCommits } from "../../../../raft/model/quorum.ts";
import type { Durable } from "../../../../raft/model/types.ts";
import type { Context } from "../../context.ts";
import { outsiderRules } from "./outsiders.ts";
import { schedulerStart } from "./scheduler_start.ts";
import { read } from "../../../host/files.ts";
import { isTranslated } from "../../../host/own_route.ts";
import { Store, type Stored } from "../../../state/store.ts";
import { readUserText, whyUnreadable } from "../../../../lib/text_file.ts";

const loginMs = 15_000;
/** A stalled disk delays a START or STOP of the replication threads by at most this long. */
const recordMsMax = 1_000;

export interface DatabaseOptions extends
  Pick<
    Context,
    "config" | "protocol" | "secrets" | "self" | "clock" | "date" | "log" | "store" | "node"
  > {
  /** Reads the MySQL password again. Returns true if it has changed. */
  readonly renewPassword: () => Promise<boolean>;
  readonly members: DatabaseSettings["replication"]["members"];
}

/** Settings that a reload can change are getters. */
export async function databaseSettings(options: DatabaseOptions): Promise<DatabaseSettings> {
  const { config, secrets, renewPassword, clock, node, log, store } = options;
  const { mysql, replication, raft } = config;
  const transport = followCaFile(await transportOf(config), mysql.transport.caFile, log);
  return {
    endpoint: {
      user: mysql.admin,
      get preferredUser() {
        return preferredUserOf(store.current);
      },
      // Read at each login, because the password may have changed.
      get password() {
        return secrets.mysqlPassword.reveal();
      },
      passwords: secrets.passwords.admin,
      get transport() {
        return transport();
      },
      ...serverAddress(config),
    },
    renewPassword,
    isMember: () => store.current.durable.membership !== null,
    leadsReadOnly() {
      const state = node()?.state;
      return state?.role === "leader" && state.readOnly;
    },
    outsiders: outsiderRules({
      protocol: options.protocol,
      leader() {
        const state = node()?.state;
        return state?.role === "leader" && store.current.memory.semiSyncCheck ? state : null;
      },
      now: clock.now,
      replicationUser: replication.user,
    }),
    writtenOption: (name) => node()?.writtenOption?.(name),
    schedulerStart: schedulerStart(options),
    threads: new ReplicationThreads(threadMemory(options)),
    replication: {
      user: replication.user,
      get password() {
        return secrets.replicationPassword.reveal();
      },
      passwords: secrets.passwords.replication,
      members: options.members,
    },
    get leaderSysvars() {
      return config.mysql.leaderSysvars;
    },
    get followerSysvars() {
      return config.mysql.followerSysvars;
    },
    get connectMs() {
      // A busy server takes longer for a login than for a statement.
      return Math.max(config.mysql.statementMs, config.rpc.requestMs);
    },
    get statementMs() {
      return config.mysql.statementMs;
    },
    get replicaBinlogBytes() {
      return config.mysql.replicaBinlogMegabytes * 2 ** 20;
    },
    get keepUsers() {
      return config.clients.keepUsers;
    },
    fenceMs: raft.fenceMs,
    get waiting() {
      return waitingCommits(config, store.current.durable);
    },
    now: clock.now,
    warn: (message) => log.write("warning", message, {}),
    // A closed connection may mean that the server is shutting down.
    lost: () => node()?.pollNow(),
  };
}

/** A kill keeps waiting commits from becoming visible, which helps only if they can be rewound. */
export function waitingCommits({ raft }: Config, durable: Durable): Waiting {
  return raft.rejoin === "manual" || releasesCommits(durable) ? "released" : "killed";
}

/**
 * The socket file can be deleted while the server runs, so the TCP addresses serve as a fallback.
 */
export function serverAddress({ mysql }: Config): Omit<Endpoint, "user" | "password"> {
  const { host, port, socket, advertised } = mysql;
  if (socket === null) return { host, port };
  const elsewhere = [{ host, port }, ...isTranslated(advertised, port) ? [] : [advertised]];
  return { socketPath: socket, elsewhere };
}

/** The TLS settings for the agent's connections to its server. */
export async function transportOf({ mysql }: Config): Promise<Transport> {
  const { mode, caFile } = mysql.transport;
  if (caFile === null) return { mode, ca: null };
  try {
    return { mode, ca: await readUserText(caFile) };
  } catch (cause) {
    const why = cause instanceof Deno.errors.NotFound ? "it does not exist" : whyUnreadable(cause);
    throw new Error(`Cannot use mysql.ssl-ca ${JSON.stringify(caFile)}: ${why}`, { cause });
  }
}

/** The record of the replication threads, kept in the state file. */
function threadMemory({ self, store, log, date, clock }: DatabaseOptions): ThreadMemory {
  let written = Promise.resolve();
  return {
    read: () => store.current.memory.threads,
    write(threads) {
      const writing = store.remember({ threads }).catch((error) => {
        log.write("error", `Cannot record the replication threads: ${messageOf(error)}`, {});
      });
      written = atMost(recordMsMax, clock, writing);
    },
    written: () => written,
    hold: () => {
      const { hold } = store.current.memory;
      if (hold === null || date() >= hold.until) return null;
      return { until: new Date(hold.until).toISOString(), reason: hold.reason };
    },
    isMember: () => memberOf(store.current.durable.membership, self) !== undefined,
    log: (level, message) => log.write(level, message, {}),
  };
}

/** Reads the state file outside the agent. */
export async function readStored({ raft }: Config): Promise<Stored> {
  const readOnly = { read, writeDurably: () => Promise.resolve() };
  return (await Store.open(readOnly, `${raft.stateDirectory}/state.json`, { member: "" })).current;
}

/**
 * The agents' own account, from the moment the cluster becomes a standby. The node's memory is
 * written later, and keeps the name after a promotion.
 */
export function preferredUserOf({ durable: { membership }, memory }: Stored): string | undefined {
  return membership?.access?.upstream ? agentAccount(membership.cluster) : memory.agentAccount;
}

/** Undefined too if this user cannot read the state file. */
export function readPreferredUser(config: Config): Promise<string | undefined> {
  return readStored(config).then(preferredUserOf, () => undefined);
}

/** The agent's account as the files define it now, for a login outside the agent's own sessions. */
export async function readAgentLogin(config: Config): Promise<Endpoint> {
  const passwords = await loadPasswords(config.mysql.password, "mysql.passwd-file");
  return {
    user: config.mysql.admin,
    preferredUser: await readPreferredUser(config),
    password: passwords.inUse,
    passwords,
    transport: await transportOf(config),
    ...serverAddress(config),
  };
}

/** Logs in with the agent's account. */
export async function connectAsAgent(
  config: Config,
  options: Pick<ConnectOptions, "greeted">,
): Promise<Connection> {
  return await Connection.connect({
    ...await readAgentLogin(config),
    connectMs: loginMs,
    programName: "xenon-doctor",
    ...options,
  });
}
