/**
 * Gets the last writes from members that cannot lead, after a failed election or for
 * `cluster failover`. `raft/data/fetch.ts` has the rules.
 */
import { dirname } from "node:path";
import { wait } from "../../../../lib/clock.ts";
import { unlessMissing } from "../../../../lib/files.ts";
import { reminders, type Reporter, SharedWork } from "../../../../lib/long_work.ts";
import { messageOf } from "../../../../lib/text.ts";
import { parse } from "../../../../mysql/gtid.ts";
import { withErrant } from "../../../../raft/data/errant.ts";
import {
  fetchable,
  type FetchSource,
  fetchSources,
  hasFailedElection,
  isLeaderless,
  mayApplyFetched,
} from "../../../../raft/data/fetch.ts";
import { canLead, inventory } from "../../../../raft/membership/forced_quorum.ts";
import { isLeading, type State } from "../../../../raft/model/state.ts";
import { EMPTY_POSITION, type Position } from "../../../../raft/model/types.ts";
import type { FetchOutcome } from "../../../schemas/fetch.ts";
import { position } from "../../../schemas/positions.ts";
import type { RpcMethods } from "../../../schemas/rpc.ts";
import { serve } from "../../../transport/rpc/serve.ts";
import type { Context } from "../../context.ts";
import { positionFromFacts } from "../../mysql/watch/view.ts";
import type { FailoverCalls } from "./failover_calls.ts";
import { type Found, LogTransfer, type TransferOptions } from "./log_transfer.ts";

export interface FetcherOptions
  extends
    TransferOptions,
    Pick<Context, "protocol" | "log" | "database" | "post" | "facts" | "recordEvent"> {
  readonly failover: Pick<FailoverCalls, "logged" | "inventory" | "untilPolled">;
}

const inventoryMs = 1_000;
const retryMs = 10_000;
const reminderMs = 5_000;
const readyEveryMs = 20;
const interrupted = { result: "interrupted", message: "an election has intervened" } as const;

class Interrupted extends Error {}

export class Fetcher {
  readonly #options: FetcherOptions;
  readonly #transfer: LogTransfer;
  #automatic: Promise<unknown> | null = null;
  readonly #requested = new SharedWork<readonly FetchOutcome[]>();
  #nextAt = -Infinity;
  #lastFailure = "";

  constructor(options: FetcherOptions) {
    this.#options = options;
    this.#transfer = new LogTransfer(options);
  }

  /** For the status message: what is being fetched, or why that failed. */
  note: string | null = null;

