/**
 * The operator's commands that may say no: before a leader hands over as planned, and before an elected node
 * opens its server. A no is a reason that every status shows; no answer in time is a no.
 */
import { transferRefusal } from "../../raft/transfer.ts";
import type { Reason } from "../../raft/reason.ts";
import { reasonMessage } from "../../raft/reason_messages.ts";
import type { State } from "../../raft/state.ts";
import type { Config, NodeId } from "../../raft/types.ts";
import { hookFacts } from "./leader_hooks.ts";
import type { Clock, Hooks, Log } from "../ports.ts";
import type { VirtualIp } from "../vip/vip.ts";

export interface LeaderChecksOptions {
  readonly config: Config;
  readonly hooks: Pick<Hooks, "check">;
  readonly clock: Clock;
  readonly log: Log;
  readonly vip: Pick<VirtualIp, "address">;
  readonly state: () => State;
  readonly errants: { beforeSwitchover(): Promise<Reason | null> };
}

/** The command forbids what it was asked about. */
export class Vetoed extends Error {
  override readonly name = "Vetoed";
  readonly reason: Reason;

  constructor(reason: Reason) {
    super(reasonMessage(reason));
    this.reason = reason;
  }
}

/** One for each node. */
export class LeaderChecks {
  readonly #options: LeaderChecksOptions;
  /** It said yes to the hand-over that this node waits for: writes are not kept away by asking again. */
  #agreed = false;
  /** Whom the leader is asking its command about. */
  #successor: NodeId | null = null;

  constructor(options: LeaderChecksOptions) {
    this.#options = options;
  }

  /** At the leader, with nothing stopped yet: why it does not hand over; null when it may. */
  async beforeHandover(successor: NodeId): Promise<Reason | null> {
    const { config, clock, hooks, log, state } = this.#options;
    const now = state();
    // The protocol refuses by itself.
    if (now.role !== "leader") return null;
    const refused = transferRefusal(config, now, { candidate: successor, at: clock.now() });
    if (refused !== null) return refused;
    if (this.#successor !== null) return { name: "handover_pending", node: this.#successor };
    this.#successor = successor;
    const facts = { ...this.#facts(now.durable.term), XENON_SUCCESSOR: successor };
    const because = await hooks.check("handover", facts).finally(() => this.#successor = null);
    if (because === null) return null;
    const reason = { name: "handover_vetoed", because } as const;
    log.write("warning", `Not handing over to ${successor}: ${reasonMessage(reason)}`, {});
    return reason;
  }

  /** At the successor of a leader that will hand over by itself: why it should not. */
  async beforeAsked(): Promise<Reason | null> {
    const because = await this.#options.hooks.check("leader", this.#facts(0));
    if (because !== null) return { name: "leading_vetoed", because };
    return await this.#options.errants.beforeSwitchover();
  }

  /** At a node that will ask the leader to hand over: why it should not. */
  async beforeStanding(): Promise<Reason | null> {
    const refused = await this.beforeAsked();
    this.#agreed = refused === null;
    return refused;
  }

  /** The hand-over came, or did not: the next election is another question. */
  stood(): void {
    this.#agreed = false;
  }

  /** At the elected node, beside all that comes before the opening. Rejected when the answer is no. */
  async beforeOpening(term: number, signal: AbortSignal): Promise<void> {
    if (this.#agreed) return;
    const because = await this.#options.hooks.check("leader", this.#facts(term), { signal });
    signal.throwIfAborted();
    if (because !== null) throw new Vetoed({ name: "leading_vetoed", because });
  }

  #facts(term: number) {
    return hookFacts(this.#options, { role: "leader", term });
  }
}
