/**
 * Keeps a former primary in offline_mode until the XA transactions that were prepared when it lost that
 * role have ended. Their clients may return to it, and XA COMMIT and XA ROLLBACK ignore super_read_only
 * and need no privilege. Transactions that are prepared later come by replication and do not count,
 * because an application that uses XA would otherwise have no replica to read from.
 */
import { messageOf, plural } from "../../../../lib/text.ts";
import type { ServerFacts } from "../../../../mysql/facts/facts.ts";
import type { PreparedXa } from "../../../../mysql/operations/prepared_xa.ts";
import { isLeading, isManaged } from "../../../../raft/model/state.ts";
import { failedCheck } from "../../../diagnosis/registry/finding.ts";
import type { Context } from "../../context.ts";

export interface XaGuardOptions
  extends Pick<Context, "log" | "protocol" | "reportFindings" | "state" | "store"> {
  readonly administration: { readonly xa: Pick<PreparedXa, keyof PreparedXa> };
}

export class XaGuard {
  readonly #options: XaGuardOptions;
  #isBusy = false;
  #failure = "";
  /** It has been the primary, or writable, since it was last found without such transactions. */
  #wasPrimary = false;
  /** The last poll as the primary. */
  #asPrimary: Pick<ServerFacts, "startedAt" | "offlineMode"> | null = null;
  /** The transactions that have not ended; null before the first list. */
  #left: readonly string[] | null = null;
  #startsOffline = false;

  constructor(options: XaGuardOptions) {
    this.#options = options;
  }

  /** Called with each poll, before the core has it. Never rejects. */
  async observe(facts: ServerFacts): Promise<void> {
    const { protocol, state, log } = this.#options;
    const { role, durable } = state();
    const isPrimary = role === "leader" || durable.lastLeader?.id === protocol.id;
    this.#wasPrimary ||= isManaged(durable) && (isPrimary || !facts.readOnly);
    if (isLeading(state())) this.#asPrimary = facts;
    if (this.#isBusy) return;
    this.#isBusy = true;
    try {
      await (role === "leader" || role === "fencing" ? this.#watch(facts) : this.#guard(facts));
      this.#failure = "";
    } catch (error) {
      const failure = `Cannot check for prepared XA transactions: ${messageOf(error)}`;
      if (failure !== this.#failure) log.write("warning", failure, {});
      this.#failure = failure;
    }
    this.#isBusy = false;
  }

  /** A primary on which XA is in use must not accept a client after a crash, before the first poll. */
  async #watch(facts: ServerFacts): Promise<void> {
    if (!this.#wasPrimary) return;
    this.#setLeft(null);
    if (this.#startsOffline) return;
    const prepared = await this.#options.administration.xa.list();
    if (prepared.length > 0) await this.#startOffline(facts);
  }

  async #guard(facts: ServerFacts): Promise<void> {
    const { administration: { xa }, state, store } = this.#options;
    const isStored = store.current.memory.xaOffline === true;
    if (!isStored && !this.#wasPrimary) return;
    const asPrimary = this.#asPrimary?.startedAt === facts.startedAt ? this.#asPrimary : null;
    // A demotion or fence has found none, so all that it has now came by replication.
    const hadNone = asPrimary !== null && this.#left === null && !facts.offlineMode &&
      facts.received !== "";
    const prepared = isManaged(state().durable) && !hadNone ? await xa.list() : [];
    if (state().role === "leader") return;
    const all = new Set(prepared);
    const left = (this.#left ?? prepared).filter((key) => all.has(key));
    if (left.length > 0) return await this.#keepOffline(facts, left);
    if (isStored) {
      // An operator's offline_mode on the primary stays.
      if (facts.offlineMode && asPrimary?.offlineMode !== true) await xa.setOffline(false);
      await xa.setOfflineStart(false, facts.version);
      await store.remember({ xaOffline: false });
    }
    this.#wasPrimary = this.#startsOffline = false;
    this.#setLeft(null);
  }

  async #keepOffline(facts: ServerFacts, left: readonly string[]): Promise<void> {
    const { administration: { xa }, state } = this.#options;
    if (!facts.offlineMode) {
      await xa.setOffline(true);
      // A promotion may have passed the step that admits clients.
      if (state().role === "leader") return await xa.setOffline(false);
    }
    this.#setLeft(left);
    if (!this.#startsOffline) await this.#startOffline(facts);
  }

  async #startOffline({ version }: ServerFacts): Promise<void> {
    await this.#options.store.remember({ xaOffline: true });
    await this.#options.administration.xa.setOfflineStart(true, version);
    this.#startsOffline = true;
  }

  #setLeft(left: readonly string[] | null): void {
    if (left?.length === this.#left?.length) return;
    this.#left = left;
    const count = plural(left?.length ?? 0, "prepared XA transaction");
    const message = `this former primary refuses clients with offline_mode, because they could ` +
      `commit ${count} here`;
    this.#options.reportFindings("xa", left === null ? [] : [failedCheck("xa_prepared", message)]);
  }
}
