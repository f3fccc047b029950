/**
 * Combines the operator commands for one node's server: its process, settings, accounts and
 * persistent switches, scheduled switchovers, and binary log purging.
 */
import { isManaged } from "../../../../raft/model/state.ts";
import { memberOf, voters } from "../../../../raft/model/quorum.ts";
import { runningEvents } from "../../../../mysql/facts/running_events.ts";
import { notesOf } from "../../monitoring/status/notes.ts";
import { holdMethods } from "./holds.ts";
import { BinlogPurger, type PurgeOptions } from "../../mysql/purge/purger.ts";
import { ServerCommands, type ServerCommandsOptions } from "./server_commands.ts";
import { leaderOf } from "../../monitoring/status/snapshot.ts";
import { SwitchoverScheduler } from "./scheduled_switchover.ts";
import { UnitStop } from "./unit_stop.ts";
import { userMethods } from "../../mysql/accounts/user_calls.ts";
import type { Watch } from "../../mysql/watch/watch.ts";
import { RpcError, type RpcMethods } from "../../../schemas/rpc.ts";
import type { SuccessorsAnswer } from "../../../schemas/cluster.ts";
import { chooseTarget, rankedSuccessors } from "../../../operations/switchover_targets.ts";
import { serve } from "../../../transport/rpc/serve.ts";
import type { Context, RunningNode } from "../../context.ts";
import { switchMethods } from "./switches.ts";
import { requireSpare } from "../../../operations/last_replica.ts";
import { createCluster } from "../../../transport/rpc/agents.ts";
import { announceStop } from "../failover/planned_stop.ts";

export interface OperationsOptions extends Context, Pick<RunningNode, "reads"> {
  readonly watch: Watch;
  readonly fencer: ServerCommandsOptions["fencer"];
  readonly archiveHold: PurgeOptions["archiveHold"];
  readonly isWritable: () => boolean;
  /** Gives up the leadership unconditionally. Returns the reason if no node took over. */
  readonly leave: () => Promise<string | null>;
}

export class Operations {
  readonly server: ServerCommands;
  readonly unitStop: UnitStop;
  readonly #options: OperationsOptions;
  readonly #purge: BinlogPurger;
  readonly #switchover: SwitchoverScheduler;
  readonly #methods: RpcMethods;

  constructor(options: OperationsOptions) {
    const { protocol, peers, clock } = options;
    const cluster = createCluster(peers, protocol.id);
    this.#options = options;
    this.#purge = new BinlogPurger(options);
    this.#switchover = new SwitchoverScheduler(options);
    this.unitStop = new UnitStop(options);
    this.server = new ServerCommands({
      ...options,
      unitStop: this.unitStop,
      member: () => isManaged(options.state().durable),
      monitored: () => options.watch.restartsServer,
      leadership: {
        leads: () => options.state().role === "leader",
        successor: (force) =>
          chooseTarget(options, { waits: true, ...!force && { objects: "refuse" } }),
        alone: () => this.#alone(),
        leave: options.leave,
        announceStop: () => announceStop(options, options.state()),
        requireSpare: (command) => requireSpare({ cluster, clock }, command),
      },
    });
    this.#methods = {
      ...this.server.methods(),
      ...userMethods({
        ...options,
        leader: () => leaderOf(protocol, options.state()),
        member: () => memberOf(options.state().durable.membership, protocol.id) !== undefined,
      }),
      ...this.#switchover.methods(),
      ...holdMethods(options),
      ...switchMethods(options),
      ...serve({
        "raft.successors": async () => ({
          successors: await this.#successors(),
          // The demotion checks this again, over a connection that is already open.
          busy: await this.#options.administration.largeTransaction().catch(() => null),
          events: await runningEvents(this.#options.query).catch(() => []),
        }),
      }),
    };
  }

  methods(): RpcMethods {
    return this.#methods;
  }

  start(): void {
    if (!this.#options.protocol.witness) this.#purge.start();
    this.#switchover.start();
    this.unitStop.start();
  }

  stop(): void {
    this.#purge.stop();
    this.#switchover.stop();
    this.unitStop.stop();
  }

  /** Notes that are appended to the node's status message. */
  notes(): readonly string[] {
    const { store, state, watch, protocol, jobs } = this.#options;
    return notesOf({
      memory: store.current.memory,
      state: state(),
      facts: watch.facts,
      restarting: this.server.restarting,
      purgeBlocker: this.#purge.blocker,
      leftDown: !protocol.witness && watch.identity === null && !watch.restartsServer &&
        jobs().lockReason === null,
    }).concat(this.#purge.notes);
  }

  #alone(): boolean {
    const { membership } = this.#options.state().durable;
    return membership === null || voters(membership).length <= 1;
  }

  async #successors(): Promise<SuccessorsAnswer["successors"]> {
    await this.#options.node()?.unlogged.readNow();
    if (this.#options.state().role === "leader") return rankedSuccessors(this.#options);
    throw new RpcError("refused", "this node is not the leader");
  }
}
