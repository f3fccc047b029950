/**
 * Tells the Raft core whether clients would reach this node, through the virtual IP or a load
 * balancer, and switches over from a primary whose virtual IP they cannot reach.
 */
import { readOnlyPolicy } from "../../../../raft/election/priority.ts";
import { memberOf } from "../../../../raft/model/quorum.ts";
import { isLeading } from "../../../../raft/model/state.ts";
import type { NodeId } from "../../../../raft/model/types.ts";
import type { NodeStatus } from "../../../schemas/status.ts";
import { unknownToBalancers } from "../../../diagnosis/checks/balancers.ts";
import type { Context } from "../../context.ts";
import { chooseTarget } from "../../../operations/switchover_targets.ts";
import { askToLead } from "../../peer_calls.ts";
import { type VipProbes, VipReachability } from "../vip/reachability.ts";
import { SwitchoverRule } from "../vip/switchover_rule.ts";
import { Balancers, type BalancersOptions } from "./balancers.ts";
import type { ServerView } from "../../../../raft/model/server_view.ts";

type Options =
  & Pick<Context, "protocol" | "clock" | "log" | "peers" | "state" | "query">
  & Pick<Context, "reportFindings" | "recordEvent">
  & BalancersOptions
  & { readonly vipProbes: VipProbes | null };

export class ClientReach {
  readonly balancers: Balancers;
  readonly #options: Options;
  readonly #vip: VipReachability | null;
  readonly #rule = new SwitchoverRule();
  /** Set while this node is a primary that clients cannot reach. */
  #outage: { readonly since: number; readonly recorded: Set<string> } | null = null;
  #unroutedTerm = 0;
  #isSwitching = false;

  constructor(options: Options) {
    const { protocol, vipProbes } = options;
    this.#options = options;
    this.balancers = new Balancers(options);
    this.#vip = vipProbes && !readOnlyPolicy(protocol)
      ? new VipReachability(options, vipProbes)
      : null;
  }

  /** Called for every poll, before the Raft core gets it. */
  observe(view: ServerView): Pick<ServerView, "reachable" | "vipDownSince" | "unrouted"> {
    const vip = this.#vip?.observe(view);
    if (vip !== undefined) this.#act({ ...view, ...vip });
    const unrouted = this.#missingBalancers().length > 0;
    if (unrouted) this.#recordUnrouted();
    return { ...vip, ...unrouted && { unrouted } };
  }

  /** Called every few seconds with the other members that responded. */
  compare(others: readonly NodeStatus[]): void {
    const { protocol, state, reportFindings } = this.#options;
    const members = state().durable.membership?.members ?? [];
    this.#vip?.binding.compare(others, members.map(({ id }) => id));
    this.balancers.compare(others.map(({ clients }) => clients.balancers));
    reportFindings("load balancers", () => {
      const missing = this.#missingBalancers();
      return missing.length > 0 ? [unknownToBalancers(protocol.id, missing)] : [];
    });
  }

  status(): NodeStatus["clients"] {
    const { reachable } = this.#options.state().server;
    const bound = this.#vip?.binding.bound;
    return {
      ...reachable !== undefined && { reachable },
      ...bound !== undefined && { bound },
      balancers: this.balancers.active,
    };
  }

  /** A member that never becomes the primary needs no load balancer. */
  #missingBalancers(): readonly string[] {
    const { protocol, state } = this.#options;
    const isVoter = memberOf(state().durable.membership, protocol.id)?.kind === "voter";
    return isVoter && !readOnlyPolicy(protocol) ? this.balancers.missing : [];
  }

  /** The history's downtime omits these clients, because others may be writing. */
  #recordUnrouted(): void {
    const state = this.#options.state();
    if (!isLeading(state) || state.durable.term === this.#unroutedTerm) return;
    this.#unroutedTerm = state.durable.term;
    const message = "Clients cannot reach the primary through the load balancer on " +
      this.balancers.missing.join(", ");
    this.#options.recordEvent("load_balancer_missing", message);
  }

  /** Decides on this poll, because the link may have returned since the previous one. */
  #act(server: ServerView): void {
    const { protocol, clock } = this.#options;
    const state = { ...this.#options.state(), server };
    // As in a pause, the rule follows the links during an attempt, but starts no other.
    const paused = state.paused || this.#isSwitching;
    const target = this.#rule.next(protocol, { ...state, paused }, clock.now());
    if (isLeading(state) && server.reachable === false) {
      this.#outage ??= { since: clock.now(), recorded: new Set() };
      const lasts = clock.now() - this.#outage.since >= protocol.electionMs;
      if (lasts) this.#recordOnce("start", "Clients cannot reach the primary at the virtual IP");
    } else {
      const hasEnded = isLeading(state) && server.reachable && this.#outage?.recorded.has("start");
      if (hasEnded) this.#recordOnce("end", "Clients reach the primary at the virtual IP again");
      this.#outage = null;
    }
    if (target === null) return;
    this.#isSwitching = true;
    void this.#switchOver(target).finally(() => this.#isSwitching = false);
  }

  async #switchOver(preferred: NodeId): Promise<void> {
    const { protocol, log, peers, state } = this.#options;
    const among = (id: string) => this.#rule.candidates.some((one) => one === id);
    // Writes are down already, so the slow checks of the hosts are omitted.
    const choice = await chooseTarget(this.#options, { preferred, among, checksHosts: false });
    // The link may have returned while the members were asked.
    if (state().server.reachable !== false) return;
    const target = "id" in choice ? choice.id : preferred;
    log.write("warning", `Switching over to ${target}, because clients cannot reach this host`, {});
    const failure = "id" in choice
      ? await askToLead(peers, target, 3 * protocol.transferMs)
      : choice.reason;
    if (failure === null) return;
    const message = `The switchover to ${target} failed: ${failure}`;
    log.write("warning", message, {});
    this.#recordOnce(target, message);
  }

  /** The history keeps a limited number of events, so an outage adds only one for each subject. */
  #recordOnce(subject: string, message: string): void {
    if (this.#outage === null || this.#outage.recorded.has(subject)) return;
    this.#outage.recorded.add(subject);
    this.#options.recordEvent("virtual_address", message);
  }
}
