/**
 * Runs the operator's check commands, which can veto a switchover or a promotion. A veto is shown
 * in the status, and a timeout counts as a veto.
 */
import type { NodeId } from "../../../../raft/model/types.ts";
import type { Hooks } from "../../../ports.ts";
import { transferRefusal } from "../../../../raft/switchover/transfer.ts";
import type { Reason } from "../../../../raft/model/reason.ts";
import { reasonMessage } from "../../../../raft/model/reason_messages.ts";
import type { VirtualIp } from "../../routing/vip/vip.ts";
import type { Context } from "../../context.ts";
import { hookEnvironment } from "./leader_hooks.ts";

export interface LeaderChecksOptions extends Pick<Context, "protocol" | "clock" | "log" | "state"> {
  readonly hooks: Pick<Hooks, "check">;
  readonly vip: Pick<VirtualIp, "address">;
  readonly errants: { beforeSwitchover(): Promise<Reason | null> };
  readonly variables: {
    beforeSwitchover(): Promise<void>;
    takeOver(isSwitchover: boolean): Promise<void>;
  };
}

/** A check command rejected the operation. */
export class Vetoed extends Error {
  override readonly name = "Vetoed";
  readonly reason: Reason;

  constructor(reason: Reason) {
    super(reasonMessage(reason));
    this.reason = reason;
  }
}

export class LeaderChecks {
  readonly #options: LeaderChecksOptions;
  /** The check passed for the pending switchover, so it is not repeated while writes are down. */
  #agreed = false;
  /** The successor whose switchover check is running. */
  #successor: NodeId | null = null;

  constructor(options: LeaderChecksOptions) {
    this.#options = options;
  }

  /** On the leader, before writes are stopped: why the switchover is refused, or null. */
  async beforeSwitchover(successor: NodeId): Promise<Reason | null> {
    const { protocol, clock, hooks, log, state } = this.#options;
    const now = state();
    // The Raft core refuses this request.
    if (now.role !== "leader") return null;
    const refused = transferRefusal(protocol, now, { candidate: successor, at: clock.now() });
    if (refused !== null) return refused;
    if (this.#successor !== null) return { name: "handover_pending", node: this.#successor };
    this.#successor = successor;
    const facts = { ...this.#facts(now.durable.term), XENON_SUCCESSOR: successor };
    const message = await hooks.check("switchover", facts).finally(() => this.#successor = null);
    if (message === null) return null;
    const reason = { name: "handover_vetoed", cause: message } as const;
    log.write("warning", `Not switching over to ${successor}: ${reasonMessage(reason)}`, {});
    return reason;
  }

  /** On the successor, when the leader starts the switchover: why it is refused, or null. */
  async asSuccessor(): Promise<Reason | null> {
    const reason = await this.#options.hooks.check("leader", this.#facts(0));
    if (reason !== null) return { name: "leading_vetoed", cause: reason };
    return await this.#options.errants.beforeSwitchover();
  }

  /** On a node that requests a switchover to itself: why it is refused, or null. */
  async beforeCampaign(): Promise<Reason | null> {
    const refused = await this.asSuccessor();
    if (refused === null) await this.#options.variables.beforeSwitchover();
    this.#agreed = refused === null;
    return refused;
  }

  /** The switchover has ended, so the next election runs the check again. */
  campaignEnded(): void {
    this.#agreed = false;
  }

  /** On the elected node, in parallel with the promotion, and before any write. Rejects on a veto. */
  async beforePromotion(term: number, signal: AbortSignal): Promise<void> {
    const isSwitchover = this.#agreed;
    if (!isSwitchover) {
      const reason = await this.#options.hooks.check("leader", this.#facts(term), { signal });
      signal.throwIfAborted();
      if (reason !== null) throw new Vetoed({ name: "leading_vetoed", cause: reason });
    }
    await this.#options.variables.takeOver(isSwitchover);
  }

  #facts(term: number) {
    return hookEnvironment(this.#options, { role: "leader", term });
  }
}
