/**
 * The variables of a server that is to be a member: what they are, what they should be, and why. The order is
 * that of the block in docs/requirements.md. Pure.
 */
import type { ServerFacts } from "../../mysql/facts/facts.ts";
import type { ServerVariables } from "../../mysql/server/server_variables.ts";
import { verbosityMin } from "../../mysql/plans/primary_settings.ts";
import { has } from "../../mysql/capabilities.ts";
import type { Survey } from "../../mysql/facts/survey.ts";
import {
  type SettingLine,
  type SettingMismatch,
  settingMismatches,
} from "../../mysql/eligibility.ts";
import { listensLocally } from "../members/connectivity.ts";
import type { Severity } from "./finding.ts";

/** What is known of a server that lets the agent in. */
export interface ServerSettingFacts extends Survey {
  /** The agent is let in as an account of localhost without the socket, by a look at its name. */
  readonly knownByName: boolean;
  /** The address where other hosts reach it; null where it is for its own host only. */
  readonly address: string | null;
  /** Its option files have it closed at each start: a leader is open now all the same. */
  readonly startsClosed: boolean;
  /** What the agent sets on a follower by itself, by name. */
  readonly followerSets: ReadonlySet<string>;
}

/** A variable, and what it should be. */
export interface RequiredSetting extends SettingLine {
  readonly severity: Exclude<Severity, "good">;
  readonly fulfilled: boolean;
  /** What is so, and what comes of it. */
  readonly because: string;
  /** The running server takes it, and nobody notices. */
  readonly live: boolean;
  /** What an operator must do before; nobody else writes it then. */
  readonly first: string | null;
}

/** With fewer, followers fall behind busy clients. */
const workersMin = 16;

/** Every variable that matters, also those that are right. */
export function requiredSettings(sight: ServerSettingFacts): readonly RequiredSetting[] {
  const { facts } = sight;
  const demanded = settingMismatches(facts).flatMap(({ because, line }) =>
    line === null ? [] : [wish(line, { severity: "error", fulfilled: false, because })]
  );
  return [
    ...demanded,
    ...fulfilledDemands(facts),
    ...serverNumber(sight),
    ...ways(sight),
    ...durability(sight),
    ...replication(sight),
  ];
}

/** What keeps the server from being a member and is no variable. */
export function otherMismatches({ facts }: ServerSettingFacts): readonly SettingMismatch[] {
  return settingMismatches(facts).filter(({ line }) => line === null);
}

type Judged =
  & Pick<RequiredSetting, "severity" | "fulfilled" | "because">
  & Partial<RequiredSetting>;

function wish(line: SettingLine, judged: Judged): RequiredSetting {
  return { live: false, first: null, ...line, ...judged };
}

/** So that what is right can be listed. */
function fulfilledDemands(facts: ServerFacts): readonly RequiredSetting[] {
  const right = [
    ["gtid_mode", facts.gtidMode === "ON"],
    ["enforce_gtid_consistency", facts.enforceGtidConsistency === "ON"],
    ["log_bin", facts.logBin],
    ["performance_schema", facts.performanceSchema],
  ] as const;
  return right.filter(([, fulfilled]) => fulfilled).map(([name]) =>
    wish({ name, value: "ON" }, { severity: "error", fulfilled: true, because: "" })
  );
}

/** Every server needs its own, and all that nobody set have the same. */
function serverNumber(
  { facts, untouched, address }: ServerSettingFacts,
): readonly RequiredSetting[] {
  const name = "server_id";
  if (facts.serverId === 0) return [];
  const own = address === null ? null : numberOf(address);
  const first = own === null ? "choose a number that no other server has" : null;
  return [wish({ name, value: String(own ?? facts.serverId + 1) }, {
    severity: "warning",
    fulfilled: !untouched.has(name),
    because: `server_id is ${facts.serverId} because nobody set it, and so it is on every other ` +
      "server like this one: two with one number throw each other out",
    first,
  })];
}

/** An IPv4 address is a number that no other host of the network has. */
function numberOf(address: string): number | null {
  const bytes = address.split(".").map(Number);
  const isAddress = bytes.length === 4 && bytes.every((byte) => byte >= 0 && byte <= 255);
  return isAddress ? bytes.reduce((number, byte) => number * 256 + byte) : null;
}

/** How others get in. */
function ways(sight: ServerSettingFacts): readonly RequiredSetting[] {
  const { door, address, variables } = sight;
  const local = listensLocally(door);
  const ownHost = address === null;
  return [
    wish({ name: "bind_address", value: "*" }, {
      severity: "error",
      fulfilled: ownHost || !local,
      because:
        `bind_address is ${door.bindAddress}, so no other host can connect and nobody could ` +
        "replicate from here",
    }),
    wish({ name: "skip_networking", value: "OFF" }, {
      severity: "error",
      fulfilled: !door.skipNetworking,
      because: "skip_networking is ON, so no other host can connect",
    }),
    wish({ name: "skip_name_resolve", value: "ON" }, {
      severity: "warning",
      fulfilled: isOn(variables.get("skip_name_resolve")),
      because:
        "skip_name_resolve is OFF, so every login waits for the name server, and a failover " +
        "needs new ones",
      first: beforeNamesGo(sight),
    }),
  ];
}

