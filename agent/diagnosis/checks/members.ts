/**
 * Compares nodes with each other: what must match, and what must be unique. `cluster add`, status
 * and doctor all use this. A value that a node does not report never counts against it. Pure.
 */
import type { ServerFacts } from "../../../mysql/facts/facts.ts";
import { plural } from "../../../lib/text.ts";
import { parseVersion } from "../../../mysql/version.ts";
import { isLoopback, parseEndpoint } from "../../config/endpoint.ts";
import type { Fingerprint } from "../../schemas/cluster.ts";
import type { Durations } from "./durations.ts";
import { describe, failedCheck, type Finding, passed, remedyOf } from "../registry/finding.ts";
import type { Diagnostics } from "../../schemas/checks.ts";
import { remedies } from "./remedies.ts";
import { compareVariables } from "./variable_differences.ts";

/** A finding about a pair of nodes. */
export type Conflict = Finding & { readonly about: string; readonly nodes: readonly string[] };

export function findConflicts(nodes: readonly Fingerprint[]): readonly Conflict[] {
  return nodes.flatMap((one, index) =>
    nodes.slice(index + 1).flatMap((other) =>
      [...compareConfigs(one, other), ...compareServers(one, other)]
        .map((found) => ({ ...found, nodes: [one.id, other.id] }))
    )
  );
}

type Found = Omit<Conflict, "nodes">;

function differs(about: string, message: string, fix: string): Found {
  return { name: "settings_differ", about, message, fix };
}

const timingKeys = {
  "raft.heartbeat-timeout": "heartbeatMs",
  "raft.election-timeout": "electionMs",
  "vip.lease": "vipLeaseMs",
} as const;

function* compareConfigs(one: Fingerprint, other: Fingerprint): Iterable<Found> {
  const hostOf = ({ id }: Fingerprint) => parseEndpoint(id)?.host ?? "";
  const isLocal = (node: Fingerprint) => isLoopback(hostOf(node)) || !!node.config.listensLocally;
  // Loopback addresses work only if all nodes are on one host.
  if (isLocal(one) !== isLocal(other)) {
    const [local, remote] = isLocal(one) ? [one, other] : [other, one];
    const host = hostOf(local);
    const address = local.config.listensLocally;
    const resolved = address ? ` (${host} resolves to ${address} there)` : "";
    const fix = address
      ? `map ${host} to its network address in /etc/hosts there, then restart its agent`
      : "set server.endpoint there to an address that all nodes reach";
    const message = `${local.id} listens only on loopback${resolved}, and ${remote.id} is remote`;
    yield differs("server.endpoint", message, fix);
  }
  const [ownTiming, otherTiming] = one.config.configured && other.config.configured
    ? [one.config.configured, other.config.configured]
    : [one.config, other.config];
  for (const [key, field] of Object.entries(timingKeys)) {
    const first = ownTiming[field];
    const second = otherTiming[field];
    if (first === second || first === undefined || second === undefined) continue;
    const message = `${key} is ${first} ms on ${one.id} and ${second} ms on ${other.id}`;
    yield differs(key, message, "set the same value on every node, and restart its agent");
  }
  const promotable = (node: Fingerprint) => !node.witness && !node.superIdle && !node.takesNoWrites;
  if (promotable(one) && promotable(other) && one.config.vip !== other.config.vip) {
    const vip = ({ id, config }: Fingerprint) => `${id} has ${config.vip || "no virtual IP"}`;
    const fix = "set the same address and prefix in [vip] on every node that can be the primary. " +
      "With a xenon.json, run xenon config check on the node without one, and restart its agent";
    yield differs("vip", `${vip(one)} and ${vip(other)}`, fix);
  }
  const [own, theirs] = [one, other].map(({ config }) => config.readAddress || "not set");
  if (one.config.vip && other.config.vip && own !== theirs) {
    const message = `vip.read-address is ${own} on ${one.id} and ${theirs} on ${other.id}`;
    yield differs(
      "vip.read-address",
      message,
      "restart each agent once its file has the same value",
    );
  }
}

function* compareServers(one: Fingerprint, other: Fingerprint): Iterable<Found> {
  const first = one.server;
  const second = other.server;
  if (first === undefined || second === undefined) return;
  const both = `${one.id} and ${other.id} both have`;
  if (first.uuid === second.uuid) {
    const message = `${both} server_uuid ${first.uuid}, probably because a host was cloned`;
    const file = second.dataFolder === "" ? undefined : `${second.dataFolder}/auto.cnf`;
    const fix = remedies.serverUuid(other.id, file);
    yield { name: "server_uuid_twice", about: "server_uuid", message, fix };
  }
  if (first.serverId === second.serverId) {
    const message = `${both} server_id ${first.serverId}`;
    const fix = remedies.serverId(other.id);
    yield { name: "server_id_twice", about: "server_id", message, fix };
  }
  if (first.lowerCaseTableNames !== second.lowerCaseTableNames) {
    const message = `lower_case_table_names is ${first.lowerCaseTableNames} on ${one.id} and ` +
      `${second.lowerCaseTableNames} on ${other.id}`;
    const fix = "initialize one of the two data directories again, with the other server's value";
    yield differs("lower_case_table_names", message, fix);
  }
  // Either may become the primary. A source may differ by one series, but 5.7 cannot replicate from a newer one.
  const series = [seriesOf(first.version), seriesOf(second.version)];
  const older = Math.min(...series);
  const newer = Math.max(...series);
  if (newer - older > 1 || older === 0 && newer > 0) {
    const message = `${one.id} runs MySQL ${first.version} and ${other.id} ${second.version}, ` +
      "which cannot replicate from each other";
    yield differs("version", message, "upgrade the older one");
  }
}

