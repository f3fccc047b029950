/** What this server's receiver is told of its source: where it is, as whom to log in, and whether by TLS. */

import type { Following } from "../database_types.ts";
import type { ServerFacts } from "../facts/facts.ts";
import type { Plan } from "../plans/plan.ts";
import { stopReceiver } from "../plans/plan_apply.ts";
import { discardRelayLog, follow, points } from "../plans/plan_follow.ts";
import type { ReplicaAccounts } from "../accounts/replica_accounts.ts";
import type { Sessions } from "../client/sessions.ts";
import { isLonger, waitLonger } from "../client/slow_logins.ts";
import { SourceTls, type SourceTransport } from "./source_tls.ts";

export interface ChannelParts {
  readonly replication: { readonly password: string; readonly transport?: SourceTransport };
  readonly sessions: Pick<Sessions, "offersTls">;
  readonly accounts: Pick<ReplicaAccounts, "renews" | "pointed">;
}

interface SourceName {
  readonly host: string;
  readonly port: number;
  readonly user: string;
}

/** The default channel of one server. */
export class Channel {
  readonly #parts: ChannelParts;
  readonly #tls: SourceTls;
  /** The receiver was told to wait longer for a login. */
  #patient = false;

  constructor(parts: ChannelParts) {
    this.#parts = parts;
    this.#tls = new SourceTls(parts.replication.transport ?? { mode: "PREFERRED", caFile: null });
  }

  /** The next statements towards what is wished. */
  plan(wish: Following, facts: ServerFacts, user: string): Plan {
    if (wish.replaceRelayLog === "diverged") return discardRelayLog(facts, "diverged");
    if (wish.source === null) return stopReceiver(facts) ?? { kind: "done" };
    const longer = this.#patient ? null : waitLonger(facts);
    if (longer !== null) return longer;
    const { replication: { password }, sessions, accounts } = this.#parts;
    const known = { ...wish.source, user, password };
    // First, as the receiver's error may tell what its source offers.
    const renewTls = this.#tls.renews(facts, known);
    const source = { ...known, ...this.#tls.options(known, sessions.offersTls) };
    return follow(facts, { ...wish, source, renew: accounts.renews(facts, source) || renewTls });
  }

  /** A plan was carried out: the receiver knows what it says. */
  told(plan: Plan, source: SourceName): void {
    if (isLonger(plan)) this.#patient = true;
    if (!points(plan)) return;
    this.#parts.accounts.pointed(source);
    this.#tls.told({ ...source, ...this.#tls.options(source, this.#parts.sessions.offersTls) });
  }

  /** The server has its usual settings again. */
  prepared(): void {
    this.#patient = false;
  }
}
