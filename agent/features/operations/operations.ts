/**
 * Combines the operator commands for one node's server: its process, settings, accounts and
 * persistent switches, scheduled switchovers, and binary log purging.
 */
import { successorsOf, transferCandidate } from "../../../raft/transfer.ts";
import { isManaged, type State } from "../../../raft/state.ts";
import { memberOf, voters } from "../../../raft/quorum.ts";
import { chain } from "../../../raft/reason.ts";
import type { Config } from "../../../raft/types.ts";
import { notesOf } from "../status/notes.ts";
import type { Administration, Clock, Database, Log, Peers, Server } from "../../base/ports.ts";
import { holdMethods } from "./holds.ts";
import type { ArchiveHold } from "../../../backup/archive/purge_hold.ts";
import { BinlogPurger } from "./purge.ts";
import { ServerCommands } from "./server_commands.ts";
import { leaderOf } from "../status/snapshot.ts";
import type { Store } from "../../base/state/store.ts";
import { switchMethods } from "./switches.ts";
import { SwitchoverScheduler } from "./scheduled_switchover.ts";
import { UnitStop } from "./unit_stop.ts";
import { UserCalls } from "./user_calls.ts";
import type { Watch } from "../watch/watch.ts";
import { RpcError, type RpcMethods } from "../../base/schemas/rpc.ts";
import type { SuccessorsAnswer } from "../../base/schemas/cluster.ts";
import { reasonMessage } from "../../../raft/reason_messages.ts";
import { serve } from "../../transport/rpc/serve.ts";

/** The configuration of binary log purging. */
export interface PurgeSettings {
  readonly enabled: boolean;
  readonly intervalMs: number;
  readonly retentionMs: number;
  /** Null or absent without a backup repository. */
  readonly archiveHold?: ArchiveHold | null;
}

export interface OperationsOptions {
  readonly config: Config;
  readonly clock: Clock;
  readonly date: () => number;
  readonly store: Store;
  readonly peers: Peers;
  readonly database: Database;
  readonly administration: Administration;
  readonly server: Server;
  readonly log: Log;
  readonly fenceMs: number;
  readonly requestMs: () => number;
  readonly purge: () => PurgeSettings;
  readonly watch: Watch;
  readonly state: () => State;
  readonly monitored: () => boolean;
  /** Why a job controls the server, or null. */
  readonly held: () => string | null;
  readonly open: () => boolean;
  /** Gives up the leadership unconditionally. Returns the reason if no node took over. */
  readonly leave: () => Promise<string | null>;
}

export class Operations {
  readonly #options: OperationsOptions;
  readonly #purge: BinlogPurger;
  readonly #switchover: SwitchoverScheduler;
  readonly #unitStop: UnitStop;
  readonly #methods: RpcMethods;

  constructor(options: OperationsOptions) {
    const { config } = options;
    this.#options = options;
    this.#purge = this.#createPurge();
    this.#switchover = new SwitchoverScheduler(options);
    this.#unitStop = new UnitStop(options);
    const witness = config.witness;
    this.#methods = {
      ...new ServerCommands({
        ...options,
        unitStop: this.#unitStop,
        member: () => isManaged(options.state().durable),
        witness,
        leadership: {
          leads: () => options.state().role === "leader",
          successor: () => this.#successor(),
          alone: () => this.#alone(),
          leave: options.leave,
        },
      }).methods(),
      ...new UserCalls({
        ...options,
        self: config.id,
        leader: () => leaderOf(config, options.state()),
        member: () => memberOf(options.state().durable.membership, config.id) !== undefined,
      }).methods(),
      ...this.#switchover.methods(),
      ...holdMethods(options),
      ...switchMethods({ ...options, witness }),
      ...serve({
        "raft.successors": async () => ({
          successors: this.#successors(),
          // The demotion checks this again, over a connection that is already open.
          busy: await this.#options.administration.largeTransaction().catch(() => null),
        }),
      }),
    };
  }

  methods(): RpcMethods {
    return this.#methods;
  }

  start(): void {
    if (!this.#options.config.witness) this.#purge.start();
    this.#switchover.start();
    this.#unitStop.start();
  }

  stop(): void {
    this.#purge.stop();
    this.#switchover.stop();
    this.#unitStop.stop();
  }

  /** Notes that are appended to the node's status message. */
  notes(): readonly string[] {
    const { store, state, watch, config, monitored, held } = this.#options;
    return notesOf({
      memory: store.current.memory,
      state: state(),
      facts: watch.facts,
      purgeHeld: this.#purge.held,
      leftDown: !config.witness && watch.identity === null && !monitored() && held() === null,
    }).concat(this.#purge.notes);
  }

  #createPurge(): BinlogPurger {
    const { config, store, purge, watch, state } = this.#options;
    return new BinlogPurger({
      ...this.#options,
      self: config.id,
      intervalMs: () => purge().intervalMs,
      retentionMs: () => purge().retentionMs,
      archiveHold: () => purge().archiveHold ?? null,
      leftToMysql: () =>
        state().durable.membership?.adoptedPrimary !== undefined &&
        store.current.memory.purge !== true,
      enabled: () => store.current.memory.purge ?? purge().enabled,
      membership: () => state().durable.membership,
      facts: () => watch.facts,
      errant: () => store.current.memory.errant,
    });
  }

  #alone(): boolean {
    const { membership } = this.#options.state().durable;
    return membership === null || voters(membership).length <= 1;
  }

  #successors(): SuccessorsAnswer["successors"] {
    const { config, clock, state } = this.#options;
    const now = state();
    if (now.role !== "leader") throw new RpcError("refused", "this node is not the leader");
    return successorsOf(config, now, clock.now()).map(({ refused, ...successor }) => ({
      ...successor,
      refused: refused === null
        ? null
        : { sentence: reasonMessage(refused), reasons: chain(refused) },
    }));
  }

  #successor(): { readonly id: string } | { readonly because: string } {
    const { config, clock, state } = this.#options;
    const now = state();
    if (now.role !== "leader") return { because: "this node is no longer the leader" };
    const found = transferCandidate(config, now, clock.now());
    if ("because" in found) return { because: reasonMessage(found.because) };
    if (found.replicates) return found;
    return { because: `${found.id} does not replicate from this node` };
  }
}
