/** Checks the receiver and applier threads of a replica, from one poll of MySQL to the next. Pure. */
import {
  applierHasFailed,
  applierMayResume,
  dialectOfFacts,
  type ReplicationFacts,
  type ServerFacts,
} from "../../../mysql/facts/facts.ts";
import { EMPTY_POSITION, type Position } from "../../../raft/model/types.ts";
import { formatEndpoint } from "../../config/endpoint.ts";
import { gtidPositions, position } from "../../schemas/positions.ts";
import { Durations } from "./durations.ts";
import { type Finding, remedyOf } from "../registry/finding.ts";
import { loginRemedies, rebuildRemedy, remedies } from "./remedies.ts";
import { tooManyConnections } from "../../../mysql/client/connection_limit.ts";
import { receiverCause } from "../../../mysql/replication/receiver_causes.ts";
import { existingAccounts } from "../../../mysql/accounts/agent_repair.ts";
import { workerTableTransaction } from "../../../mysql/replication/worker_table.ts";
import { quoteApplierError } from "../../../mysql/row_values.ts";
import { truncate } from "../../../lib/text.ts";
import { commands } from "../registry/commands.ts";

/** A receiver may be down this long for an ordinary reconnect. */
const reconnectMs = 3_000;
/** A receiver that has run this long has recovered. Two with one server_id disconnect each other in turn. */
const flappingMs = 15_000;
/** An applier reports no lag shortly before it commits its last transaction. */
const forgottenMs = 10_000;

/** The source reports these after the login, so a receiver runs for a moment before each failure. */
export const failAfterLogin: readonly Finding["name"][] = [
  "receiver_failed",
  "transactions_out_of_reach",
  "primary_lacks_transactions",
];
const duplicates: readonly string[] = ["server_id_twice", "server_uuid_twice"];

interface ReceiverOutage {
  readonly primary: string;
  readonly since: number;
  /** The last poll in which the receiver did not run. */
  readonly downAt: number;
  /** Its last error, which MySQL clears at each restart of the thread. */
  readonly error: Finding | null;
  /** All that it has had. The agent may delete the relay log before a retry. */
  readonly had: Position;
}

/** A failure is reported until a retry has succeeded, and not only until one has begun. */
export class ReplicationChecks {
  #outage: ReceiverOutage | null = null;
  /** The error of an applier that the agent restarts by itself. */
  #retried: { readonly finding: Finding; readonly executed: string } | null = null;
  readonly #forgotten = new Durations<string>();

  /** `primary` is the node that this server should replicate from, if any. */
  *threads(facts: ServerFacts, at: number, primary: string | null): Iterable<Finding> {
    const outage = this.#outage = primary === null ? null : this.#nextOutage(facts, at, primary);
    const isDuplicate = duplicates.includes(outage?.error?.name ?? "");
    if (outage !== null && (isDuplicate ? at : outage.downAt) - outage.since >= reconnectMs) {
      const message = "the receiver thread is not running, so this replica acknowledges nothing";
      const showStatus = dialectOfFacts(facts).showReplicaStatus;
      const fix = `the agent restarts it; if not, check "${showStatus}"`;
      yield outage.error ?? { name: "receiver_stopped", message, fix };
    }
    if (primary !== null) yield* this.#applier(facts);
  }

  #nextOutage(facts: ServerFacts, at: number, primary: string): ReceiverOutage | null {
    const { replication } = facts;
    const before = this.#outage?.primary === primary ? this.#outage : null;
    const isRunning = replication?.receiver === "running";
    if (isRunning && before === null) return null;
    const { union, contains } = gtidPositions;
    const has = union(position(facts.executed), position(facts.received));
    const error = (replication && receiverError(replication, primary)) ?? before?.error ?? null;
    const { since = at, had = has, downAt = at } = before ?? {};
    if (!isRunning) return { primary, since, downAt: at, error, had: union(had, has) };
    const name = error?.name ?? "";
    const mayFail = duplicates.includes(name) ||
      failAfterLogin.some((one) => one === name) && contains(had, has);
    return mayFail && at - downAt < flappingMs ? before : null;
  }

  *#applier(facts: ServerFacts): Iterable<Finding> {
    const { replication, executed, received } = facts;
    if (replication !== null && applierHasFailed(replication)) {
      const { applierErrorNumber, applierError, workerError } = replication;
      const message = quoteApplierError(applierErrorNumber, causeOf(workerError || applierError));
      const start = dialectOfFacts(facts).startReplica.replace(/ FOR .*/, "");
      const finding: Finding = {
        name: "applier_stopped",
        message,
        ...applierFix(replication, start),
      };
      this.#retried = applierMayResume(replication) ? { finding, executed } : null;
      return yield finding;
    }
    if (this.#retried === null) return;
    const isApplied = gtidPositions.contains(position(executed), position(received));
    if (isApplied || executed !== this.#retried.executed) this.#retried = null;
    else yield this.#retried.finding;
  }

  /**
   * After RESET BINARY LOGS AND GTIDS (on some versions also "mysqladmin refresh"), a replica has
   * the rows but not their GTIDs, and can never be promoted.
   */
  history(
    facts: Pick<ServerFacts, "executed" | "received" | "owned" | "replication">,
    at: number,
  ): Finding[] {
    const { replication } = facts;
    // A delayed replica can report no lag while it waits, and so can a blocked applier on 5.7.
    const idle = replication?.applier === "running" && replication.lagSeconds === 0 &&
      replication.delaySeconds === 0 && facts.owned === "";
    const missing = idle
      ? gtidPositions.subtract(position(facts.received), position(facts.executed))
      : EMPTY_POSITION;
    const since = this.#forgotten.update([missing], at);
    if (missing === EMPTY_POSITION || at - since(missing) < forgottenMs) return [];
    const message = `this server applied ${missing}, but a reset removed those GTIDs from ` +
      "gtid_executed, so it cannot be promoted";
    return [{ name: "history_forgotten", message, ...rebuildRemedy() }];
  }
}

