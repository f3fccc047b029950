/**
 * Turns the results of login probes into findings: the periodic probes for status, and the probes
 * between all pairs of nodes for `cluster add` and doctor. Pure.
 */
import type { ListenAddress } from "../../../mysql/client/listen_address.ts";
import { receiverCause } from "../../../mysql/replication/receiver_causes.ts";
import { tooManyConnections } from "../../../mysql/client/connection_limit.ts";
import { loginAdvice } from "../../../mysql/client/login.ts";
import type { LoginProbeResult } from "../../../mysql/client/login_probe.ts";
import { formatEndpoint, isLoopback } from "../../config/endpoint.ts";
import { rollingChangeMs } from "./members.ts";
import { describe, type Finding } from "../registry/finding.ts";
import type { NodeStatus } from "../../schemas/status.ts";
import {
  loginRemedies,
  loopbackOnly,
  networkingOff,
  remedies,
  slowLogin,
  wrongPort,
} from "./remedies.ts";
import { tlsFailed } from "../../../mysql/client/client_error.ts";

type Failed = LoginProbeResult & { readonly kind: "failed" };

/**
 * agent: the agent's login on the local server. replica: a replication account there. member:
 * this node's replication account at the member `id`.
 */
export interface LoginTarget {
  readonly kind: "agent" | "replica" | "member";
  readonly id: string;
}

/** The latest periodic probe of one target. */
export interface Outcome {
  readonly target: LoginTarget;
  readonly login: LoginProbeResult;
  /** Consecutive failed or slow logins. */
  readonly failures: number;
  /** The time of the first of them. */
  readonly since: number;
}

const wrongPassword = new Set([1045, 1698]);
/** ER_PLUGIN_IS_NOT_LOADED: an upgraded server lacks the account's authentication plugin. */
const noPlugin = 1524;
/** ER_NEW_ABORTING_CONNECTION: "init_connect command failed". */
const initConnectFailed = 1184;

/** A cached result that is reported again does not count as another failure. */
export function record(before: Outcome | undefined, now: Omit<Outcome, "failures">): Outcome {
  if (now.login.kind === "in" && now.login.greetingMs < 2_000) return { ...now, failures: 0 };
  if (before === undefined || before.failures === 0) return { ...now, failures: 1 };
  const failures = before.failures + (before.login === now.login ? 0 : 1);
  return { ...now, failures, since: before.since };
}

/**
 * Whether a failure needs another probe before it is reported. A new account may not have replicated
 * yet. Without an answer from MySQL, a packet may be lost or the server may be starting.
 */
export function isUnconfirmed(outcome: Outcome): boolean {
  return outcome.failures > 0 && outcome.failures < failuresToConfirm(outcome);
}

function failuresToConfirm({ target, login }: Outcome): number {
  const rejected = login.kind === "failed" && login.errorNumber !== 0;
  if (rejected && target.kind === "agent") return 1;
  return rejected || login.kind === "in" ? 2 : 3;
}

/** `primary` is empty if unknown. `initConnect` is the local server's setting, and `user` the agent's. */
export function checkLogins(
  outcomes: readonly Outcome[],
  { primary, initConnect, user }: Readonly<Record<"primary" | "initConnect" | "user", string>>,
): readonly Finding[] {
  const matters = ({ target, login }: Outcome) => {
    if (target.kind === "agent" || login.kind === "in") return true;
    if (target.kind === "replica" && initConnect === "") return false;
    // A replica resets the passwords of the replication accounts when it is promoted.
    const fixedLater = login.errorNumber === noPlugin || wrongPassword.has(login.errorNumber);
    return !fixedLater || target.id === primary;
  };
  const failed = outcomes.filter((outcome) =>
    outcome.failures > 0 && !isUnconfirmed(outcome) && matters(outcome)
  );
  const atReplicas = outcomes.filter(({ target }) =>
    target.kind === "member" && target.id !== primary
  );
  // If at least half of them accept the login, the next primary still finds enough replicas.
  const tolerable =
    2 * atReplicas.filter((outcome) => failed.includes(outcome)).length <= atReplicas.length;
  return failed.map((outcome) =>
    tolerable && atReplicas.includes(outcome)
      ? { ...findingOf(outcome, user), countsAt: Infinity }
      : findingOf(outcome, user)
  );
}

function findingOf({ target: { kind, id }, login, since }: Outcome, user: string): Finding {
  if (login.kind === "in") return { name: "login_slow", ...slowLogin(login.greetingMs, id) };
  const { errorNumber } = login;
  const error = errorText(login);
  if (kind === "agent") {
    const message = `a new login of the agent to its MySQL fails (${error})`;
    return { name: "agent_login_failed", message, fix: agentLoginFix(login, user) };
  }
  if (kind === "replica" || errorNumber === initConnectFailed) {
    const message = `MySQL on ${id} disconnects replicas because init_connect fails (${error})`;
    return { name: "init_connect_unsafe", message, fix: remedies.initConnect(id), source: id };
  }
  const name = "replica_login_failed";
  const fix = fixOfError(id, login) ?? remedies.network(id);
  if (wrongPassword.has(errorNumber)) {
    const message = `MySQL on ${id} refuses replication.passwd of this node (${error})`;
    return { name, message, fix, countsAt: since + rollingChangeMs };
  }
  return {
    name,
    message: `this server could not replicate from ${id} after a failover (${error})`,
    fix,
    source: id,
  };
}

