/** The checks of one host and its MySQL, which `xenon doctor` runs. Pure. */
import { toolVersionProblem } from "../../../backup/physical/xtrabackup/commands.ts";
import { describeTable, toInnodb } from "../../../mysql/facts/engines.ts";
import { has } from "../../../mysql/capabilities.ts";
import { settingMismatches } from "../../../mysql/eligibility.ts";
import { type Config, workDirectoryOf } from "../../config/config_shape.ts";
import { standardTiming } from "../../config/timing.ts";
import { formatEndpoint, isIpv6 } from "../../config/endpoint.ts";
import { isOn, networkOf, sameAddress, subnetPrefix } from "../../config/ip_address.ts";
import { findVip, type FoundVip } from "../../config/vip_hooks.ts";
import { privilegeFindings } from "./vip_privileges.ts";
import type { HostFacts, ServerSettingFacts } from "./host_facts.ts";
import type { CheckName } from "../registry/checks.ts";
import type { Diagnostics } from "../../schemas/checks.ts";
import {
  failedCheck,
  type Finding,
  passed,
  remedyOf,
  type Result,
  toJson,
} from "../registry/finding.ts";
import {
  diskFull,
  remedies,
  skippedGrantTables,
  slowLogin,
  unboundVirtualIp,
  wrongPort,
} from "./remedies.ts";
import { checkFencePrivilege, checkSkipSettings } from "./server.ts";
import { checkAppArmor } from "./apparmor.ts";
import { checkStopHook } from "./stop_hook.ts";
import { checkOptionErrors, checkVariables } from "./variables.ts";
import { comparedVariables } from "./variable_differences.ts";
import { checkPasswordExpiry } from "./password_expiry.ts";

/** A failover has about one second. */
export const slowGreetingMs = 500;

/** A check returns null if it does not apply. */
type Checks<Facts> = Partial<
  Record<CheckName, (facts: Facts) => Result | readonly Result[] | null>
>;
type LoggedIn = HostFacts & Extract<HostFacts["login"], { kind: "in" }>;

/** Returns passed checks too. */
export function checkHost(host: HostFacts): readonly Finding[] {
  const { login } = host;
  const ofServer = login?.kind === "in" ? run(serverChecks, { ...host, ...login }) : [];
  // If performance_schema could not allocate its memory, SHOW VARIABLES is empty.
  const isUnreadable = login?.kind === "in" && !login.server.facts.performanceSchema &&
    login.server.variables.size === 0;
  const known = ofServer.filter(({ about }) => !isUnreadable || about === "performance_schema");
  return [...known, ...run(hostChecks, host), ...host.promotion];
}

function run<Facts>(table: Checks<Facts>, facts: Facts): readonly Finding[] {
  return Object.entries(table).flatMap(([name, check]) =>
    [check(facts) ?? []].flat().map((result) => ({ ...result, name: name as CheckName }))
  );
}

