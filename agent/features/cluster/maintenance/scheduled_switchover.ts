/**
 * Scheduled switchovers. The leader's agent stores the schedule, so no terminal has to stay open.
 * The schedule ends with that leadership, because an earlier failover has already moved the
 * primary.
 */
import { formatDuration } from "../../../../raft/model/reason_messages.ts";
import { chooseTarget, rankedSuccessors } from "../../../operations/switchover_targets.ts";
import { RpcError, type RpcMethods } from "../../../schemas/rpc.ts";
import type { ScheduledSwitchover } from "../../../state/store.ts";
import { followWarming } from "../../../operations/warm.ts";
import { serve } from "../../../transport/rpc/serve.ts";
import type { Params } from "../../../schemas/methods.ts";
import { describeSchedule, isoOf, shownOrder } from "../../monitoring/status/notes.ts";
import type { Context } from "../../context.ts";
import { askToLead } from "../../peer_calls.ts";

export type SwitchoverSchedulerOptions = Pick<
  Context,
  "config" | "protocol" | "clock" | "date" | "log" | "store" | "peers" | "state"
>;

/** The longest sleep, because the wall clock may be changed. */
const checkMsMax = 10_000;
/** The retry interval if there is no leader at the scheduled time. */
const checkMsMin = 1_000;
const aheadMsMax = 7 * 86_400_000;
/** A switchover scheduled for a quiet time must not run much later. */
const lateMsMax = 60_000;
const switchoverMs = 25_000;

export class SwitchoverScheduler {
  readonly #options: SwitchoverSchedulerOptions;
  #cancel = () => {};
  #warmed: { readonly order: ScheduledSwitchover; readonly id: string } | null = null;
  #warming = new AbortController();

  constructor(options: SwitchoverSchedulerOptions) {
    this.#options = options;
  }

  methods(): RpcMethods {
    return serve({
      "raft.orderSwitchover": (params) => this.#order(params),
      "raft.cancelSwitchover": async () => ({
        cancelled: shownOrder(await this.#forget("an operator cancelled it")),
      }),
    });
  }

  start(): void {
    this.#schedule();
  }

  stop(): void {
    this.#cancel();
    this.#warming.abort();
  }

  async #order({ at, to, warm, force }: Params<"raft.orderSwitchover">) {
    const { date, state, store, log } = this.#options;
    const now = state();
    if (now.role !== "leader") throw new RpcError("refused", "this node is not the leader");
    const leftMs = at - date();
    if (leftMs <= 0) {
      throw new RpcError(
        "refused",
        `that time has passed: the leader's clock shows ${isoOf(date())}`,
      );
    }
    if (leftMs > aheadMsMax) {
      throw new RpcError("refused", `that is in ${formatDuration(leftMs)}; the limit is 7 days`);
    }
    if (to !== null && !rankedSuccessors(this.#options).some(({ id }) => id === to)) {
      throw new RpcError("refused", `${to} is not another voter with a MySQL server`);
    }
    const order = {
      at,
      to,
      term: now.durable.term,
      refused: null,
      ...warm === false && { warm },
      ...force && { force },
    };
    await store.remember({ switchover: order });
    log.write("info", `An operator scheduled a switchover: ${describeSchedule(order)}`, {});
    this.#schedule();
    return { date: date(), order: shownOrder(order) };
  }

  async #forget(reason: string): Promise<ScheduledSwitchover | null> {
    const { store, log } = this.#options;
    const { switchover } = store.current.memory;
    if (switchover === null) return null;
    await store.remember({ switchover: null });
    log.write(
      "info",
      `Dropped the switchover scheduled for ${isoOf(switchover.at)}: ${reason}`,
      {},
    );
    return switchover;
  }

  /** Sets the timer, if a switchover is scheduled. */
  #schedule(): void {
    this.#cancel();
    const { clock, date, store, log } = this.#options;
    const { switchover: order } = store.current.memory;
    if (order !== this.#warmed?.order) this.#warming.abort();
    if (order === null) return;
    const leftMs = order.at - date();
    const recheckMs = order.refused === null ? checkMsMin : checkMsMax;
    const waitMs = leftMs > 0 ? leftMs + 1 : recheckMs;
    this.#cancel = clock.after(Math.min(checkMsMax, waitMs), () => {
      this.#check(order).catch((error) => {
        log.write("error", `Cannot run the scheduled switchover: ${String(error)}`, {});
      }).finally(() => this.#schedule());
    });
  }

  async #check(order: ScheduledSwitchover): Promise<void> {
    const { date, state, store, log } = this.#options;
    const now = state();
    const ledBy = now.role === "follower" ? now.leader?.id : undefined;
    if (ledBy !== undefined || (now.role === "leader" && now.durable.term !== order.term)) {
      await this.#forget("the leader has changed since it was scheduled");
      return;
    }
    if (now.role !== "leader" || order.refused !== null) return;
    if (date() < order.at) return void this.#warm(order);
    const late = date() - order.at > lateMsMax;
    const refused = late ? "the agent was not running at that time" : await this.#switchOver(order);
    // The switchover was cancelled or rescheduled meanwhile.
    if (store.current.memory.switchover !== order) return;
    if (refused === null) return await store.remember({ switchover: null });
    if (state().role !== "leader") {
      log.write("warning", `The scheduled switchover is not confirmed yet: ${refused}`, {});
      return await store.remember({ switchover: null });
    }
    await store.remember({ switchover: { ...order, refused } });
    log.write("warning", `The leader is unchanged: ${describeSchedule({ ...order, refused })}`, {});
  }

  /** Warms the target ahead of the scheduled time, which it does not delay. */
  async #warm(order: ScheduledSwitchover): Promise<void> {
    const { config, clock, date, store, peers } = this.#options;
    if (order.warm === false || this.#warmed?.order === order) return;
    if (order.at - date() > config.mysql.warmTimeoutMs + checkMsMax) return;
    const target = order.to === null ? await chooseTarget(this.#options) : { id: order.to };
    if (!("id" in target) || store.current.memory.switchover !== order) return;
    this.#warmed = { order, id: target.id };
    this.#warming.abort();
    const { signal } = this.#warming = new AbortController();
    await followWarming(peers, target.id, { method: "warm.start", clock, signal });
  }

  /** Returns the reason for a failure. */
  async #switchOver(order: ScheduledSwitchover): Promise<string | null> {
    const { store, peers, log } = this.#options;
    const target = await chooseTarget(this.#options, {
      preferred: this.#warmed?.order === order ? this.#warmed.id : undefined,
      among: (id) => id === (order.to ?? id),
      ...!order.force && { objects: "refuse" },
    });
    if ("reason" in target) return target.reason;
    if (store.current.memory.switchover !== order) return "it was cancelled";
    log.write("info", `Starting the scheduled switchover to ${target.id}`, {});
    return await askToLead(peers, target.id, switchoverMs);
  }
}