/**
 * Numbers the release series: 0 for 5.7, 1 for 8.0, 2 up to 8.4, 3 for 9, and so on; NaN if unknown.
 * https://dev.mysql.com/doc/refman/9.7/en/replication-compatibility.html
 */
function seriesOf(text: string | undefined): number {
  const read = parseVersion(text ?? "");
  if (!read.ok) return NaN;
  const { major, minor } = read.version;
  if (major < 8) return 0;
  if (major === 8) return minor === 0 ? 1 : 2;
  return major - 6;
}

/** An operator needs a few minutes to change a setting node by node. */
export const rollingChangeMs = 300_000;

/** The conflicts that `self` reports in its status. */
export function ownConflicts(
  self: Fingerprint,
  others: readonly Fingerprint[],
  { durations, at }: { readonly durations: Durations<string>; readonly at: number },
): readonly Finding[] {
  const all = findConflicts([self, ...others]).filter(({ nodes }) => nodes.includes(self.id));
  // Both nodes report a duplicate ID. Only the minority reports a differing setting.
  const own = all.filter(({ name, about }) =>
    name !== "settings_differ" ||
    2 * all.filter((conflict) => conflict.about === about).length > others.length
  );
  const since = durations.update(own.map(describe), at);
  return own.map((conflict) => {
    if (conflict.name !== "settings_differ") return conflict;
    return {
      ...conflict,
      countsAt: isTiming(conflict) ? Infinity : since(describe(conflict)) + rollingChangeMs,
    };
  });
}

/** Different timeouts do not prevent a failover. */
export function isTiming({ about }: Pick<Conflict, "about">): boolean {
  return Object.hasOwn(timingKeys, about);
}

/** The next step of a rolling MySQL upgrade for a replica. `primary` is empty if there is none. */
export function checkUpgrade(
  self: Fingerprint,
  others: readonly Fingerprint[],
  primary: string,
): Finding[] {
  const own = self.server?.version;
  if (own === undefined || primary === "" || primary === self.id) return [];
  const source = others.find(({ id }) => id === primary)?.server?.version;
  if (seriesOf(own) < seriesOf(source)) {
    const message = `MySQL ${own} replicates from MySQL ${source} on ${primary}, which MySQL ` +
      "supports only for rolling back an upgrade";
    return [failedCheck("older_than_leader", message)];
  }
  if (source !== undefined && !(seriesOf(source) < seriesOf(own))) return [];
  // The primary is upgraded last, after a switchover.
  const older = others
    .filter(({ id, server }) => id !== primary && seriesOf(server?.version) < seriesOf(own))
    .map(({ id, server }) => `${id} (${server?.version})`).join(" and ");
  if (older === "") return [];
  const message =
    `if this server were promoted, older servers would replicate from MySQL ${own}, ` +
    "which MySQL does not support";
  return [{
    name: "newer_than_others",
    message,
    fix: `upgrade ${older} first`,
  }];
}

/** The primary waits for one more acknowledgement for each of these; see `raft/data/outsiders.ts`. */
export function checkAcknowledgers({ semiSyncSource: source }: ServerFacts): readonly Finding[] {
  return (source.enabled ? source.outsiders?.lasting ?? [] : []).map(({ user, host, serverUuid }) =>
    failedCheck(
      "outsider_acknowledges",
      `the unmanaged replica ${host} (login ${user}, server_uuid ${serverUuid || "unknown"}) ` +
        `uses semi-sync, so commits wait for ${plural(source.waitForCount, "acknowledgement")}`,
    )
  );
}

export interface Member {
  readonly id: string;
  readonly diagnostics: Diagnostics;
  /** How far its clock is ahead of the local one. */
  readonly aheadMs: number;
}

/** Compares the clocks, keys and variables of the members, for doctor. */
export function* compareDiagnostics(members: readonly Member[]): Iterable<Finding> {
  const [slowest, ...rest] = members.toSorted((one, other) => one.aheadMs - other.aheadMs);
  const fastest = rest.at(-1);
  if (slowest === undefined || fastest === undefined) return;
  const skewMs = fastest.aheadMs - slowest.aheadMs;
  const message = `the clock of ${fastest.id} is ${Math.round(skewMs / 1_000)} s ahead of ` +
    `${slowest.id}, so timestamps jump at a failover; elections do not depend on it`;
  yield skewMs < 2_000
    ? { name: "clocks_differ", ...passed("the clocks of all members agree") }
    : failedCheck("clocks_differ", message);
  yield* compareClientKeys(members.map(({ diagnostics }) => diagnostics));
  yield* compareVariables(members.map(({ id, diagnostics: { variables } }) => ({ id, variables })));
}

const keyLabels = [["ca", "CA certificates"], ["rsa", "RSA keys"]] as const;

/** Compares the keys that clients can pin. Different ones are MySQL's default, so this is a note. */
function* compareClientKeys(members: readonly Diagnostics[]): Iterable<Finding> {
  const differing = keyLabels.filter(([key]) =>
    new Set(members.flatMap(({ clientKeys }) => clientKeys?.[key] ?? [])).size > 1
  );
  if (differing.length === 0) return;
  const what = differing.map(([, label]) => label).join(" and ");
  yield {
    name: "client_keys_differ",
    message:
      `the MySQL servers have different ${what}, so a client that uses a copy of one cannot ` +
      "log in after a failover, nor can a caching_sha2_password client without TLS or key retrieval",
    ...remedyOf("client_keys_differ"),
  };
}
