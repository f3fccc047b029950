/**
 * Scheduled switchovers. The leader's agent stores the schedule, so no terminal has to stay open.
 * The schedule ends with that leadership, because an earlier failover has already moved the
 * primary.
 */
import { successorsOf } from "../../../../raft/switchover/transfer.ts";
import { formatDuration, reasonMessage } from "../../../../raft/model/reason_messages.ts";
import { RpcError, type RpcMethods } from "../../../schemas/rpc.ts";
import type { ScheduledSwitchover } from "../../../state/store.ts";
import { callPeer } from "../../../transport/rpc/calls.ts";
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
  }

  async #order({ at, to, warm }: Params<"raft.orderSwitchover">) {
    const { protocol, clock, date, state, store, log } = this.#options;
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
    const successors = successorsOf(protocol, now, clock.now());
    if (to !== null && !successors.some(({ id }) => id === to)) {
      throw new RpcError("refused", `${to} is not another voter with a MySQL server`);
    }
    const order = { at, to, term: now.durable.term, refused: null, ...warm === false && { warm } };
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
    if (date() < order.at) return this.#warm(order);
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
  #warm(order: ScheduledSwitchover): void {
    const { config, protocol, clock, date, state, peers } = this.#options;
    const now = state();
    if (now.role !== "leader" || order.warm === false) return;
    const call = { params: {}, deadlineMs: checkMsMax };
    if (this.#warmed?.order === order) {
      // The target continues only while it is asked.
      return void callPeer(peers, this.#warmed.id, { ...call, method: "warm.progress" });
    }
    if (order.at - date() > config.mysql.warmTimeoutMs + checkMsMax) return;
    const id = order.to ??
      successorsOf(protocol, now, clock.now()).find((successor) => !successor.refused)?.id;
    if (id === undefined) return;
    this.#warmed = { order, id };
    void callPeer(peers, id, { ...call, method: "warm.start" });
  }

  /**
   * Like `cluster switchover`: checks the successors, then asks one to take over. Returns the
   * reason for a failure.
   */
  async #switchOver(order: ScheduledSwitchover): Promise<string | null> {
    const { to } = order;
    const { protocol, clock, state, peers, log } = this.#options;
    const now = state();
    if (now.role !== "leader") return "this node was no longer the leader";
    const all = successorsOf(protocol, now, clock.now()).filter(({ id }) =>
      to === null || id === to
    );
    const eligible = all.filter(({ refused }) => refused === null);
    const warmed = this.#warmed?.order === order ? this.#warmed.id : null;
    const successor = eligible.find(({ id }) => id === warmed) ?? eligible[0];
    if (successor === undefined) {
      const reasons = all.flatMap(({ refused }) =>
        refused === null ? [] : [reasonMessage(refused)]
      );
      return reasons.join("; ") || "no other voter with a MySQL server matches";
    }
    log.write("info", `Starting the scheduled switchover to ${successor.id}`, {});
    return await askToLead(peers, successor.id, switchoverMs);
  }
}