/** These need a login. */
const serverChecks: Checks<LoggedIn> = {
  setting: ({ server, options, config }) => checkVariables(server, options, config),
  option_invalid: ({ server, options: { file, errors = [] } }) =>
    checkOptionErrors(errors, file, [...server.variables.keys()]),
  login_slow: ({ greetingMs, server: { listenAddress } }) =>
    greetingMs > slowGreetingMs
      ? slowLogin(greetingMs, undefined, listenAddress.skipsNames)
      : passed("new logins are fast"),
  server_unfit: ({ server }) =>
    settingMismatches(server.facts).flatMap(({ line, ...result }) => line === null ? [result] : []),
  replica_skips_changes: ({ server }) => checkSkipSettings(server.facts),
  privilege_missing: ({ server }) =>
    checkFencePrivilege(server.facts) ?? passed("the agent's account has all privileges"),
  password_expiry({ server: { expiries, facts } }) {
    if (expiries === null) return null;
    if (expiries.length === 0) return passed("the passwords of xenon's accounts do not expire");
    return expiries.map((expiry) => checkPasswordExpiry(expiry, facts));
  },
  server_unreachable({ config, reachable, server: { listenAddress } }) {
    const port = wrongPort(listenAddress, config.mysql.port);
    if (port !== null || reachable === null) return port;
    const address = formatEndpoint(config.mysql.advertised);
    if (reachable) return passed(`MySQL accepts connections at ${address}`);
    const message = `MySQL accepts no connections at ${address}, which other nodes use`;
    return { message, fix: `${remedies.network()} (now ${listenAddress.bindAddress})` };
  },
  virtual_address_unbound: ({ config: { vip }, server }) =>
    vip && unboundVirtualIp(server.listenAddress, vip.address),
  semi_sync_missing: ({ semiSync }) =>
    semiSync ? passed("the semi-sync plugins are available") : {
      message: "the semi-sync plugins are not in plugin_dir, so commits cannot wait for a replica",
      fix: "install the complete MySQL package",
    },
  copy_tool: checkCopyTool,
  rewind({ rewind, autoStart, supervisors, unusableProgram, otherAgentUid }) {
    if (rewind === null) return null;
    if (rewind.kind === "ready") {
      // `unit_starts` or `other_supervisor` reports why it could not.
      if (autoStart !== null || supervisors.length > 0) return null;
      return passed(`a rewind could run on ${rewind.binaryLog}`);
    }
    const impact = "after a crash as the primary this server may need a rebuild, because a " +
      "rewind could not run";
    if (rewind.kind === "elsewhere") {
      const { used, configured } = rewind;
      return {
        message: `${impact}: MySQL writes ${used}, but its option files give ${configured}`,
        fix: `set log_bin = ${used} in the option file, or correct [mysql] defaults-file`,
      };
    }
    const message = `${impact}: ${rewind.reason}`;
    if (rewind.kind === "unsupported") return { message, severity: "note" };
    // `unit_unusable` or `folder_closed` reports the cause.
    if (unusableProgram !== null) return null;
    if (rewind.kind !== "inaccessible") return { message };
    const fix = "run xenon as root or as the owner of MySQL's files";
    return otherAgentUid === null ? { message, fix } : null;
  },
  digests_unavailable({ server }) {
    if (server.recordsDigests !== false || !server.facts.performanceSchema) return null;
    const message = "statement digests are disabled or their table is full, so writes with " +
      "sql_log_bin = 0 may not be noticed";
    return failedCheck("digests_unavailable", message);
  },
  keyless_tables({ server }) {
    if (server.keylessTables === null) return notScanned("keys");
    const about = server.keylessTables.join(", ");
    if (about === "") return passed("all tables have a key");
    const message = "tables without a key cause replication lag, because replicas scan them " +
      `for each changed row: ${about}`;
    return { message, ...remedyOf("keyless_tables"), about };
  },
  unsafe_engines({ server: { otherEngines: tables } }) {
    if (tables === null) return notScanned("storage engines");
    const about = tables.map(describeTable).join(", ");
    if (about === "") return null;
    const message = "these tables can differ between servers after a restart or a failover, " +
      `and rebuilds and backups refuse or omit them: ${about}`;
    return { message, fix: `on the primary: ${tables.map(toInnodb).join("; ")}`, about };
  },
};

function notScanned(what: string) {
  const message =
    `the ${what} of the tables were not checked, because listing them failed or took too long`;
  return {
    message,
    fix: 'run "xenon doctor" on that host when it is less busy',
    severity: "note",
  } as const;
}

