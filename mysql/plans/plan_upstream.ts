/** The channel through which a standby's leader replicates from its upstream; see `raft/sites/standby.ts`. */
import { dialectOfFacts, type LogPosition, type ServerFacts } from "../facts/facts.ts";
import { formatLine, fromInterval, parse } from "../gtid.ts";
import {
  changeSource,
  changeStatement,
  serviceTables,
  type SourceAddress,
  sourceKeyword,
  upstreamChannel,
} from "../sql/dialect.ts";
import { quoteString } from "../sql/quote.ts";
import { type Statement, statement } from "./plan.ts";
import { has } from "../capabilities.ts";

/** Where the applier stops. */
export type Until =
  | LogPosition
  | { readonly before: string }
  | { readonly after: string }
  | "unlimited";

/** A longer backlog is worth one more start of the applier; see `startApplier`. */
const sequentialMax = 32n;

/**
 * Starts the receiver. It must not acknowledge: the upstream would count that in place of one of its
 * voters, and could then lose the commit in a failover. Only the thread gets the password, because
 * that of a channel is stored in a table and copied into backups.
 *
 * A receiver that loses its connection soon stops, so that the agent checks the source first.
 */
export function connectUpstream(facts: ServerFacts, source: SourceAddress): readonly Statement[] {
  const dialect = dialectOfFacts(facts);
  const options = {
    ...source,
    password: "",
    autoPosition: true,
    heartbeatPeriodSeconds: 1,
    retries: 1,
  };
  const create = onChannel(changeSource(dialect, options), "create the upstream channel");
  const off = `SET GLOBAL ${dialect.semiSyncReplica.enabled} = OFF`;
  const login = `USER = ${quoteString(source.user)} PASSWORD = ${quoteString(source.password)} `;
  return [
    ...facts.upstream === undefined ? [create] : [],
    ...facts.semiSyncReplica.installed ? [statement(off, "disable acknowledgements")] : [],
    { ...onChannel(dialect.startReceiver, "start the upstream receiver", login), secret: true },
  ];
}

/** Creates the channel with one closed relay log. Its receiver is never started. */
export function createWithoutSource({ version }: ServerFacts): readonly Statement[] {
  const keyword = sourceKeyword(version);
  return [
    changeStatement(keyword, [`${keyword}_HOST = 'fetch.invalid'`]),
    "FLUSH NO_WRITE_TO_BINLOG RELAY LOGS FOR CHANNEL ''",
  ].map((sql) => onChannel(sql, "create a replication channel"));
}

export function applyRelayFile(facts: ServerFacts, name: string): readonly Statement[] {
  const start = [`RELAY_LOG_FILE = ${quoteString(name)}`, "RELAY_LOG_POS = 4"];
  const select = changeStatement(sourceKeyword(facts.version), start);
  return [
    { ...onChannel(select, "select the relay log"), relayLog: "resent" },
    startApplier(facts, "unlimited"),
  ];
}

const quotedServiceTables = serviceTables.map(quoteString).join(",");

/** A dump does not have these tables. The applier must be stopped. */
export const ignoreServiceTables: Statement = onChannel(
  `CHANGE REPLICATION FILTER REPLICATE_WILD_IGNORE_TABLE = (${quotedServiceTables}) FOR CHANNEL ''`,
  "ignore the tables of managed services",
);

/** `after` replaces its SQL_AFTER_GTIDS with a position in the relay log; see `startApplier`. */
export type UpstreamStatement = Statement & { readonly after?: string };

export interface UpstreamGoal {
  readonly mayReceive: boolean;
  /** How far a stopped applier may run; null leaves it stopped. */
  readonly until: Until | null;
  /** The applier must not run without a limit, as it does after a manual START REPLICA. */
  readonly limited: boolean;
}

/**
 * Starts the applier, and stops threads that must not run. That includes a receiver that fails to
 * connect: it cannot be stopped during an attempt, and would delay every change of the server's role.
 */
export function maintainUpstream(
  facts: ServerFacts,
  goal: UpstreamGoal,
): readonly UpstreamStatement[] {
  const { upstream: channel, semiSyncReplica } = facts;
  if (channel === undefined) return [];
  const { stopReceiver, stopApplier } = dialectOfFacts(facts);
  const statements: UpstreamStatement[] = [];
  if (channel.applier === "stopped" && goal.until !== null) {
    const { after, ...start } = startApplier(facts, goal.until);
    // A forced promotion applies everything, and must not depend on reading the relay log first.
    statements.push({ ...start, ...goal.mayReceive && after && { after } });
  } else if (channel.applier === "running" && goal.limited && channel.until === undefined) {
    statements.push(onChannel(stopApplier, "stop the upstream applier"));
  }
  const acknowledges = semiSyncReplica.enabled || semiSyncReplica.status;
  const fails = channel.receiver === "connecting" && channel.receiverErrorNumber !== 0;
  if (channel.receiver !== "stopped" && (!goal.mayReceive || acknowledges || fails)) {
    statements.push(onChannel(stopReceiver, "stop the upstream receiver"));
  }
  return statements;
}

/** Deletes the relay log too. */
export function removeChannel(facts: ServerFacts): readonly Statement[] {
  if (facts.upstream === undefined) return [];
  const { stopReplica, resetReplicaAll } = dialectOfFacts(facts);
  return [stopReplica, resetReplicaAll].map((sql) => onChannel(sql, "remove the upstream channel"));
}

/**
 * With SQL_AFTER_GTIDS, MySQL 8.0 applies with one thread. A long backlog therefore stops before
 * one of its last transactions, and the next start applies the rest.
 *
 * SQL_AFTER_GTIDS overlooks tagged GTIDs, and the applier would run past its limit.
 */
export function startApplier(facts: ServerFacts, until: Until): UpstreamStatement {
  const start = (clause: string) =>
    onChannel(dialectOfFacts(facts).startApplier, "start the upstream applier", clause);
  if (until === "unlimited") return start("");
  if ("before" in until) return start(`UNTIL SQL_BEFORE_GTIDS = ${quoteString(until.before)} `);
  if ("file" in until) {
    return start(
      `UNTIL RELAY_LOG_FILE = ${quoteString(until.file)}, RELAY_LOG_POS = ${until.position} `,
    );
  }
  for (const [source, intervals] of parse(until.after).sources) {
    const { last } = intervals.findLast(({ first, last }) => last - first > sequentialMax) ?? {};
    if (last === undefined) continue;
    return startApplier(facts, { before: formatLine(fromInterval(source, { first: last, last })) });
  }
  const after = start(`UNTIL SQL_AFTER_GTIDS = ${quoteString(until.after)} `);
  return has(facts.version, "tags in GTIDs") ? { ...after, ...until } : after;
}

/** Turns a statement for the default channel into one for the upstream channel. */
function onChannel(sql: string, what: string, clause = ""): Statement {
  const named = sql.replace(/FOR CHANNEL ''$/, () => `${clause}FOR CHANNEL '${upstreamChannel}'`);
  return statement(named, what, { deadline: "thread" });
}
