/**
 * The status for callers without credentials. Messages may quote a MySQL error, and with it row values, account
 * hashes or file paths, so no free text is passed on. The keys stay the same.
 */
import type { NodeStatus } from "../../schemas/status.ts";
import type { UpstreamStatus } from "../../schemas/standby.ts";

export const redacted = "(redacted)";

/** The settings that are neither paths nor account names. */
const openSettings = /^(LogLevel|BackupIOPSLimits|\w+Timeout)$/;

function hide(text: string): string {
  return text === "" ? "" : redacted;
}

/** Every key is listed, so that a new one is not published by accident. */
const openKeys = [
  ...[
    "version",
    "id",
    "cluster",
    "role",
    "term",
    "epoch",
    "leader",
    "voters",
    "idle",
    "witness",
  ] as const,
  ...[
    "members",
    "quorum",
    "reduced",
    "lowestCount",
    "reducible",
    "pair",
    "priority",
    "zone",
    "zones",
    "errant",
    "mayHaveDiverged",
    "mysqld",
    "uptimeSeconds",
    "counters",
  ] as const,
  ...["ageMs", "agentVersion", "promotion", "repository", "commitThrottleMs"] as const,
  ...[
    "suspect",
    "verification",
    "standbys",
    "pendingSettings",
    "readOnlyPrimary",
    "acknowledges",
    "election",
    "lastSeen",
    "runningEvicted",
    "learners",
    "refusesReads",
  ] as const,
  // Their messages are built from numbers and node ids only.
  ...["tolerance", "downtime", "cooldown"] as const,
];

export function redactStatus(status: NodeStatus): NodeStatus {
  const { ineligible, warnings, pause, switchover, readers, publish, backup, mysql, members } =
    status;
  const { readAddress, unlogged, lacksUnlogged } = status;
  const reasonsOf = (reasons: NodeStatus["reasons"]) =>
    reasons.map((reason) => redactReason(reason, members));
  return {
    ...pick(status, openKeys),
    names: { cluster: hide(status.names.cluster), host: hide(status.names.host) },
    ...status.vip && { vip: { ...status.vip, address: redacted } },
    ...readAddress &&
      {
        readAddress: {
          ...readAddress,
          address: redacted,
          obstacle: readAddress.obstacle && redacted,
        },
      },
    clients: redactClients(status.clients),
    pause: pause && { ...pause, reason: hide(pause.reason) },
    readOnly: status.readOnly && { reason: hide(status.readOnly.reason) },
    switchover: switchover && { ...switchover, refused: switchover.refused && redacted },
    ...readers !== undefined &&
      { readers: readers.map((reader) => ({ ...reader, user: redacted })) },
    ...publish && { publish: { ...publish, error: publish.error && redacted } },
    ...status.upstream && { upstream: redactUpstream(status.upstream) },
    ...unlogged &&
      { unlogged: { firstAt: unlogged.firstAt, changedAt: unlogged.changedAt, tables: [] } },
    ...lacksUnlogged && { lacksUnlogged: { ...lacksUnlogged, tables: [] } },
    message: summaryOf(status),
    reasons: reasonsOf(status.reasons),
    ineligible: ineligible && { message: redacted, reasons: reasonsOf(ineligible.reasons) },
    warnings: warnings.map(({ name }) => ({ name, message: redacted })),
    backup: {
      state: backup.state,
      lastError: hide(backup.lastError),
      last: backup.last && { ...backup.last, message: redacted },
    },
    mysql: {
      ...pick(mysql, [
        "state",
        "option",
        "executed",
        "received",
        "receiverRunning",
        "applierRunning",
        "secondsBehind",
      ]),
      lastError: hide(mysql.lastError),
      ...pick(mysql, [
        "sourceLogFile",
        "sourceLogPosition",
        "endpoint",
        "serverUuid",
        "version",
        "semiSync",
      ]),
    },
    settings: status.settings.map(({ name, value }) => ({
      name,
      value: openSettings.test(name) ? value : hide(value),
    })),
  };
}

function redactClients(clients: NodeStatus["clients"]) {
  return { ...clients, balancers: clients.balancers.map((one) => ({ ...one, address: redacted })) };
}

function redactUpstream({ channel, ...upstream }: UpstreamStatus): UpstreamStatus {
  return { ...upstream, channel: channel && { ...channel, error: channel.error && redacted } };
}

function pick<T extends object, Key extends keyof T>(
  record: T,
  keys: readonly Key[],
): Pick<T, Key> {
  return Object.fromEntries(
    keys.filter((key) => key in record).map((key) => [key, record[key]]),
  ) as Pick<T, Key>;
}

/** Keeps the name, numbers, flags and the ids of members. */
function redactReason(
  reason: NodeStatus["reasons"][number],
  members: readonly string[],
): NodeStatus["reasons"][number] {
  const redact = (value: unknown): unknown => {
    if (typeof value === "string") return members.includes(value) ? value : hide(value);
    if (Array.isArray(value)) return value.map(redact);
    if (typeof value !== "object" || value === null) return value;
    return Object.fromEntries(Object.entries(value).map(([key, inner]) => [key, redact(inner)]));
  };
  return { ...redact(reason) as object, name: reason.name };
}

function summaryOf({ role, term, leader, reasons, warnings }: NodeStatus): string {
  const names = (title: string, list: readonly { readonly name: string }[]) =>
    list.length === 0 ? [] : [`${title}: ${list.map(({ name }) => name).join(", ")}`];
  return [
    `${role} in term ${term}`,
    leader === "" ? "no leader is known" : `the leader is ${leader}`,
    ...names("reasons", reasons),
    ...names("health warnings", warnings),
  ].join("; ");
}