const hostChecks: Checks<HostFacts> = {
  // This comes first, because a full disk may be why MySQL is down.
  disk_nearly_full({ login, fullDirectory }) {
    if (login === null) return null;
    return fullDirectory === null
      ? passed("MySQL's disks have free space")
      : diskFull(fullDirectory);
  },
  agent_login_failed({ login }) {
    if (login?.kind === "skipsGrantTables") return skippedGrantTables;
    return login?.kind === "refused"
      ? { message: `the agent cannot log in to MySQL: ${login.reason}`, fix: login.remedy }
      : null;
  },
  server_silent({ login, service }) {
    if (login?.kind !== "silent") return null;
    const start = service === null ? "start it" : `systemctl start ${service}`;
    const fix = `${start}, or correct [mysql] socket and port`;
    return { message: `MySQL does not respond: ${login.reason}`, fix };
  },
  agent_port({ port, config: { rpc: { bindHost, bindPort }, server } }) {
    const endpoint = { host: bindHost, port: bindPort ?? server.endpoint.port };
    const about = formatEndpoint(endpoint);
    if (port === null) return passed(`the agent can listen at ${about}`);
    if (port === "foreign") {
      const fix = 'set server.endpoint to an address of this host: "ip address" lists them; ' +
        "behind NAT, set rpc.bind instead";
      return { message: `${bindHost} is not an address of this host`, fix, about };
    }
    if (port === "silent") {
      const message = `the program at ${about} did not answer in time, and may be a busy agent`;
      return { message, fix: "check the load, and run doctor again", about, severity: "warning" };
    }
    const fix = `find it with "ss -ltnp sport = :${endpoint.port}" and stop it, or choose ` +
      `another port in ${bindPort === null ? "server.endpoint" : "rpc.bind-port"}`;
    return { message: `another program listens at ${about}`, fix, about };
  },
  folder_closed({ unwritableDirectories, appArmor, config, otherAgentUid }) {
    if (unwritableDirectories.length === 0 && appArmor !== null) {
      return checkAppArmor(appArmor, workDirectoryOf(config));
    }
    if (otherAgentUid !== null) {
      const message = "the agent's rights were not checked, because it runs as another user";
      const fix =
        `run "xenon doctor" as the user with the ID ${otherAgentUid}, or on another member`;
      return { severity: "note", message, fix };
    }
    if (unwritableDirectories.length === 0) {
      return passed("the agent can write its state and its log");
    }
    return unwritableDirectories.map(({ key, path }) => ({
      message: `the directory ${path} (${key}) is not writable`,
      fix: `make it writable for the agent, or change ${key}`,
      about: key,
    }));
  },
  clock_free({ clockSynchronized }) {
    if (clockSynchronized === null) return null;
    const message = "the clock is not synchronized, so logs of different nodes are hard to " +
      "compare; elections do not depend on it";
    return clockSynchronized
      ? passed("the clock is synchronized")
      : { message, ...remedyOf("clock_free") };
  },
  timing: ({ config }) => checkTiming(config),
  virtual_address(host) {
    const { vip, raft } = host.config;
    if (raft.witness) return null;
    if (vip === null) return checkAddressHook(host);
    const problems = [
      ...virtualIpProblems(host, vip),
      ...host.vipPrivileges === null ? [] : privilegeFindings(vip.address, host.vipPrivileges),
    ];
    if (problems.length > 0) return problems.map((problem) => ({ ...problem, about: vip.address }));
    if (host.refusesClients) return passed(`${vip.address} fits ${vip.interface}`, vip.address);
    const message = `clients that connect while ${vip.address} moves wait for a second or longer`;
    const fix = "install the package nftables";
    return { severity: "warning", message, fix, about: vip.address };
  },
  unit_disabled: ({ unit }) =>
    unit?.disabled
      ? { message: "the agent would not start after a reboot", ...remedyOf("unit_disabled") }
      : null,
  unit_order({ unit, service }) {
    if (unit === null || service === null) return null;
    const about = `${service.replace(/\.service$/, "")}.service`;
    if (unit.after.includes(about)) return passed(`the agent stops before ${about}`, about);
    const message = `at shutdown, ${about} may stop before the agent has switched over`;
    return { message, fix: `add After=${about} to [Unit] (systemctl edit xenon)`, about };
  },
  unit_starts({ autoStart, service, supervisors }) {
    if (autoStart === null) {
      return service && supervisors.length === 0
        ? passed("only the agent starts MySQL", service)
        : null;
    }
    return { message: autoStart.reason, fix: autoStart.remedy, about: service ?? "" };
  },
  other_supervisor: ({ supervisors }) =>
    supervisors.map(({ name, pid, remedy, isCertain }) => {
      const action = isCertain ? "restarts mysqld" : "has started mysqld, and may restart it";
      const message = `${name} (pid ${pid}) ${action} before the agent can rewind ` +
        "unacknowledged transactions, so a former primary may need a rebuild";
      return { severity: isCertain ? "warning" : "note", about: name, message, fix: remedy };
    }),
  unit_unusable({ unusableUnit: state, unusableProgram, unitRefusal, service }) {
    if (state === null && unusableProgram !== null) {
      const setting = service === null ? "[mysql] mysqld" : `ExecStart of ${service}`;
      return {
        message: `the agent could not start MySQL again, because ${unusableProgram}`,
        fix: `reinstall MySQL, or correct ${setting}`,
      };
    }
    if (state === null) return unitRefusal && refusedUnit(unitRefusal.user, service ?? "");
    const fix = state === "masked"
      ? `systemctl unmask ${service}`
      : `see "systemctl status ${service}", or correct [mysql] service`;
    const message =
      `the agent could not start MySQL again, because the unit ${service} is ${state}`;
    return { message, fix, about: service ?? "" };
  },
  restore_unready({ restore, config }) {
    if (restore === null) return null;
    const impact = "backups and restores fail on this host, because";
    const noTar = { message: `${impact} tar is missing`, fix: "install the package tar" };
    const closed = {
      message: `${impact} ${workDirectoryOf(config)} is not writable`,
      fix: "create it for the agent's user, or change repository.work-dir",
    };
    return [...restore.hasTar ? [] : [noTar], ...restore.hasWorkDirectory ? [] : [closed]];
  },
  unit_unsafe: ({ openHome }) =>
    openHome && {
      message: `root runs the code in ${openHome.path}, the XENON_HOME of xenon.service, and ` +
        `another user can replace it through ${openHome.through}`,
      ...remedyOf("unit_unsafe"),
    },
  unit_stop: ({ stopHook }) => stopHook && checkStopHook(stopHook),
};

