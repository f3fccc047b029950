/**
 * What came of the logins of every node at every other one's server, in sentences: who cannot reach whom,
 * with MySQL's own words and the very line to change.
 */
import type { ListenAddress } from "../../mysql/client/listen_address.ts";
import type { LoginProbeResult } from "../../mysql/client/login_probe.ts";
import { formatEndpoint, isLoopback } from "../config/endpoint.ts";

/** A node that lets the others in. */
export interface Host {
  readonly id: string;
  /** Where replicas find its server. */
  readonly host: string;
  readonly port: number;
  readonly serverUuid: string;
  /** Null where the server did not say. */
  readonly door: ListenAddress | null;
}

/** What one node found at another one. */
export interface ConnectivityFacts {
  readonly from: string;
  readonly to: string;
  /** Why its agent cannot be called from there; null when it can. */
  readonly agent: string | null;
  /** Null where there is no server, or no account to try. */
  readonly mysql: LoginProbeResult | null;
}

/** One reason why nodes cannot reach another one. */
export interface ConnectivityProblem {
  readonly from: readonly string[];
  readonly to: string;
  readonly sentence: string;
}

/** A login that takes so long is over only when a failover is lost: the server looks up names first. */
const slowGreetingMs = 4_000;

/** All reasons; nodes that fail in the same way share one. */
export function connectivityProblems(
  hosts: readonly Host[],
  sights: readonly ConnectivityFacts[],
): readonly ConnectivityProblem[] {
  const whys = sights.flatMap((sight) => {
    const { to, agent, mysql } = sight;
    const host = hosts.find(({ id }) => id === to);
    const found = [];
    if (agent !== null) found.push({ sight, what: "call the agent of", why: agent });
    const why = host === undefined || mysql === null ? null : whyNotIn(host, mysql);
    if (why !== null) found.push({ sight, what: "log in at the MySQL of", why });
    return found;
  });
  const groups = Map.groupBy(whys, ({ sight, what, why }) => `${what} ${sight.to} ${why}`);
  return [...groups.values()].flatMap(([first, ...others]) => {
    if (first === undefined) return [];
    const from = [first, ...others].map(({ sight }) => sight.from);
    const { what, why, sight: { to } } = first;
    return { from, to, sentence: `${from.join(" and ")} cannot ${what} ${to}: ${why}` };
  });
}

/** Null for a login that would do in a failover. */
function whyNotIn(host: Host, visited: LoginProbeResult): string | null {
  const place = formatEndpoint(host);
  if (visited.kind === "failed") {
    const number = visited.errorNumber === 0 ? "" : ` (MySQL's error ${visited.errorNumber})`;
    return `${shared(visited.because)}${number}; ${cureOf(host, visited)}`;
  }
  if (visited.serverUuid !== host.serverUuid) {
    return `at ${place} another server answers, ${visited.serverUuid}; correct server.endpoint or ` +
      `mysql.port in the configuration of ${host.id}, or what its name means there`;
  }
  return visited.greetingMs < slowGreetingMs
    ? null
    : `the login took ${visited.loggedInMs} ms; ${resolveCure(host)}`;
}

/** Without the address of the visitor, which makes two texts of one reason, and what is said anyway. */
function shared(because: string): string {
  return because.replace(/^Cannot connect to \S+: /, "").replace(/'@'[^']*'/, "'");
}

/** Errors of a name that nobody could look up. */
const unknownName: ReadonlySet<string> = new Set(["ENOTFOUND", "EAI_AGAIN"]);

type Failed = LoginProbeResult & { readonly kind: "failed" };

function cureOf(host: Host, failed: Failed): string {
  const { errorNumber, code, reason, connected, greetingMs } = failed;
  const known = numbered[errorNumber];
  if (known !== undefined) return known(host);
  if (code !== undefined && unknownName.has(code)) {
    return `make the name ${host.host} known on every node, in /etc/hosts or by the name server`;
  }
  if (greetingMs !== null) return "correct what it says";
  if (reason === "timeout" && connected) return resolveCure(host);
  return doorCure(host);
}

/** Does a server let only its own host in? */
export function listensLocally({ bindAddress }: Pick<ListenAddress, "bindAddress">): boolean {
  return bindAddress.split(",").every((one) => isLoopback(one.trim()));
}

/** The line to change where it does; null where it lets others in. */
export function changeOfLocal(door: ListenAddress): string | null {
  if (!listensLocally(door)) return null;
  const { bindAddress, files } = door;
  const file = files["bind_address"] ?? "the server's option file";
  return `change "bind-address = ${bindAddress}" to "bind-address = *" in ${file}`;
}

/** What is written in the server's own settings, before the network between the two is blamed. */
function doorCure({ id, host, port, door }: Host): string {
  if (door?.skipNetworking === true) {
    const file = door.files["skip_networking"] ?? "the server's option file";
    return `remove skip-networking from ${file} on ${id} and restart its server`;
  }
  const change = door === null || isLoopback(host) ? null : changeOfLocal(door);
  if (change !== null) {
    return `its server listens on its own host only: ${change} on ${id} and restart its server`;
  }
  if (door !== null && door.port !== port) {
    return `its server listens on port ${door.port}: write port = ${door.port} below [mysql] in the ` +
      `configuration of ${id} and restart its agent`;
  }
  return `let the nodes reach port ${port} of ${id}: a firewall is in between, or its server's ` +
    `bind-address (${door?.bindAddress ?? "not known"}) leaves ${host} out`;
}

function resolveCure({ id }: Host): string {
  return `its server looks up the names of its clients first: write skip-name-resolve below ` +
    `[mysqld] in the my.cnf of ${id} and restart its server`;
}

/** Numbers of the server's error reference. */
const numbered: Readonly<Record<number, (host: Host) => string>> = {
  1040: ({ id }) => `all connections of ${id} are taken: raise max_connections there`,
  1045: () =>
    "write the same replication.passwd in the configuration of every node, then restart their agents",
  1129: ({ id }) =>
    `its server keeps a host out after broken connections: TRUNCATE TABLE performance_schema.host_cache on ${id}`,
  1184: ({ id }) => `init_connect fails for replicas: correct or remove it in the my.cnf of ${id}`,
  3159: ({ id }) =>
    `${id} demands TLS and the login had none: give its server a certificate, or set ` +
    "require_secure_transport = OFF there",
};