/** Reports the member `id` if too few of the other voters could replicate from it. */
export function checkReachable(id: string, statuses: readonly NodeStatus[]): readonly Finding[] {
  const others = statuses.filter((status) =>
    status.id !== id && status.voters.includes(status.id) && status.mysql.state === "ALIVE"
  );
  const failing = others.filter(({ warnings }) => warnings.some(({ source }) => source === id));
  const [first] = failing;
  if (first === undefined) return [];
  if (areEnough(others.length - failing.length, first.reduced ?? first.quorum)) return [];
  const fix = "see their warnings for the cause";
  return [{ ...unreachableFrom(failing.map(({ id }) => id), id), fix }];
}

/** Whether a new primary can commit if this many voters connect to it. */
export function areEnough(connected: number, { k }: { readonly k: number }): boolean {
  return connected >= Math.max(1, k);
}

export function unreachableFrom(others: readonly string[], id: string): Finding {
  return {
    name: "server_unreachable",
    message: `${others.join(" and ")} cannot log in to MySQL on ${id}, so it could not commit as ` +
      "a new primary",
    fix: remedies.network(id),
  };
}

function agentLoginFix({ reason, errorNumber, code }: Failed, user: string): string {
  if (reason === "timeout") return remedies.slowLogins();
  return wrongPassword.has(errorNumber) && code !== "ENOENT"
    ? "correct the account or mysql.passwd, which the agent rereads immediately"
    : loginAdvice({ errno: errorNumber, code: code ?? "" }, user);
}

/** MySQL's error without the connection number, so that repeated failures have the same text. */
function errorText({ errorNumber, because, detail = because }: Failed): string {
  const text = detail.replace(/\bconnection \d+/, "connection");
  return errorNumber === 0 ? text : `${errorNumber}: ${text}`;
}

/** The fix for a failed replication login at `node`, if the error alone determines it. */
function fixOfError(node: string, login: Failed, skipsNames = false): string | undefined {
  const { reason, connected, errorNumber, code = "" } = login;
  if (wrongPassword.has(errorNumber)) return remedies.replicationPassword;
  if (reason === "timeout" && connected) return remedies.slowLogins(node, skipsNames);
  if (code === tlsFailed) return remedies.replicationTls(node);
  if (["ENOTFOUND", "EAI_AGAIN"].includes(code)) {
    return `add the host name of ${node} to DNS, or to /etc/hosts on every node`;
  }
  if (errorNumber === tooManyConnections) return `raise max_connections on ${node}`;
  if (errorNumber === 0) return undefined;
  const cause = receiverCause(errorNumber, "");
  if (cause === "network") return undefined;
  return (cause && loginRemedies(node)[cause]) ?? `see the error log of MySQL on ${node}`;
}

/** A node that the others probe. `host` and `port` are where replicas connect. */
export interface ProbedNode {
  readonly id: string;
  readonly host: string;
  readonly port: number;
  readonly serverUuid: string;
  /** Null if the server did not report it. */
  readonly listenAddress: ListenAddress | null;
}

/** The result of one node's probe of another. */
export interface Probe {
  readonly from: string;
  readonly to: string;
  /** Why the agent could not be called; null if it could. */
  readonly agent: string | null;
  /** Null if there is no server, or no account to try. */
  readonly mysql: LoginProbeResult | null;
}

/** Nodes that fail to reach the same node for the same reason share one finding. */
export function checkConnectivity(
  nodes: readonly ProbedNode[],
  probes: readonly Probe[],
): readonly (Finding & { readonly from: readonly string[]; readonly to: string })[] {
  const failures = probes.flatMap(({ from, to, agent, mysql }) => {
    const node = nodes.find(({ id }) => id === to);
    const login = node === undefined || mysql === null ? null : loginProblem(node, mysql);
    return [
      ...agent === null ? [] : [{ from, to, what: `cannot call the agent of ${to}: ${agent}` }],
      ...login === null ? [] : [{ from, to, what: `cannot log in to MySQL on ${to}: ${login}` }],
    ];
  });
  return [...Map.groupBy(failures, ({ what }) => what)].map(([what, group]) => {
    const from = group.map(({ from }) => from);
    const message = `${from.join(" and ")} ${what}`;
    return { name: "member_unreached", message, from, to: group[0]?.to ?? "" };
  });
}

/** Null for a login that is good enough for a failover. */
function loginProblem(node: ProbedNode, login: LoginProbeResult): string | null {
  const skipsNames = node.listenAddress?.skipsNames;
  if (login.kind === "failed") {
    // Without the client's host, the same error from several nodes is reported once.
    const error = errorText(login).replace(/'@'[^']*'/, "'");
    return `${error}; ${fixOfError(node.id, login, skipsNames) ?? connectionFix(node, login)}`;
  }
  if (login.serverUuid !== node.serverUuid) {
    return `a different server (${login.serverUuid}) answers at ${formatEndpoint(node)}; correct ` +
      `server.endpoint or mysql.port (or mysql.advertise) on ${node.id}, or the address that its name resolves to`;
  }
  return login.greetingMs < 4_000
    ? null
    : describe(slowLogin(login.greetingMs, node.id, skipsNames));
}

/** Suggests a network problem only if the server's own settings are correct. */
function connectionFix({ id, host, port, listenAddress }: ProbedNode, login: Failed): string {
  if (login.greetingMs !== null) return `fix that error on ${id}`;
  const cause = listenAddress && (networkingOff(listenAddress, id) ??
    (isLoopback(host) ? null : loopbackOnly(listenAddress, id)) ??
    wrongPort(listenAddress, port, id));
  if (cause !== null) return describe(cause);
  const bindAddress = listenAddress?.bindAddress ?? "unknown";
  return `${remedies.network(id)} (now ${bindAddress}), for ${host} port ${port}`;
}