function refusedUnit(user: string, service: string): Result {
  const unit = `${service.replace(/\.service$/, "")}.service`;
  const rule = "polkit.addRule(function (action, subject) { " +
    'if (action.id == "org.freedesktop.systemd1.manage-units" && ' +
    `action.lookup("unit") == "${unit}" && subject.user == "${user}") return "yes"; });`;
  return {
    about: service,
    message:
      `the agent may be unable to stop or start MySQL, because systemd does not let ${user} ` +
      `manage ${unit} (tested with "systemctl reset-failed")`,
    fix: 'let the agent start mysqld itself ("Run without root" in docs/install.md), or install ' +
      `polkit 0.106 or later and write this into /etc/polkit-1/rules.d/50-xenon.rules: ${rule}`,
  };
}

/** Whether rebuilds and backups of this server use XtraBackup. */
function needsXtrabackup(host: HostFacts): boolean {
  if (host.rebuildTools === null || host.login?.kind !== "in") return false;
  // An operator who sets an ssh key wants XtraBackup.
  return !canClone(host, host.login.server) || host.config.backup.sshKey !== null;
}

function canClone({ rebuildTools }: HostFacts, { facts }: ServerSettingFacts): boolean {
  return has(facts.version, "the plugin clone") && rebuildTools?.clone === true;
}

function checkCopyTool(host: LoggedIn): Result | null {
  const { rebuildTools, server, config: { backup: { xtrabackupDirectory } } } = host;
  if (rebuildTools === null) return null;
  if (!needsXtrabackup(host)) return passed("rebuilds and backups use the clone plugin");
  const { xtrabackup, ssh, xbstream } = rebuildTools;
  const incompatible = xtrabackup === null
    ? null
    : toolVersionProblem(xtrabackup, server.facts.version);
  if (incompatible !== null) return { message: incompatible, about: "xtrabackup" };
  const about = [
    ...xtrabackup === null ? [`${xtrabackupDirectory}/xtrabackup`] : [],
    ...xbstream ? [] : [`${xtrabackupDirectory}/xbstream`],
    ...ssh ? [] : ["ssh"],
  ].join(", ");
  if (about === "") return passed(`rebuilds and backups can use xtrabackup ${xtrabackup}`);
  if (has(server.facts.version, "the plugin clone") && !rebuildTools.clone) {
    const message = "rebuilds and backups fail, because plugin_dir lacks mysql_clone.so";
    return { message, fix: "reinstall the MySQL server package", about: "mysql_clone.so" };
  }
  const need = canClone(host, server) ? "[backup] ssh-key is set" : "MySQL has no clone plugin";
  const fix = "install Percona XtraBackup for this MySQL series and openssh-client, or correct " +
    "[backup] xtrabackup-bindir";
  return { message: `XtraBackup is needed because ${need}; missing: ${about}`, fix, about };
}

function checkAddressHook({ config, addresses }: HostFacts): Result | null {
  const vip = findVip(config.raft.leaderStartCommand ?? "nop", "nop");
  if (vip === null) return null;
  const { address } = vip;
  const subnet = shorterSubnet(vip, addresses);
  if (subnet !== null) {
    const message = `leader-start-command adds ${address}/${vip.prefix} ` +
      connectsFrom(address, subnet);
    // A hook removes the address only with the prefix that it was added with.
    const fix = `on each replica, write /${subnet} in both hooks and restart the agent; then ` +
      "switch over, and do the same on the former primary";
    return { severity: "warning", about: address, message, fix };
  }
  return {
    severity: "note",
    about: address,
    message:
      `leader-start-command adds ${address}, which stays on this host if its agent is killed`,
    fix: 'use [vip] instead, whose address expires: see "Virtual IP" in docs/clients.md',
  };
}

/** The prefix of the address's subnet, if the address's own route is more specific and so wins. */
function shorterSubnet(
  vip: Pick<FoundVip, "address" | "interface" | "prefix">,
  addresses: HostFacts["addresses"],
): number | null {
  const prefix = subnetPrefix(vip, addresses) ?? Infinity;
  return vip.prefix > prefix && vip.prefix < 32 ? prefix : null;
}

