/** Decides the settings of the default replication channel: source address, account and TLS. */

import { isDeepStrictEqual } from "node:util";
import { has } from "../capabilities.ts";
import type { DatabaseSettings, Following } from "../database_types.ts";
import type { ServerFacts } from "../facts/facts.ts";
import { hasStep, type Plan } from "../plans/plan.ts";
import { planStopReceiver } from "../plans/plan_apply.ts";
import { discardRelayLog, follow } from "../plans/plan_follow.ts";
import type { ReplicaAccounts, SourceName } from "../accounts/replica_accounts.ts";
import { waitLonger } from "../client/slow_logins.ts";
import { cannotVerify, receiverErrors } from "./receiver_errors.ts";
import { CaFile, isOtherDirectory } from "./source_tls.ts";
import type { ChannelTls } from "../sql/dialect.ts";

export interface ChannelParts {
  readonly replication: Omit<DatabaseSettings["replication"], "user">;
  readonly accounts: Pick<ReplicaAccounts, "renews" | "pointed">;
  readonly now: DatabaseSettings["now"];
}

/** A stopping receiver turns its semi-sync status off shortly before it ends. */
const stoppingMsMax = 1_000;
/** The receiver retries every second. */
const fileErrorMs = 2_000;

/** The default channel of one server. */
export class Channel {
  readonly #parts: ChannelParts;
  /** Why the source's certificate is not verified. */
  tlsProblem: string | null = null;
  readonly #caFile = new CaFile("source");
  #fileErrorSince: number | null = null;
  #isFileUnreadable = false;
  /** replica_net_timeout was raised for a slow source. */
  #timeoutRaised = false;
  /** Since when the receiver has run with semi-sync enabled, but not in effect. */
  #semiSyncOffSince: number | null = null;

  constructor(parts: ChannelParts) {
    this.#parts = parts;
  }

  /**
   * The TLS options for this source, with their CA file in place. While its certificate is unknown, a
   * channel that already reads from it keeps its options, and for any other this rejects.
   */
  async prepareTls(
    source: NonNullable<Following["source"]>,
    facts: ServerFacts,
  ): Promise<ChannelTls> {
    const { replication, dataDirectory: directory, version } = facts;
    const { members } = this.#parts.replication;
    const stays = replication?.sourceHost === source.host && replication.sourcePort === source.port;
    if (stays && replication.receiverErrorNumber === receiverErrors.tlsFailed) {
      // The certificate may have been replaced. A later round uses the answer.
      members.transportTo(source, { use: "channel", fresh: true }).catch(() => {});
    }
    const transport = await members.transportTo(source, { use: "channel", fresh: false }).catch(
      (error) => {
        if (!stays) throw error;
      },
    );
    if (!transport) return replication!.tls;
    const runs = stays && replication.receiver === "running";
    // A source that has lost its certificate would not accept the receiver again.
    if (runs && replication.tls.ssl && transport.mode === "REQUIRED" && !transport.pinned) {
      return replication.tls;
    }
    const { options, problem } = await this.#caFile.prepare(transport, { directory, check: !runs });
    const isUnreadable = Boolean(transport.pinned) && await this.#cannotReadFile(facts);
    this.tlsProblem = isUnreadable
      ? "mysqld cannot read the CA file in its data directory"
      : problem;
    // Neither would one with yaSSL whose certificate has expired.
    const mayBeRefused = problem !== null && !has(version, "the reloading of certificates");
    if (runs && replication.tls.ssl && mayBeRefused) return replication.tls;
    return isUnreadable ? { ...options, sslCa: "" } : options;
  }

  /**
   * As if mysqld runs in a container. The error arises before the handshake, so the network cannot cause
   * it. It must last, because a file that was only missing has been written again by now. 5.7 does not
   * name the cause, so the directory must show it.
   */
  async #cannotReadFile(facts: ServerFacts): Promise<boolean> {
    const { replication, version } = facts;
    const fails = replication?.receiverErrorNumber === receiverErrors.tlsFailed &&
      (replication.receiverError.includes("set_default_verify_paths") ||
        !has(version, "the data dictionary") && await isOtherDirectory(facts));
    const now = this.#parts.now();
    this.#fileErrorSince = fails ? this.#fileErrorSince ?? now : null;
    return this.#isFileUnreadable ||= now - (this.#fileErrorSince ?? now) >= fileErrorMs;
  }

  /** The next statements toward the requested state. */
  plan(request: Following, facts: ServerFacts, user: string): Plan {
    const mayBeStopping = this.#mayBeStopping(facts);
    if (request.replaceRelayLog === "diverged") return discardRelayLog(facts, "diverged");
    if (request.source === null) return planStopReceiver(facts) ?? { kind: "done" };
    const longer = this.#timeoutRaised ? null : waitLonger(facts);
    if (longer !== null) return longer;
    const { replication: { password, passwords }, accounts } = this.#parts;
    const renew = accounts.renews(facts, { ...request.source, user });
    const { tls } = request;
    const source = { ...request.source, user, password: passwords?.inUse ?? password, ...tls };
    const renewTls = tls !== undefined && !isDeepStrictEqual(tls, facts.replication?.tls);
    const goal = { ...request, source, renew: renew || renewTls, mayBeStopping };
    return follow(facts, { ...goal, cannotVerify: cannotVerify(facts, this.tlsProblem) });
  }

  /** Records the settings that a completed plan gave the channel. */
  recordApplied(plan: Plan, source: SourceName): void {
    if (hasStep(plan, "raiseNetTimeout")) this.#timeoutRaised = true;
    if (hasStep(plan, "stopReceiver")) this.#semiSyncOffSince = null;
    if (!hasStep(plan, "changeSource")) return;
    this.#parts.accounts.pointed(source);
  }

  /** Called after `prepare` has reset replica_net_timeout. */
  prepared(): void {
    this.#timeoutRaised = false;
  }

  /**
   * During an operator's STOP REPLICA, a poll can show a running receiver without semi-sync.
   * Restarting it to make it acknowledge would undo that STOP.
   */
  #mayBeStopping({ replication, semiSyncReplica: { enabled, status } }: ServerFacts): boolean {
    if (replication?.receiver !== "running" || !enabled || status) {
      this.#semiSyncOffSince = null;
      return false;
    }
    const now = this.#parts.now();
    this.#semiSyncOffSince ??= now;
    return now - this.#semiSyncOffSince < stoppingMsMax;
  }
}
