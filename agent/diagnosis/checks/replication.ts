/** Checks the receiver and applier threads of a replica, from one poll of MySQL to the next. Pure. */
import {
  applierHasFailed,
  applierMayResume,
  dialectOfFacts,
  type ReplicationFacts,
  type ServerFacts,
} from "../../../mysql/facts/facts.ts";
import { EMPTY_POSITION } from "../../../raft/model/types.ts";
import { formatEndpoint } from "../../config/endpoint.ts";
import { gtidPositions, position } from "../../schemas/positions.ts";
import { Durations } from "./durations.ts";
import type { Finding } from "../registry/finding.ts";
import { loginRemedies, rebuildRemedy, remedies } from "./remedies.ts";
import { tooManyConnections } from "../../../mysql/client/connection_limit.ts";
import { receiverCause } from "../../../mysql/replication/receiver_causes.ts";
import { quoteApplierError } from "../../../mysql/row_values.ts";
import { truncate } from "../../../lib/text.ts";
import { commands } from "../registry/commands.ts";

/** A receiver may be down this long for an ordinary reconnect. */
const reconnectMs = 3_000;
/** Two replicas with one server_id disconnect each other in turn, and each runs in between. */
const flappingMs = 15_000;
const failuresMin = 3;
/** An applier reports no lag shortly before it commits its last transaction. */
const forgottenMs = 10_000;

export class ReplicationChecks {
  /** Since when the receiver has been unhealthy; null while it is healthy. */
  #since: number | null = null;
  /** Its last error, which MySQL clears at each restart of the thread. */
  #error: Finding | null = null;
  #stoppedAt = -Infinity;
  #failures = { count: 0, at: -Infinity, received: "", current: false };
  readonly #forgotten = new Durations<string>();

  /** `primary` is the node that this server should replicate from, if any. */
  *threads(facts: ServerFacts, at: number, primary: string | null): Iterable<Finding> {
    const { replication } = facts;
    if (replication !== null && primary !== null) {
      this.#error = receiverError(replication, primary) ?? this.#error;
    }
    const duplicate = ["server_id_twice", "server_uuid_twice"].includes(this.#error?.name ?? "");
    const running = !this.#keepsFailing(facts, at) && replication?.receiver === "running";
    if (primary === null || running && !(duplicate && at - this.#stoppedAt < flappingMs)) {
      this.#since = null;
      this.#error = null;
      this.#stoppedAt = -Infinity;
    } else if (!running) {
      this.#since ??= at;
      if (duplicate && replication !== null) this.#stoppedAt = at;
    }
    if (at - (this.#since ?? at) >= reconnectMs) {
      const message = "the receiver thread is not running, so this replica acknowledges nothing";
      const showStatus = dialectOfFacts(facts).showReplicaStatus;
      const fix = `the agent restarts it; if not, check "${showStatus}"`;
      yield this.#error ?? { name: "receiver_stopped", message, fix };
    }
    if (primary === null || replication === null || !applierHasFailed(replication)) return;
    const { applierErrorNumber, applierError, workerError } = replication;
    const message = quoteApplierError(applierErrorNumber, causeOf(workerError || applierError));
    const start = dialectOfFacts(facts).startReplica.replace(/ FOR .*/, "");
    yield { name: "applier_stopped", message, ...applierFix(replication, start) };
  }

  /** A receiver that fails at the same event after each restart runs most of the time. */
  #keepsFailing({ replication, received }: ServerFacts, at: number): boolean {
    const last = this.#failures;
    const current = Boolean(replication?.receiverErrorNumber);
    const earlier = received === last.received && at - last.at < flappingMs ? last.count : 0;
    const count = earlier + Number(current && !last.current);
    this.#failures = { count, at: current ? at : last.at, received, current };
    return count >= failuresMin && this.#error?.name === "receiver_failed";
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
  if (applierMayResume(replication)) {
    return {
      fix: "free disk space or end the session that holds the lock; the agent then retries",
    };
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