/** Who would not be let in any more. */
function beforeNamesGo({ knownByName, namedAccounts }: ServerSettingFacts): string | null {
  const steps = [
    ...knownByName
      ? [
        "set [mysql] socket in the agent's configuration, as only the socket is " +
        "localhost then",
      ]
      : [],
    ...namedAccounts.length === 0 ? [] : [
      `give ${namedAccounts.join(", ")} an address, or a pattern of addresses, in place of the ` +
      "host's name",
    ],
  ];
  return steps.length === 0 ? null : steps.join("; ");
}

/** What a crash leaves. */
function durability({ facts, followerSets }: ServerSettingFacts): readonly RequiredSetting[] {
  const { syncBinlog, flushLogAtTrxCommit, relayLogRecovery, syncRelayLog } = facts.durability;
  const { logErrorVerbosity } = facts;
  // Whoever lets followers sync rarely has decided that a crash of the host makes them uncertain.
  const loose = followerSets.has("sync_binlog");
  return [
    wish({ name: "sync_binlog", value: "1" }, {
      severity: "warning",
      fulfilled: loose || syncBinlog === 1,
      because: `sync_binlog is ${syncBinlog}, so a crash of the host may take commits with it`,
      live: true,
    }),
    wish({ name: "innodb_flush_log_at_trx_commit", value: "1" }, {
      severity: "warning",
      fulfilled: flushLogAtTrxCommit === 1,
      because: `innodb_flush_log_at_trx_commit is ${flushLogAtTrxCommit}, so a crash of the host ` +
        "takes rows whose transactions stay in the binary log, and no GTID shows the gap",
      live: true,
    }),
    wish({ name: "relay_log_recovery", value: "OFF" }, {
      severity: "warning",
      fulfilled: !relayLogRecovery,
      because: "relay_log_recovery is ON, so each restart of the server forgets what it had " +
        "acknowledged, and it is uncertain until it is in step again",
    }),
    wish({ name: "sync_relay_log", value: "1" }, {
      severity: "note",
      fulfilled: loose || syncRelayLog === 1,
      because:
        `sync_relay_log is ${syncRelayLog}, so the server is uncertain after a crash of its ` +
        "host until it is in step again; 1 costs a sync for each received transaction",
      live: true,
    }),
    wish({ name: "log_error_verbosity", value: String(verbosityMin) }, {
      severity: "warning",
      fulfilled: logErrorVerbosity >= verbosityMin,
      because: `log_error_verbosity is ${logErrorVerbosity}, so the error log does not tell of a ` +
        "stop that released waiting commits, and their clients may have been told",
      live: true,
    }),
  ];
}

function replication(
  { facts, variables, startsClosed }: ServerSettingFacts,
): readonly RequiredSetting[] {
  const { version } = facts;
  const word = has(version, "variables with replica and source") ? "replica" : "slave";
  const workers = Number(variables.get(`${word}_parallel_workers`) ?? 0);
  const format = variables.get("binlog_format") ?? "ROW";
  const wanted = [
    wish({ name: `${word}_parallel_workers`, value: String(workersMin) }, {
      severity: "note",
      fulfilled: workers >= workersMin,
      because: `${word}_parallel_workers is ${workers}, so this server falls behind busy clients ` +
        "and a failover waits for it",
      live: true,
    }),
    wish({ name: "binlog_format", value: "ROW" }, {
      severity: "warning",
      fulfilled: format === "ROW",
      because: `binlog_format is ${format}, so some statements may leave other rows on replicas`,
      live: true,
    }),
  ];
  if (!has(version, "appliers that keep the order of commits by themselves")) {
    wanted.push(...ordered(variables));
  }
  if (!has(version, "SET PERSIST")) {
    wanted.push(wish({ name: "super_read_only", value: "ON" }, {
      severity: "warning",
      fulfilled: startsClosed,
      because: "no option file has super_read_only, and MySQL " +
        `${version.text} cannot remember it: started by anybody but the agent, the server takes ` +
        "writes that no other one has",
    }));
  }
  return wanted;
}

/** Without both, workers do not share the work, or commit in an order of their own. */
function ordered(variables: ServerVariables): readonly RequiredSetting[] {
  const lines = [
    { name: "slave_parallel_type", value: "LOGICAL_CLOCK" },
    { name: "slave_preserve_commit_order", value: "ON" },
  ];
  return lines.map((line) => {
    const present = variables.get(line.name) ?? line.value;
    return wish(line, {
      severity: "warning",
      fulfilled: isSame(present, line.value),
      because: `${line.name} is ${present}, so several workers do not apply in the leader's order`,
    });
  });
}

const switches: Readonly<Record<string, string>> = { TRUE: "ON", 1: "ON", FALSE: "OFF", 0: "OFF" };

/** Do these mean the same? An option without a value is a switch that is on. */
export function isSame(one: string | null, other: string): boolean {
  const [left, right] = [one ?? "ON", other].map((value) => value.toUpperCase())
    .map((value) => switches[value] ?? value);
  return left === right;
}

function isOn(value: string | undefined): boolean {
  return value !== undefined && isSame(value, "ON");
}
