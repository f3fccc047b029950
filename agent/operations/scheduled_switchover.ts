/**
 * A switch over at a given time. The agent of the leader keeps the order, so nobody's terminal must stay open,
 * and it ends with the leadership that it was given to: a failover before that time has moved the leader already.
 */
import { successorsOf } from "../../raft/transfer.ts";
import { formatDuration, reasonMessage } from "../../raft/reason_messages.ts";
import type { State } from "../../raft/state.ts";
import type { Config } from "../../raft/types.ts";
import type { Clock, Log, Peers } from "../ports.ts";
import { RpcError, type RpcMethods } from "../rpc/wire_rpc.ts";
import type { ScheduledSwitchover, Store } from "../state/store.ts";
import { callPeer } from "../rpc/call_peer.ts";
import { serve } from "../rpc/serve.ts";
import type { Params } from "../rpc/methods.ts";

export interface SwitchoverSchedulerOptions {
  readonly config: Config;
  readonly clock: Clock;
  /** The wall clock of this host, which is the one that counts. */
  readonly date: () => number;
  readonly store: Store;
  readonly peers: Peers;
  readonly log: Log;
  readonly state: () => State;
}

/** How often the wall clock is looked at: somebody may set it. */
const lookMsMax = 10_000;
/** Once the time has come: nobody may lead just then. */
const lookMsMin = 1_000;
const aheadMsMax = 7 * 86_400_000;
/** Whoever ordered it for a quiet minute does not want it in a busy one. */
const lateMsMax = 60_000;
const handoverMs = 25_000;

/** One for each agent. */
export class SwitchoverScheduler {
  readonly #options: SwitchoverSchedulerOptions;
  #cancel = () => {};

  constructor(options: SwitchoverSchedulerOptions) {
    this.#options = options;
  }

  methods(): RpcMethods {
    return serve({
      "raft.orderSwitchover": (params) => this.#order(params),
      "raft.cancelSwitchover": async () => ({
        cancelled: shownOrder(await this.#forget("an operator took it back")),
      }),
    });
  }

  start(): void {
    this.#lookLater();
  }

  stop(): void {
    this.#cancel();
  }

  async #order({ at, to }: Params<"raft.orderSwitchover">) {
    const { config, clock, date, state, store, log } = this.#options;
    const now = state();
    if (now.role !== "leader") throw new RpcError("refused", "this node does not lead");
    const leftMs = at - date();
    if (leftMs <= 0) {
      throw new RpcError("refused", `by its clock it is ${isoOf(date())}: that time is over`);
    }
    if (leftMs > aheadMsMax) {
      throw new RpcError("refused", `that is in ${formatDuration(leftMs)}, and the most is 7 days`);
    }
    const successors = successorsOf(config, now, clock.now());
    if (to !== null && !successors.some(({ id }) => id === to)) {
      throw new RpcError("refused", `${to} is no other voter with a server`);
    }
    const order = { at, to, term: now.durable.term, refused: null };
    await store.remember({ switchover: order });
    log.write("info", `An operator ordered a switch over: ${wordsOf(order)}`, {});
    this.#lookLater();
    return { date: date(), order: shownOrder(order) };
  }

  async #forget(because: string): Promise<ScheduledSwitchover | null> {
    const { store, log } = this.#options;
    const { switchover } = store.current.memory;
    if (switchover === null) return null;
    await store.remember({ switchover: null });
    log.write("info", `No switch over at ${isoOf(switchover.at)}: ${because}`, {});
    return switchover;
  }

  /** No timer runs without an order. */
  #lookLater(): void {
    this.#cancel();
    const { clock, date, store, log } = this.#options;
    const { switchover: order } = store.current.memory;
    if (order === null) return;
    const leftMs = order.at - date();
    const waitMs = leftMs > 0 ? leftMs + 1 : order.refused === null ? lookMsMin : lookMsMax;
    this.#cancel = clock.after(Math.min(lookMsMax, waitMs), () => {
      this.#look(order).catch((error) => {
        log.write("error", `Cannot keep the order of a switch over: ${String(error)}`, {});
      }).finally(() => this.#lookLater());
    });
  }

  async #look(order: ScheduledSwitchover): Promise<void> {
    const { date, state, store, log } = this.#options;
    const now = state();
    const ledBy = now.role === "follower" ? now.leader?.id : undefined;
    if (ledBy !== undefined || (now.role === "leader" && now.durable.term !== order.term)) {
      await this.#forget("the leader has changed since it was ordered");
      return;
    }
    if (now.role !== "leader" || order.refused !== null || date() < order.at) return;
    const late = date() - order.at > lateMsMax;
    const refused = late ? "this agent did not run then" : await this.#handOver(order);
    // Taken back, or given anew, meanwhile.
    if (store.current.memory.switchover !== order) return;
    if (refused === null) return await store.remember({ switchover: null });
    await store.remember({ switchover: { ...order, refused } });
    log.write("warning", `I go on leading: ${wordsOf({ ...order, refused })}`, {});
  }

  /** What `cluster switchover` does: looks first, then lets the successor ask. Gives why not. */
  async #handOver({ to }: ScheduledSwitchover): Promise<string | null> {
    const { config, clock, state, peers, log } = this.#options;
    const now = state();
    if (now.role !== "leader") return "this node did not lead any more";
    const all = successorsOf(config, now, clock.now()).filter(({ id }) => to === null || id === to);
    const successor = all.find(({ refused }) => refused === null);
    if (successor === undefined) {
      const reasons = all.flatMap(({ refused }) =>
        refused === null ? [] : [reasonMessage(refused)]
      );
      return reasons.join("; ") || `${to ?? "nobody"} is another voter with a server`;
    }
    log.write("info", `Handing over to ${successor.id}, as ordered`, {});
    const call = { method: "raft.tryToLeader", params: {}, deadlineMs: handoverMs } as const;
    const answer = await callPeer(peers, successor.id, call);
    return "ok" in answer ? null : answer.failed.because;
  }
}

/** The order as a status has it. */
export function shownOrder(order: ScheduledSwitchover | null) {
  return order === null ? null : { at: isoOf(order.at), to: order.to, refused: order.refused };
}

/** Stands behind the sentence of the leader. */
export function wordsOf({ at, to, refused }: Omit<ScheduledSwitchover, "term">): string {
  const whom = to === null ? "" : ` to ${to}`;
  return refused === null
    ? `it hands over${whom} at ${isoOf(at)}, as ordered`
    : `the switch over${whom} ordered for ${isoOf(at)} did not happen: ${refused}`;
}

function isoOf(ms: number): string {
  return new Date(ms).toISOString();
}
