/**
 * Conditions and fixes that several checks report. `node` names the member that needs the fix;
 * without it, the fix is for the local host.
 */
import type { ListenAddress } from "../../../mysql/client/listen_address.ts";
import type { ReceiverCause } from "../../../mysql/replication/receiver_causes.ts";
import { isIpv6, isLoopback, unmapped } from "../../config/endpoint.ts";
import { sameAddress } from "../../config/ip_address.ts";
import { remedyOf, type Result } from "../registry/finding.ts";
import { commands } from "../registry/commands.ts";

const on = (node?: string) => node === undefined ? "" : ` on ${node}`;

const lookupRemedy = "if it is normal and skip_name_resolve is OFF, fix DNS, or set " +
  "skip_name_resolve = ON in my.cnf, on a replica also super_read_only = ON, and restart MySQL; ";
const waitingChangeRemedy =
  "also look in the process list for an account change that is waiting, " +
  "because it blocks all logins";

export const remedies = {
  network: (node?: string) => `check the network, the firewall and bind_address${on(node)}`,
  /** The load comes first, because a restart would harm a server that is only busy. */
  slowLogins: (node?: string, skipsNames = false) =>
    `check the load${on(node)}; ${skipsNames ? "" : lookupRemedy}${waitingChangeRemedy}`,
  replicationPassword: "set the same replication.passwd on every node and restart those agents",
  replicationTls: (node: string) =>
    `replication needs TLS: check ssl_cert, ssl_key and tls_version of MySQL on ${node} (on 5.7, ` +
    "mysql_ssl_rsa_setup and a restart create a certificate), and replication.ssl-ca if it is set",
  initConnect: (node: string) =>
    `on ${node}, run SET GLOBAL init_connect = '' and remove it from my.cnf, or exempt the ` +
    "replication accounts with GRANT CONNECTION_ADMIN (in 5.7: SUPER)",
  serverId: (node?: string) => `set a unique server_id in my.cnf${on(node)} and restart MySQL`,
  serverUuid: (node?: string, file = "auto.cnf in the data directory") =>
    `stop MySQL${on(node)}, delete ${file} and start MySQL again`,
} as const;

/** The remedies for a replication login that `node` refuses. */
export function loginRemedies(node: string): Partial<Record<ReceiverCause, string>> {
  const account = `on ${node}, for that account,`;
  const restored = "the primary's agent restores a changed account within seconds; otherwise";
  return {
    password: `${restored} ${remedies.replicationPassword}, or fix the account`,
    hostBlocked: `unblock this host with TRUNCATE TABLE performance_schema.host_cache on ${node}`,
    account:
      `${restored}, ${account} check that it exists for the host % and has REPLICATION SLAVE`,
    plugin: `${account} load its authentication plugin, or give it another with ALTER USER`,
    expired: `run xenon doctor on ${node}, which names the expired account and the fix`,
    locked: `${restored}, ${account} run ALTER USER with ACCOUNT UNLOCK`,
    accountLimit: `${account} remove its resource limits or raise max_user_connections`,
    needsTls: `give MySQL on ${node} a TLS certificate and check replication.ssl-mode, or set ` +
      "require_secure_transport = OFF there",
    offline: `run SET GLOBAL offline_mode = OFF on ${node}`,
    initConnect: remedies.initConnect(node),
  };
}

/** `condition` precedes the advice. */
export function rebuildRemedy(condition = "", from = ""): Pick<Result, "fix" | "command"> {
  const command = commands.rebuild({ from });
  return { fix: `${condition}rebuild the replica: run "${command.line}" on it`, command };
}

export const skippedGrantTables = {
  about: "skip_grant_tables",
  message: "MySQL runs with --skip-grant-tables, so it checks no account and loads no installed " +
    "plugin, and from 8.0 on accepts no network connection",
  fix: "when your repair is done, remove that option from my.cnf or the command line, and " +
    "restart MySQL",
} as const;

export function diskFull(directory: string): Result {
  return {
    message: `the disk of ${JSON.stringify(directory)} is nearly full, and commits stop when it is`,
    ...remedyOf("disk_nearly_full"),
  };
}

export function slowLogin(greetingMs: number, node?: string, skipsNames = false): Result {
  const seconds = (greetingMs / 1_000).toFixed(1);
  return {
    message: `a new login waits ${seconds} s for MySQL${on(node)}`,
    fix: remedies.slowLogins(node, skipsNames),
  };
}

export function listensLocally({ bindAddress }: Pick<ListenAddress, "bindAddress">): boolean {
  return bindAddress.split(",").every((address) => isLoopback(address.trim()));
}

export function loopbackOnly(listenAddress: ListenAddress, node?: string): Result | null {
  if (!listensLocally(listenAddress)) return null;
  return {
    message: `bind_address is ${listenAddress.bindAddress}, so no other host can connect`,
    fix: bindAll(listenAddress, node),
  };
}

/** Only a warning, because a proxy may listen there. `loopbackOnly` reports a local server. */
export function unboundVirtualIp(listenAddress: ListenAddress, vip: string): Result | null {
  const { bindAddress } = listenAddress;
  // "::" also accepts IPv4, but "0.0.0.0" does not accept IPv6.
  const accepting = [vip, "*", "::", ...isIpv6(vip) ? [] : ["0.0.0.0", "0"]];
  const isBound = bindAddress.split(",").some((bound) =>
    accepting.some((address) => sameAddress(address, unmapped(bound.trim())))
  );
  return isBound || listensLocally(listenAddress) ? null : {
    message: `bind_address is ${bindAddress}, so MySQL as the primary refuses clients of ${vip}`,
    fix: bindAll(listenAddress),
  };
}

function bindAll({ bindAddress, files }: ListenAddress, node?: string): string {
  return `change "bind-address = ${bindAddress}" to "bind-address = *" in ` +
    `${files["bind_address"] ?? "my.cnf"}${on(node)} and restart MySQL`;
}

export function networkingOff(
  { skipNetworking, files }: ListenAddress,
  node?: string,
): Result | null {
  if (!skipNetworking) return null;
  const file = files["skip_networking"];
  return {
    message: "skip_networking is ON, so no other host can connect",
    fix: `remove skip-networking from ${file ?? "my.cnf"}${on(node)} and restart MySQL` +
      (file === undefined ? "; --skip-grant-tables also turns it on" : ""),
  };
}

export function wrongPort(
  { port }: ListenAddress,
  configured: number,
  node?: string,
): Result | null {
  if (port === configured) return null;
  return {
    message: `MySQL listens on port ${port}, but other nodes connect to port ${configured}`,
    fix: `set port = ${port} in [mysql] of the agent's configuration${on(node)} and restart it` +
      (node === undefined ? "" : "; if it sets mysql.advertise, check the port forward instead"),
    about: "mysql.port",
  };
}
