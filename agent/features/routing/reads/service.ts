/** Connects the lag reports and the read address to the node. */
import type { ServerFacts } from "../../../../mysql/facts/facts.ts";
import { lackedUnlogged } from "../../../../raft/data/unlogged.ts";
import { readOnlyPolicy } from "../../../../raft/election/priority.ts";
import { sameRun } from "../../../../raft/data/uncertain.ts";
import { memberOf } from "../../../../raft/model/quorum.ts";
import type { ServerView } from "../../../../raft/model/server_view.ts";
import { isLeading, isManaged } from "../../../../raft/model/state.ts";
import type { Finding } from "../../../diagnosis/registry/finding.ts";
import { preventing } from "../../../diagnosis/registry/checks.ts";
import type { ReadsMessage, ReadsReport } from "../../../schemas/reads.ts";
import type { RpcMethods } from "../../../schemas/rpc.ts";
import type { NodeStatus } from "../../../schemas/status.ts";
import { serve } from "../../../transport/rpc/serve.ts";
import type { Context } from "../../context.ts";
import { electionMsMax } from "../../monitoring/status/data_age.ts";
import type { MemberLag } from "../../monitoring/status/member_lag.ts";
import type { ReadAddressProbes } from "../vip/reachability.ts";
import type { ReadAddress } from "../vip/vip.ts";
import { ReadsCoordinator } from "./coordinator.ts";
import { mayDiffer, rate, type Rated } from "./grade.ts";
import { ReadAddressKeeper } from "./keeper.ts";
import { type Obstacle, ReadAddressReach } from "./reach.ts";

type Options =
  & Pick<Context, "config" | "protocol" | "clock" | "seed" | "log" | "peers" | "query">
  & Pick<Context, "state" | "facts" | "reportFindings">
  & {
    readonly lag: MemberLag;
    readonly warnings: () => readonly Finding[];
    readonly readAddress:
      | { readonly lease: ReadAddress; readonly probes: ReadAddressProbes }
      | null;
  };

/** An announced stop that has not happened by then was canceled. */
const stopMs = 60_000;
/** A receiver on an overloaded link keeps reconnecting, so its lag counts this long without one. */
const reconnectMs = 60_000;

export class Reads {
  readonly coordinator: ReadsCoordinator;
  readonly #options: Options;
  readonly #keeper: ReadAddressKeeper | null;
  readonly #reach: ReadAddressReach | null;
  #obstacle: Obstacle | null = null;
  #stop = { until: -Infinity, incarnation: null as ServerView["incarnation"] };
  #replicatedAt = -Infinity;
  #hasEnded = false;
  #reported = "";

