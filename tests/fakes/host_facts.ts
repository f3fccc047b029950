/** A host on which nothing is wrong, for the tests of the checks: each changes what it is about. */
import type { ServerFacts } from "../../mysql/facts/facts.ts";
import { followerWith } from "./mysql_server.ts";
import { parseConfig } from "../../agent/config/config.ts";
import type { Config } from "../../agent/config/config_shape.ts";
import type {
  HostFacts,
  LoginFacts,
  OptionFiles,
  ServerSettingFacts,
} from "../../agent/diagnosis/checks/host_facts.ts";

/** The standard timing. `text` continues the section [raft]. */
export function configOf(text = ""): Config {
  const result = parseConfig(
    `[server]\nendpoint = "10.0.0.1:8801"\n[raft]\nelection-timeout = 3000\n${text}`,
  );
  if (result.kind === "config") return result.config;
  throw new Error(result.problems.map(({ message }) => message).join("; "));
}

/** Facts of the server, then anything else that is seen there. */
export function serverWith(
  facts: Parameters<typeof followerWith>[0] = {},
  changes: Partial<ServerSettingFacts> = {},
): ServerSettingFacts {
  const seen: ServerFacts = followerWith(facts);
  const word = seen.version.major < 8 ? "slave" : "replica";
  const variables = new Map([
    ["skip_name_resolve", "ON"],
    ["binlog_format", "ROW"],
    [`${word}_parallel_workers`, "16"],
  ]);
  return {
    facts: seen,
    variables,
    listenAddress: { port: 3306, bindAddress: "*", skipNetworking: false, files: {} },
    untouched: new Set(),
    persisted: new Set(),
    namedAccounts: [],
    localhostAccounts: [],
    keylessTables: [],
    otherEngines: [],
    account: "root@localhost",
    granted: new Set(["AUTHENTICATION_POLICY_ADMIN"]),
    expiries: [],
    knownByName: false,
    startsReadOnly: true,
    address: "10.0.0.1",
    followerSets: new Set(),
    ...changes,
  };
}

export const ownFile = "/etc/mysql/mysql.conf.d/zz-xenon.cnf";

export function placeWith(changes: Partial<OptionFiles> = {}): OptionFiles {
  return {
    file: "/etc/mysql/my.cnf",
    ownFile,
    ownLines: [],
    written: new Map(),
    persisted: new Set(),
    ...changes,
  };
}

export function loginWith(server = serverWith(), options = placeWith()): LoginFacts {
  return { kind: "in", greetingMs: 2, server, options };
}

export function hostWith(changes: Partial<HostFacts> = {}): HostFacts {
  return {
    config: configOf(),
    login: loginWith(),
    reachable: true,
    semiSync: true,
    rebuildTools: { clone: true, xtrabackup: null, ssh: false, xbstream: false },
    fullDirectory: null,
    addresses: [{ interface: "eth0", address: "10.0.0.1", prefix: 24, validSeconds: Infinity }],
    addressPrograms: [],
    promotion: [],
    vipPrivileges: null,
    refusesClients: true,
    clockSynchronized: true,
    port: null,
    unit: { after: ["network-online.target", "mysql.service"], user: "", capabilities: [] },
    service: "mysql",
    autoStart: null,
    supervisors: [],
    rewind: null,
    stopHook: null,
    openHome: null,
    unusableUnit: null,
    unusableProgram: null,
    otherAgentUid: null,
    unitRefusal: null,
    restore: null,
    appArmor: null,
    unwritableDirectories: [],
    ...changes,
  };
}

/** MySQL's packaged AppArmor profile, without local rules. */
export const confiningProfile = {
  file: "/etc/apparmor.d/usr.sbin.mysqld",
  localFile: "/etc/apparmor.d/local/usr.sbin.mysqld",
  hasRule: false,
  deniesWorkDirectory: true,
};