function connectsFrom(address: string, subnet: number): string {
  return `in a /${subnet} subnet, so the host that has ${address} connects from it, which a ` +
    "firewall may block and a move interrupts";
}

export function* virtualIpProblems(
  { addresses, addressPrograms }: Pick<HostFacts, "addresses" | "addressPrograms">,
  vip: NonNullable<HostFacts["config"]["vip"]>,
): Iterable<Result> {
  const own = addresses.filter((listed) =>
    isOn(listed, vip.interface) && !sameAddress(listed.address, vip.address)
  );
  const inSubnet = own.some(({ address, prefix }) =>
    networkOf(vip.address, prefix) === networkOf(address, prefix)
  );
  if (addresses.length === 0) {
    const message = "the addresses of this host cannot be listed";
    if (addressPrograms.length === 0) yield { message, fix: 'check that "ip address" works' };
  } else if (own.length === 0) {
    const names = [...new Set(addresses.map((listed) => listed.interface))].join(", ");
    const message = `the interface ${vip.interface} has no address, or does not exist`;
    yield { message, fix: `set vip.interface to one of: ${names}` };
  } else if (!inSubnet && !isIpv6(vip.address)) {
    const subnets = own.map(({ address, prefix }) => `${address}/${prefix}`).join(", ");
    const message = `${vip.address} is outside the subnets of ${vip.interface} (${subnets}), ` +
      "so clients may not reach it";
    const fix = "choose an address in one of those subnets, or add a route for this one";
    yield { severity: "warning", message, fix };
  }
  const prefix = vip.hasDefaultPrefix ? null : shorterSubnet(vip, addresses);
  if (prefix !== null) {
    const message = `vip.prefix is ${vip.prefix} ${connectsFrom(vip.address, prefix)}`;
    const fix = `set prefix = ${prefix} in [vip] on every node, and restart the agents`;
    yield { severity: "warning", message, fix };
  }
  for (const fix of addressPrograms) {
    yield { message: "a program for the virtual IP is missing", fix };
  }
}

export function diagnosticsOf(host: HostFacts, date: number): Diagnostics {
  const { login, config: { backup } } = host;
  return {
    date,
    findings: checkHost(host).map(toJson),
    variables: login?.kind === "in" ? comparedVariables(login.server, host.config) : {},
    ...login?.kind === "in" && login.server.clientKeys && { clientKeys: login.server.clientKeys },
    canClone: login?.kind === "in" && canClone(host, login.server),
    destination: needsXtrabackup(host)
      ? {
        user: backup.sshUser,
        host: backup.sshHost,
        port: backup.sshPort,
        toolFolder: backup.xtrabackupDirectory,
      }
      : null,
  };
}

/** Network interruptions and virtual machine migrations are usually shorter. */
const disturbanceMs = 2_000;

/** Explains what the configured timeouts mean for short disturbances and for lost hosts. */
export function checkTiming({ raft, mysql, vip }: Config): Result {
  const { heartbeatMs, electionMs, vipLeaseMs } = standardTiming;
  // A disturbance can begin just before one heartbeat, and end just after another.
  const silenceMs = disturbanceMs + 2 * raft.heartbeatMs;
  const changes = [];
  if (raft.electionMs < electionMs) changes.push(`set raft.election-timeout = ${electionMs}`);
  else {
    if (raft.heartbeatMs !== heartbeatMs || raft.leaseMs <= silenceMs) {
      changes.push(
        `set raft.heartbeat-timeout = ${heartbeatMs}, remove lease-timeout and max-missed-heartbeats`,
      );
    }
    if (mysql.hungMs < electionMs) changes.push("remove mysql.ping-timeout and max-missed-pings");
  }
  // The default lease follows the heartbeat.
  if (vip !== null && (vip.leaseMs < vipLeaseMs || raft.heartbeatMs > heartbeatMs)) {
    changes.push(`set vip.lease = ${vipLeaseMs}`);
  }
  const detection = `a lost host is detected after ${raft.electionMs / 1_000} s`;
  if (changes.length === 0) {
    return passed(`${detection}, and a disturbance of up to 2 s causes no failover`);
  }
  return {
    message: `${detection}, but a disturbance of 2 s can interrupt clients or cause a failover; ` +
      "a mysqld crash is detected at once with any timing",
    fix: `for the standard timing, ${changes.join(", then ")} on all members: ` +
      'see "Change the timing" in docs/configuration.md',
  };
}