  constructor(options: Options) {
    const { readAddress } = options;
    const coordinator = new ReadsCoordinator({ ...options, report: () => this.#report() });
    this.#options = options;
    this.coordinator = coordinator;
    this.#keeper = readAddress &&
      new ReadAddressKeeper({
        ...options,
        ...readAddress,
        coordinator,
        obstacle: () => this.#rate().reason,
      });
    this.#reach = readAddress && new ReadAddressReach(options, readAddress.probes);
  }

  /** Called for every poll. */
  observe(view: ServerView): void {
    if (replicates(this.#options.facts())) this.#replicatedAt = this.#options.clock.now();
    if (this.#reach === null) return;
    this.#obstacle = this.#reach.observe(view, { mayBeRemote: this.#priority() === 0 });
    const finding = this.#finding();
    const text = finding?.message ?? "";
    if (text !== this.#reported) this.#options.reportFindings("reads", finding ? [finding] : []);
    this.#reported = text;
  }

  /** Called after every event of the Raft core. */
  update(): void {
    this.#options.lag.update(this.coordinator.notice);
    this.#activeKeeper()?.update();
  }

  /** For a heartbeat or its reply. Only the leader's notice is new to the recipient. */
  attachment(): ReadsMessage {
    const message = this.coordinator.message();
    return this.#options.state().role === "leader" ? message : { ...message, notice: null };
  }

  /** Precedes the event for the Raft core. `message` is null from a version that does not report its lag. */
  receive(from: string, message: ReadsMessage | null): void {
    this.coordinator.receive(message ?? { from, report: { lagSeconds: null }, notice: null });
  }

  /** Moves the read address to another member, because MySQL or the agent is about to stop. */
  async prepareStop(): Promise<void> {
    const { clock, state } = this.#options;
    this.#stop = { until: clock.now() + stopMs, incarnation: state().server.incarnation };
    await this.#activeKeeper()?.moveAway();
  }

  stop(): void {
    this.#hasEnded = true;
    this.#keeper?.stop();
  }

  status(): Pick<NodeStatus, "readAddress" | "refusesReads"> {
    const { readAddress, config, facts } = this.#options;
    const { lease } = readAddress ?? {};
    const state = this.#options.state();
    const isSuspect = !isLeading(state) && mayDiffer(state, this.#isDiverged());
    return {
      ...lease &&
        {
          readAddress: {
            address: lease.address,
            held: lease.holds(),
            obstacle: this.#rate().reason,
          },
        },
      ...isSuspect && { refusesReads: "suspect" },
      ...facts()?.offlineMode && { refusesReads: "offline" },
      ...!config.clients.servesReads && { refusesReads: "excluded" },
    };
  }

  methods(): RpcMethods {
    return serve({
      "node.reads": async (message) => {
        this.coordinator.receive(message);
        await this.#activeKeeper()?.receive(message);
        return this.attachment();
      },
    });
  }

  #activeKeeper(): ReadAddressKeeper | null {
    if (!this.#hasEnded && isManaged(this.#options.state().durable)) return this.#keeper;
    this.#keeper?.stop();
    return null;
  }

  #report(): ReadsReport {
    const { readAddress, lag, facts } = this.#options;
    const offer = readAddress && {
      address: readAddress.lease.address,
      holds: readAddress.lease.holds(),
      grade: this.#rate().grade,
      priority: this.#priority(),
    };
    return {
      ...(replicates(facts()) || this.#mayStillReplicate()) && { lagSeconds: lag.seconds() },
      ...offer && { offer },
    };
  }

  /** A server that does not answer polls may be overloaded, and counts like an unreachable member. */
  #mayStillReplicate(): boolean {
    const { protocol, clock } = this.#options;
    const facts = this.#options.facts();
    const sinceMs = clock.now() - this.#replicatedAt;
    if (facts === null) return sinceMs < electionMsMax(protocol);
    return facts.replication?.receiver === "connecting" && sinceMs < reconnectMs;
  }

  #rate(): Rated {
    const { protocol, config, clock, lag, facts } = this.#options;
    const state = this.#options.state();
    // The primary is the last resort, so it keeps trying.
    const failure = isLeading(state) ? null : this.#keeper?.failure;
    return rate(protocol, state, {
      ageMs: lag.ageMs(),
      lagMsMax: config.vip?.readLagMsMax ?? 0,
      replicates: replicates(facts()),
      diverged: this.#isDiverged(),
      offline: facts()?.offlineMode ?? false,
      excluded: !config.clients.servesReads,
      stopping: clock.now() < this.#stop.until &&
        sameRun(this.#stop.incarnation, state.server.incarnation),
      unreachable: this.#obstacle?.message ?? failure ?? null,
    });
  }

  #isDiverged(): boolean {
    const { durable, server } = this.#options.state();
    return this.#options.warnings().some(preventing("reads")) ||
      lackedUnlogged(durable.membership, server) !== null;
  }

  /** 0 for a member that never becomes the primary. */
  #priority(): number {
    const { protocol, state } = this.#options;
    const isIdle = memberOf(state().durable.membership, protocol.id)?.kind === "idle";
    return isIdle || readOnlyPolicy(protocol) !== null ? 0 : protocol.priority;
  }

  #finding(): Finding | null {
    const name = "read_address";
    const { conflict, failure } = this.#keeper ?? {};
    if (conflict) return { name, message: conflict };
    if (failure) return { name, message: failure, fix: "correct the cause, and restart the agent" };
    const isNeeded = this.#options.config.clients.servesReads || this.#priority() > 0;
    return isNeeded && this.#obstacle?.fix ? { name, ...this.#obstacle } : null;
  }
}

function replicates(facts: ServerFacts | null): boolean {
  const { receiver, applier, delaySeconds } = facts?.replication ?? {};
  return receiver === "running" && applier === "running" && delaySeconds === 0;
}
