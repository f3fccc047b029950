/** Decides the settings of the default replication channel: source address, account and TLS. */

import type { DatabaseSettings, Following } from "../database_types.ts";
import type { ServerFacts } from "../facts/facts.ts";
import { hasStep, type Plan } from "../plans/plan.ts";
import { planStopReceiver } from "../plans/plan_apply.ts";
import { discardRelayLog, follow } from "../plans/plan_follow.ts";
import type { ReplicaAccounts, SourceName } from "../accounts/replica_accounts.ts";
import type { Sessions } from "../client/sessions.ts";
import { waitLonger } from "../client/slow_logins.ts";
import { SourceTls } from "./source_tls.ts";

export interface ChannelParts {
  readonly replication: Omit<DatabaseSettings["replication"], "user">;
  readonly sessions: Pick<Sessions, "offersTls">;
  readonly accounts: Pick<ReplicaAccounts, "renews" | "pointed">;
  readonly now: DatabaseSettings["now"];
}

/** A stopping receiver turns its semi-sync status off shortly before it ends. */
const stoppingMsMax = 1_000;

/** The default channel of one server. */
export class Channel {
  readonly #parts: ChannelParts;
  readonly #tls: SourceTls;
  /** replica_net_timeout was raised for a slow source. */
  #timeoutRaised = false;
  /** Since when the receiver has run with semi-sync enabled, but not in effect. */
  #semiSyncOffSince: number | null = null;

  constructor(parts: ChannelParts) {
    this.#parts = parts;
    this.#tls = new SourceTls(parts.replication.transport ?? { mode: "PREFERRED", caFile: null });
  }

  /** The next statements toward the requested state. */
  plan(request: Following, facts: ServerFacts, user: string): Plan {
    const mayBeStopping = this.#mayBeStopping(facts);
    if (request.replaceRelayLog === "diverged") return discardRelayLog(facts, "diverged");
    if (request.source === null) return planStopReceiver(facts) ?? { kind: "done" };
    const longer = this.#timeoutRaised ? null : waitLonger(facts);
    if (longer !== null) return longer;
    const { replication: { password, passwords }, sessions, accounts } = this.#parts;
    const renew = accounts.renews(facts, { ...request.source, user });
    const known = { ...request.source, user, password: passwords?.inUse ?? password };
    // First, because the receiver's error may show whether the source supports TLS.
    const renewTls = this.#tls.renews(facts, known);
    const source = { ...known, ...this.#tls.options(known, sessions.offersTls) };
    return follow(facts, { ...request, source, renew: renew || renewTls, mayBeStopping });
  }

  /** Records the settings that a completed plan gave the channel. */
  recordApplied(plan: Plan, source: SourceName): void {
    if (hasStep(plan, "raiseNetTimeout")) this.#timeoutRaised = true;
    if (hasStep(plan, "stopReceiver")) this.#semiSyncOffSince = null;
    if (!hasStep(plan, "changeSource")) return;
    this.#parts.accounts.pointed(source);
    this.#tls.recordApplied({
      ...source,
      ...this.#tls.options(source, this.#parts.sessions.offersTls),
    });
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