const unlessSource = "unless the primary reports deleted binary logs, ";

function receiverError(replication: ReplicationFacts, primary: string): Finding | null {
  const { receiverErrorNumber: number, sourceHost, sourcePort, user } = replication;
  if (number === 0) return null;
  const error = `${number}: ${causeOf(replication.receiverError)}`;
  const source = formatEndpoint({ host: sourceHost, port: sourcePort });
  const found = (name: Finding["name"], what: string, fix = "") => {
    return { name, message: `${what} (${error})`, fix };
  };
  if (/equal MySQL server UUID/i.test(error)) {
    const what = "another member has the server_uuid of this server";
    return found("server_uuid_twice", what, remedies.serverUuid());
  }
  if (/equal MySQL server id|same server_uuid\/server_id/i.test(error)) {
    const what = "another member has the server_id of this server";
    return found("server_id_twice", what, remedies.serverId());
  }
  if (number === tooManyConnections) {
    return found(
      "receiver_locked_out",
      `all connections of ${source} are in use`,
      `raise max_connections on ${primary}`,
    );
  }
  if (/certificate verify failed|certificate validation/i.test(error)) {
    const fix = "check its expiry and host name, and replication.ssl-ca here";
    return found("receiver_refused", `the receiver rejects the TLS certificate of ${source}`, fix);
  }
  const cause = receiverCause(number, replication.receiverError);
  const loginRemedy = cause && loginRemedies(primary)[cause];
  if (loginRemedy) {
    return found(
      "receiver_refused",
      `${source} refuses the replica's login as ${user}`,
      loginRemedy,
    );
  }
  const failed = (fix: string) =>
    found("receiver_failed", "the receiver stopped with an error", fix);
  const command = commands.switchover;
  const move = `check the disk of ${primary}, and run "${command.line}"; a rebuild would not help`;
  switch (cause) {
    case "purged": {
      const what = "the primary has purged binary logs that this server needs";
      return {
        ...found("transactions_out_of_reach", what),
        ...rebuildRemedy(unlessSource, primary),
      };
    }
    case "sourceBehind": {
      const what = `${primary} lacks transactions of its own that this server has`;
      const { fix } = remedyOf("primary_lacks_transactions");
      return found("primary_lacks_transactions", what, fix);
    }
    case "network":
    case "tls": {
      const fix = cause === "tls" ? remedies.replicationTls(primary) : networkFix(error, primary);
      return found("receiver_unconnected", `the receiver cannot reach ${source}`, fix);
    }
    case "packet": {
      const sql = "SET GLOBAL replica_max_allowed_packet = 1073741824";
      const fix =
        `run ${sql} here (before MySQL 8.0.26: slave_max_allowed_packet), and set that in my.cnf`;
      return { ...failed(fix), sql };
    }
    case "sourceLog":
      return { ...failed(`the primary cannot read its own binary log: ${move}`), command };
    case "relayLog":
      return failed(
        "check this server's disk and error log; if that reports a failed checksum verification, " +
          `the primary's binary log or the network has damaged an event: ${move}`,
      );
    default:
      return failed(`see the error logs of MySQL here and on ${primary}`);
  }
}

function networkFix(error: string, primary: string): string {
  const noHandshake = /initial communication packet/.test(error);
  return noHandshake ? remedies.slowLogins(primary) : remedies.network(primary);
}

/** Errors for a row, table, schema, routine or account that does not exist. */
const missingHere = new Set([1008, 1032, 1049, 1051, 1146, 1305, 1396]);

function applierFix(replication: ReplicationFacts, start: string) {
  if (workerTableTransaction(replication) !== null) {
    return {
      fix: "a dump of the mysql schema replaces the applier's own table; the agent skips that " +
        "statement, unless the replica is held",
    };
  }
  if (applierMayResume(replication)) {
    return {
      fix: "free disk space or end the session that holds the lock; the agent then retries",
    };
  }
  if (existingAccounts(replication) !== null) {
    return rebuildRemedy(
      `the account exists here: drop it with sql_log_bin=0 and run ${start}, or `,
    );
  }
  return missingHere.has(replication.applierErrorNumber)
    ? rebuildRemedy("the object was created on the primary with sql_log_bin=0, or deleted here; ")
    : rebuildRemedy(`fix that error and run ${start}, or `);
}

/** MySQL's error on one line, without the statement, which may contain secrets. */
function causeOf(text: string): string {
  const line = text.replace(/\s+/g, " ").trim().replace(/\.? (?:Default database|Query): '.*$/, "");
  // The cause follows the log position or the attempt count.
  const cause = /\b(?:Message: |end_log_pos \d+; )(.+)$/.exec(line)?.[1] ?? line;
  return truncate(cause, 200);
}
