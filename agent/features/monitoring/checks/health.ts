/** The health warnings of one node: the current findings of all checks that its agent evaluates. */
import { checkAcknowledgers } from "../../../diagnosis/checks/members.ts";
import { refusesWrites } from "../../../../mysql/eligibility.ts";
import type { ServerFacts } from "../../../../mysql/facts/facts.ts";
import { isApplierHeld, isReceiverHeld } from "../../../../mysql/replication/operator_holds.ts";
import type { Server } from "../../../ports.ts";
import { leaderOf } from "../status/snapshot.ts";
import { checkData } from "../../../diagnosis/checks/data.ts";
import {
  describe,
  failedCheck,
  type Finding,
  type Findings,
} from "../../../diagnosis/registry/finding.ts";
import { carries, countsFrom, electionWarning } from "../../../diagnosis/registry/effects.ts";
import { diskFull } from "../../../diagnosis/checks/remedies.ts";
import { failAfterLogin, ReplicationChecks } from "../../../diagnosis/checks/replication.ts";
import { checkForeignChannel, checkServer } from "../../../diagnosis/checks/server.ts";
import type { Context } from "../../context.ts";
import { gtidFault, isLeading, type State } from "../../../../raft/model/state.ts";
import { reasonOf } from "../../../../raft/describe.ts";
import { ineligibleReason } from "../../../../raft/election/eligibility.ts";
import { chain } from "../../../../raft/model/reason.ts";
import { Durations } from "../../../diagnosis/checks/durations.ts";

export interface HealthOptions extends Pick<Context, "protocol" | "clock" | "log" | "state"> {
  readonly server: Pick<Server, "scarceDataDirectory">;
}

/** A replica may briefly lack transactions that were just purged, while they are in transit. */
const inTransitMs = 3_000;
/** A new primary removes its old channel within this time. */
const cleanupMs = 3_000;
const installMs = 3_000;
const diskEveryMs = 10_000;
/** A warning that returns within this time is not logged again. */
const relogMs = 600_000;
const loggedMax = 64;

const readOnlyPending = failedCheck(
  "read_only_pending",
  "super_read_only takes effect when the applier has finished its current statement, for " +
    "which a promotion would wait too. Until then the agent closes the sessions that try to write",
);

export class Health {
  readonly #options: HealthOptions;
  #replication = new ReplicationChecks();
  readonly #durations = new Durations<"installing" | "lacking">();
  #diskAt = -Infinity;
  /** The replicas whose receivers failed after their login, when this node was last the leader. */
  #unserved: readonly string[] = [];
  readonly #bySource = new Map<string, Findings>();
  /** When each message was last true, oldest first. */
  readonly #logged = new Map<string, number>();

  constructor(options: HealthOptions) {
    this.#options = options;
  }

