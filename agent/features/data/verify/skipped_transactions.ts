/**
 * Notices transactions that an operator has skipped on this replica, with an empty transaction or
 * with gtid_purged. That needs a stop of the applier, so the binary log is read only from before a
 * stop. The position is stored, and a skip is therefore also found after a downtime of the agent.
 */
import { messageOf } from "../../../../lib/text.ts";
import type { ErrantServer } from "../../../../mysql/errant/errant_server.ts";
import type { ServerFacts } from "../../../../mysql/facts/facts.ts";
import { formatLine } from "../../../../mysql/gtid.ts";
import { purposeUuid } from "../../../../mysql/sql/empty_transaction.ts";
import { isManaged } from "../../../../raft/model/state.ts";
import { minus, ownPart, plus } from "../../../schemas/errant_record.ts";
import type { SkipSearch } from "../../../schemas/verify.ts";
import type { Context } from "../../context.ts";

export interface SkipOptions extends Pick<Context, "clock" | "log" | "store" | "state"> {
  readonly administration: {
    readonly errant: Pick<ErrantServer, "localCommits" | "addedToPurged" | "applierThreads">;
  };
  readonly onSkip: (serverUuid: string, gtids: string) => Promise<void>;
}

/** While the applier runs. A script can stop and start it between two polls. */
const checkEveryMs = 1_000;
const retryMs = 30_000;
/** After a reboot, the binary log of this time is read again. */
const saveEveryMs = 60_000;

export class SkippedTransactions {
  readonly #options: SkipOptions;
  #search: SkipSearch | null;
  /** The last poll that was evaluated completely. */
  #last: ServerFacts | null = null;
  #running = false;
  #checkedAt = -Infinity;
  #failedAt = -Infinity;
  #savedAt = -Infinity;

  constructor(options: SkipOptions) {
    this.#options = options;
    this.#search = options.store.current.memory.skipSearch ?? null;
  }

  /** Call it before the agent itself commits empty transactions on this replica. */
  expect(gtids: string): Promise<void> {
    const { store } = this.#options;
    return store.remember({ ownSkips: plus(store.current.memory.ownSkips ?? "", gtids) });
  }

  /** Evaluates one poll. Null means that MySQL did not respond. */
  observe(facts: ServerFacts | null): void {
    const { clock, log } = this.#options;
    if (facts === null || this.#running || clock.now() - this.#failedAt < retryMs) return;
    this.#running = true;
    this.#check(facts, this.#last).then(() => {
      if (facts.binlogEnd !== null) this.#last = facts;
    }, (error) => {
      this.#failedAt = clock.now();
      log.write("warning", `Cannot check for skipped transactions: ${messageOf(error)}`, {});
    }).finally(() => this.#running = false);
  }

  async #check(facts: ServerFacts, last: ServerFacts | null): Promise<void> {
    const { administration: { errant: server }, clock, state } = this.#options;
    const { serverUuid, serverId, binlogEnd, replication } = facts;
    const { role, durable } = state();
    if (role === "leader" || !isManaged(durable)) return await this.#advance(null, true);
    if (binlogEnd === null) return;
    const known = this.#search?.serverUuid === serverUuid ? this.#search : null;
    const wasStopped = last?.serverUuid === serverUuid && last.replication?.applier === "stopped";
    const isSameRun = last?.serverUuid === serverUuid && last.startedAt === facts.startedAt;
    const hasPurged = isSameRun && facts.purged !== last.purged;
    const keepsRunning = !wasStopped && replication?.applier === "running";
    const isUnchanged = known?.file === binlogEnd.file && known.position === binlogEnd.position;
    const isEarly = keepsRunning && clock.now() - this.#checkedAt < checkEveryMs;
    if (!hasPurged && (isUnchanged || isEarly)) return;
    this.#checkedAt = clock.now();
    const threads = await server.applierThreads();
    const applier = threads === "" ? "" : `${facts.startedAt} ${threads}`;
    if (known === null || keepsRunning && applier === known.applier) {
      return await this.#advance({ serverUuid, ...binlogEnd, applier }, known === null);
    }
    // gtid_purged is read again, because the poll may precede the start of these threads.
    if (isSameRun) await this.#report(facts, formatLine(await server.addedToPurged(last.executed)));
    const { gtids, end } = await server.localCommits({ from: known, serverId });
    await this.#report(facts, formatLine(gtids));
    await this.#advance({ serverUuid, ...end, applier }, true);
  }

  /** Leaves out errant transactions and the agent's own markers. */
  async #report({ serverUuid }: ServerFacts, gtids: string): Promise<void> {
    const { store, state, onSkip } = this.#options;
    const sources = [
      serverUuid,
      purposeUuid(serverUuid),
      state().durable.membership?.cluster ?? "",
    ];
    const own = sources.map((uuid) => ownPart(gtids, uuid));
    const skipped = minus(gtids, ...own, store.current.memory.ownSkips ?? "");
    if (skipped !== "") await onSkip(serverUuid, skipped);
  }

  async #advance(skipSearch: SkipSearch | null, saves: boolean): Promise<void> {
    const { clock, store } = this.#options;
    if (skipSearch === this.#search) return;
    this.#search = skipSearch;
    if (!saves && clock.now() - this.#savedAt < saveEveryMs) return;
    this.#savedAt = clock.now();
    await store.remember({ skipSearch });
  }
}