  methods(): RpcMethods {
    const fetch = async (report: Reporter) => {
      using _reminders = reminders(
        this.#options.clock,
        reminderMs,
        (seconds) =>
          report(`After ${seconds} s: ${this.note ?? "searching the logs of the other members"}`),
      );
      await this.#automatic;
      return await this.#run(true);
    };
    return {
      ...this.#transfer.methods(),
      ...serve({ "cluster.fetch": (_, run) => this.#requested.follow(run, fetch) }),
    };
  }

  /** Called after every Raft event. */
  changed(state: State): void {
    const { clock, protocol } = this.#options;
    if (!isLeaderless(state)) this.note = null;
    if (isLeading(state) || state.role === "follower" && state.leader?.writable) {
      this.#options.failover.logged.clear();
    }
    if (!hasFailedElection(state) || this.#automatic !== null || this.#requested.running) return;
    const begunAt = clock.now();
    if (begunAt < this.#nextAt || !canLead(inventory(protocol, state, begunAt))) return;
    this.#automatic = this.#run(false).then((outcomes) => {
      const pauseMs = outcomes.some(({ result }) => result === "failed") ? retryMs : inventoryMs;
      this.#nextAt = clock.now() + Math.max(pauseMs, clock.now() - begunAt);
      this.#automatic = null;
    });
  }

  /** Never rejects. */
  async #run(requested: boolean): Promise<readonly FetchOutcome[]> {
    const { protocol, failover, log, recordEvent } = this.#options;
    const inventory = await failover.inventory(requested ? undefined : inventoryMs).catch(
      messageOf,
    );
    if (typeof inventory === "string") return [{ result: "failed", message: inventory }];
    const leaders = [...inventory.replies.values()].flatMap(({ leader }) => leader ?? []);
    if (leaders.some((id) => inventory.replies.get(id)?.crashing)) return [interrupted];
    const outcomes: FetchOutcome[] = [];
    for (const source of fetchSources(protocol, inventory, requested)) {
      try {
        const fetched = await this.#fetch(source);
        this.note = null;
        if (fetched === EMPTY_POSITION) {
          outcomes.push({ result: "done", message: `The logs of ${source.id} have nothing more` });
          continue;
        }
        const message =
          `Fetched ${fetched} from the logs of ${source.id}, which cannot be promoted`;
        log.write("warning", message, {});
        recordEvent("transactions_fetched", message);
        outcomes.push({ result: "done", message });
      } catch (error) {
        if (error instanceof Interrupted) return [...outcomes, interrupted];
        this.note = `the last writes of ${source.id} cannot be fetched: ${messageOf(error)}`;
        const message = `Cannot fetch the last writes of ${source.id}: ${messageOf(error)}`;
        if (message !== this.#lastFailure) log.write("warning", message, {});
        this.#lastFailure = message;
        outcomes.push({ result: "failed", message });
      }
    }
    return outcomes;
  }

  /** Returns the transactions that were applied. */
  async #fetch(reported: FetchSource): Promise<Position> {
    const { protocol, state } = this.#options;
    const { union, subtract } = protocol.positions;
    const { server } = state();
    const have = withErrant(protocol, server.position, server.errants?.set);
    const found = await this.#transfer.find(reported.id, have, this.#check);
    const source = { ...reported, position: union(reported.position, position(found.position)) };
    this.#options.failover.logged.set(source.id, source.position);
    const lacking = subtract(source.position, have);
    if (lacking === EMPTY_POSITION) return lacking;
    this.#verify(source, server.position);
    // Later transactions must not be applied without the earlier ones.
    const absent = subtract(lacking, position(found.gtids));
    if (absent !== EMPTY_POSITION) {
      throw new Error(`it had ${lacking}, and its logs lack ${absent}`);
    }
    this.note = `fetching ${lacking} from the logs of ${source.id}`;
    await this.#apply(source, found);
    return lacking;
  }

  async #apply(source: FetchSource, found: Found): Promise<void> {
    const { protocol, state, facts, clock, post, database, store, failover } = this.#options;
    const base = facts()?.relayLogBase;
    if (base === undefined) throw new Error("the local MySQL does not respond");
    const path = `${dirname(base)}/.xenon-fetched`;
    await unlessMissing(Deno.remove(path));
    try {
      await this.#transfer.download(found, path, this.#check);
      for (; !mayApplyFetched(state()); this.#check()) {
        post({ kind: "fetched", at: clock.now() });
        await wait(clock, readyEveryMs);
      }
      await database.applyFile({
        path,
        gtids: parse(found.gtids),
        check: this.#check,
        verify: (now) => {
          if (found.serverIds.includes(now.serverId)) {
            throw new Error("MySQL would skip those that have this server's own server_id");
          }
          // A restart may have lost transactions that the file leaves out.
          const all = protocol.positions.union(positionFromFacts(now, ""), position(found.gtids));
          if (!protocol.positions.contains(all, source.position)) {
            throw new Error("the local server has lost transactions meanwhile");
          }
          this.#verify(source, positionFromFacts(now, store.current.memory.errant));
        },
      });
    } finally {
      await unlessMissing(Deno.remove(path));
    }
    await failover.untilPolled((view) =>
      protocol.positions.contains(view.position, position(found.gtids))
    );
  }

  #verify(source: FetchSource, current: Position): void {
    const { protocol, state, clock } = this.#options;
    const own = { ...inventory(protocol, state(), clock.now()), position: current };
    const lacking = protocol.positions.subtract(source.position, current);
    if (fetchable(protocol, own, source) === lacking) return;
    throw new Error(`${lacking} do not continue the history of ${protocol.id}`);
  }

  readonly #check = (): void => {
    const { state, jobs, facts } = this.#options;
    const { controlReason } = jobs();
    if (controlReason !== null) throw new Error(controlReason);
    if (!isLeaderless(state())) throw new Interrupted(interrupted.message);
    const { applier, hold } = facts()?.operator ?? {};
    if (applier || hold) throw new Error("an operator has stopped replication here");
  };
}