  /** Each message includes its fix. MySQL's own error replaces a comparison with the same result. */
  get warnings(): readonly Finding[] {
    const warnings: Finding[] = [];
    this.#bySource.forEach((findings, source) => {
      for (const finding of current(findings)) {
        if (source !== "members" || !this.#serverReports(finding)) warnings.push(withFix(finding));
      }
    });
    return warnings;
  }

  #serverReports({ name }: Finding): boolean {
    return current(this.#bySource.get("server") ?? []).some((own) => own.name === name);
  }

  /** The name that heartbeat replies carry. */
  get heartbeatWarning(): string | null {
    const { clock, state } = this.#options;
    return electionWarning(this.warnings, clock.now(), state().role === "leader");
  }

  /** Evaluates one poll of MySQL. Null means that it did not respond, which is reported elsewhere. */
  evaluate(facts: ServerFacts | null): void {
    this.#checkSending();
    if (facts === null) {
      this.#replication = new ReplicationChecks();
      this.found("data", []);
      return this.found("server", []);
    }
    const { protocol, clock } = this.#options;
    const state = this.#options.state();
    const now = clock.now();
    // For a server that refuses writes, `checkServer` reports the cause.
    const replicates = state.role === "follower" && state.leader !== null &&
      state.following !== null && !isHeld(facts) && !refusesWrites(facts);
    // The agent installs the plugins when the server first needs them.
    const lacksPlugin = !facts.semiSyncSource.installed || !facts.semiSyncReplica.installed;
    const data = [...checkData(protocol, state, facts.purged)];
    const since = this.#durations.update([
      ...lacksPlugin && state.following?.acknowledge ? ["installing" as const] : [],
      ...data.length > 0 ? ["lacking" as const] : [],
    ], now);
    this.found("server", [
      ...this.#replication.threads(facts, now, replicates ? leaderOf(protocol, state) : null),
      ...checkServer(withoutClosedLog(facts, state), now - since("installing") > installMs),
      ...isLeading(state) && now - state.since > cleanupMs ? checkForeignChannel(facts) : [],
      ...this.#replication.history(facts, now),
      ...checkAcknowledgers(facts),
      ...facts.readOnlyPending ? [readOnlyPending] : [],
    ]);
    const recent = state.role === "leader" && now - since("lacking") < inTransitMs;
    this.found("data", recent ? [] : data);
    if (now - this.#diskAt >= diskEveryMs) void this.#checkDisk(now);
  }

  /** The replicas' own warnings end when they follow another primary, so this one keeps the cause. */
  #checkSending(): void {
    const { protocol, state } = this.#options;
    const polled = state();
    if (polled.role === "leader") {
      this.#unserved = Object.entries(polled.replies)
        .filter(([, reply]) => failAfterLogin.some((name) => carries(reply, name)))
        .map(([id]) => id).toSorted();
    }
    this.found("sending", () => {
      if (this.#unserved.length === 0 || state().role === "leader") return [];
      const reasons = [reasonOf(protocol, state()), ineligibleReason(protocol, state())]
        .flatMap((reason) => chain(reason ?? ""));
      if (!reasons.some(({ name }) => name === "replicas_unconnected")) return [];
      const replicas = this.#unserved.join(", ");
      const message = `as the primary, it could not send its binary log to ${replicas}: the ` +
        "login succeeded, and the receiver then stopped with an error, usually 1236";
      return [failedCheck("binlog_unsent", message)];
    });
  }

  async #checkDisk(now: number): Promise<void> {
    this.#diskAt = now;
    // A disk that fails shows in MySQL's own responses.
    const full = await this.#options.server.scarceDataDirectory().catch(() => null);
    this.found("disk", full === null ? [] : [{ name: "disk_nearly_full", ...diskFull(full) }]);
  }

  /** Replaces the earlier findings of this source, and logs the new ones. */
  found(source: string, findings: Findings): void {
    this.#bySource.set(source, findings);
    const { clock, log } = this.#options;
    for (const finding of current(findings)) {
      const message = describe(finding);
      const last = this.#logged.get(message) ?? -Infinity;
      this.#logged.delete(message);
      this.#logged.set(message, clock.now());
      if (clock.now() - last < relogMs) continue;
      const prefix = countsFrom(finding) === Infinity
        ? "Health warning"
        : "The next failover is at risk";
      log.write("warning", `${prefix}: ${message}`, { trouble: finding.name });
      const [oldest = ""] = this.#logged.keys();
      if (this.#logged.size > loggedMax) this.#logged.delete(oldest);
    }
  }
}

function current(findings: Findings): readonly Finding[] {
  return typeof findings === "function" ? findings() : findings;
}

/** Moves the fix into the message. */
function withFix(finding: Finding): Finding {
  return { ...finding, message: describe(finding), fix: null };
}

/** A receiver that is stopped because of an operator's hold is not a fault; status shows the hold. */
function isHeld(facts: ServerFacts): boolean {
  const { receiver = "stopped", receiverErrorNumber = 0 } = facts.replication ?? {};
  return isReceiverHeld(facts) ||
    isApplierHeld(facts) && receiver === "stopped" && receiverErrorNumber === 0;
}

/** A restart does not repair a former primary, and `only_copy` has its remedy. */
function withoutClosedLog(facts: ServerFacts, { durable }: State): ServerFacts {
  const { binlogClosed: _, ...rest } = facts;
  return gtidFault(durable) === null ? facts : rest;
}
