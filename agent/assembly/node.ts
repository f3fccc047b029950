/**
 * One running node: starts and stops its parts, passes MySQL polls and Raft state changes between
 * them, and reports the node's status. It reaches the outside world only through ports.
 */
import { messageOf } from "../../lib/message_of.ts";
import type { Finding } from "../base/schemas/checks.ts";
import type { ServerFacts } from "../../mysql/facts/facts.ts";
import { acceptsWrites, type State } from "../../raft/state.ts";
import { leaseEnd } from "../../raft/timing.ts";
import type { Durable, NodeId, ServerView } from "../../raft/types.ts";
import type { Traffic } from "../features/clients/traffic.ts";
import { formatEndpoint } from "../base/config/endpoint.ts";
import { RepeatFilter } from "../features/log/repeats.ts";
import { serve } from "../transport/rpc/serve.ts";
import type { RpcMethods } from "../base/schemas/rpc.ts";
import {
  leaderOf,
  roleOf,
  snapshot,
  sourceOf,
  statusMessage,
} from "../features/status/snapshot.ts";
import type { NodeStatus } from "../base/schemas/status.ts";
import { confirmedAt } from "../features/vip/vip.ts";
import { type LeaderEnd, withSettings } from "../features/watch/view.ts";
import type { NodeOptions } from "./options.ts";
import { NodeParts } from "./parts.ts";

export class Node {
  readonly #options: NodeOptions;
  readonly #parts: NodeParts;
  readonly #repeats = new RepeatFilter();
  readonly #startedAt: number;
  #roleSince: number;
  #lastMessage = "";
  #leaderEnd: LeaderEnd | null = null;

  constructor(options: NodeOptions) {
    this.#options = options;
    this.#startedAt = options.clock.now();
    this.#roleSince = this.#startedAt;
    this.#parts = new NodeParts(options, {
      onPoll: (view, facts) => this.#onPoll(view, facts),
      onState: (state) => this.#onState(state),
      leaderEnd: () => this.#leaderEnd,
      open: () => acceptsWrites(this.state) && this.state.handover === null,
      leave: () => this.leave(),
    });
  }

  get state(): State {
    return this.#parts.loop.state;
  }

  /** Runs until `stop`. Rejects if an invariant is violated or the state file cannot be written. */
  async run(): Promise<void> {
    const { watch, healthChecks, operations, loop, interpreter, leaderProbe } = this.#parts;
    if (!this.#options.config.witness) watch.start();
    healthChecks.start();
    operations.start();
    try {
      await loop.run();
    } catch (error) {
      this.#parts.publisher.stop();
      await interpreter.abandon(messageOf(error));
      throw error;
    } finally {
      this.#parts.publisher.stop();
      operations.stop();
      healthChecks.stop();
      watch.stop();
      leaderProbe.stop();
    }
  }

  stop(): void {
    this.#parts.loop.stop();
  }

  /** Send time of the latest heartbeat that a quorum answered; -Infinity on any node but the leader. */
  confirmedAt(): number {
    const { clock, config } = this.#options;
    const { state } = this;
    if (state.role !== "leader") return -Infinity;
    const endAt = leaseEnd(config, state);
    return confirmedAt({ endAt, leaseMs: config.leaseMs }, clock.now());
  }

  /** Whether this replica has caught up with the primary and is not an uncertain voter. */
  inStep(): boolean {
    const { state } = this;
    return state.role === "follower" && state.server.inStep && state.durable.uncertain === null;
  }

  /** Replaces the health warnings from a source outside the node. */
  reportFindings(source: string, findings: readonly Finding[]): void {
    this.#parts.health.found(source, findings);
  }

  /** Records that the rebuilt server is a copy of a suspect donor. */
  markSuspect(serverUuid: string, donor: string): Promise<void> {
    return this.#parts.suspicion.inherit(serverUuid, donor);
  }

  /** Polls MySQL now. */
  hurry(): void {
    this.#parts.watch.hurry();
  }

  /**
   * Prepares the agent to stop. A leader switches over first, unless its next process can resume.
   * Returns null on success, or the reason why MySQL was fenced instead.
   */
  async leave(stop = { serverStays: false, restarts: false }): Promise<string | null> {
    const { refused } = await this.#parts.exchanges.operator((request, at) => {
      return { kind: "leave", at, request, ...stop };
    });
    return refused;
  }

  /** Leaves the cluster without a fence, if `decide` returns a state that has no member list. */
  async detach(decide: (state: State) => Promise<Durable | null>): Promise<void> {
    await this.#parts.loop.restart(async (state) => {
      const durable = await decide(state);
      if (durable !== null) this.#parts.interpreter.detach();
      return durable;
    });
    await this.#options.mysql.database.finish();
    await this.#undoTuning();
  }

  /** The status behind `node.status` and the health check endpoints. */
  status(): NodeStatus {
    const { clock, config, store, jobs, settings } = this.#options;
    const { watch, operations, rewind, health, counters, throttle, publisher } = this.#parts;
    const now = clock.now();
    return snapshot({
      config,
      state: this.state,
      facts: watch.facts,
      factsAgeMs: Math.round(now - watch.factsAt),
      now,
      mysqlEndpoint: settings.mysqlEndpoint,
      serverRuns: watch.identity !== null,
      serverIsRestarting: this.#serverIsRestarting(),
      monitor: this.#parts.restartsServer(),
      notes: [...operations.notes(), rewind.note, throttle.note(watch.facts), publisher.note]
        .filter((note) => note !== null),
      publish: publisher.status,
      troubles: health.troubles,
      suspect: this.#parts.suspicion.current,
      memory: store.current.memory,
      jobs: jobs(),
      repository: this.#options.repository?.() ?? null,
      uptimeSeconds: Math.floor((now - this.#startedAt) / 1_000),
      stateUptimeSeconds: Math.floor((now - this.#roleSince) / 1_000),
      agentVersion: settings.agentVersion,
      settings: settings.shown(),
      counters: counters.current,
      cooldown: this.#parts.cooldown(),
      away: this.#parts.downtime.now(config, this.state),
    });
  }

  /** The known leader and its MySQL address, or null. */
  leader(): { readonly leader: string; readonly mysql: string; readonly term: number } | null {
    const { config, store } = this.#options;
    const id = leaderOf(config, this.state);
    const source = sourceOf(config, this.state, id as NodeId);
    return id === "" || source === null
      ? null
      : { leader: id, mysql: formatEndpoint(source), term: store.current.durable.term };
  }

  /**
   * Whether this node is the writable primary. During a switchover it is, until writes stop. Without
   * a lease it is not, because another may have been elected; a pause rules that out.
   */
  open(): boolean {
    const { clock, config } = this.#options;
    const { state } = this;
    if (!acceptsWrites(state) || this.traffic.phase === "readOnly") return false;
    return state.paused || clock.now() < leaseEnd(config, state);
  }

  get traffic(): Traffic {
    return this.#parts.traffic;
  }

  /** The RPC methods for other agents and the command line. */
  methods(): RpcMethods {
    const { exchanges, membership, adoption, failover, operations, errants } = this.#parts;
    return {
      ...exchanges.methods(),
      ...serve({
        "node.ping": () => ({}),
        "node.status": () => this.status(),
        "node.introduce": () => this.#parts.nodeInfo(),
      }),
      ...membership.methods(),
      ...adoption.methods(),
      ...failover.methods(),
      ...operations.methods(),
      ...errants.methods(),
      ...this.#parts.suspicion.methods(),
    };
  }

  /** Removes the commit throttle and the applier sizing. A server that is down has lost both. */
  async #undoTuning(): Promise<void> {
    const { config, log, mysql: { database }, settings } = this.#options;
    const polled = config.witness ? null : await database.poll(settings.hungMs());
    if (polled?.kind !== "seen") return;
    await database.throttleCommits(0, polled.facts);
    await this.#parts.applier.restore(polled.facts).catch((error) => {
      log.write(
        "warning",
        `The applier keeps its size until MySQL restarts: ${messageOf(error)}`,
        {},
      );
    });
  }

  /** False after a reboot: only the first poll shows which received transactions the reboot lost. */
  #serverIsRestarting(): boolean {
    const { run, identity, starting } = this.#parts.watch;
    const { incarnation } = this.state.durable;
    const sameBoot = identity === null ? run.killed : identity.bootId === incarnation?.boot;
    return sameBoot && (starting || this.#parts.rewind.busy);
  }

  /** Passes a poll result to the Raft core, then to the parts that act on it. */
  #onPoll(view: ServerView, facts: ServerFacts | null): void {
    const { clock, settings } = this.#options;
    const { health, reconciler, errants, adoption, misdirectedWriters, post } = this.#parts;
    health.evaluate(facts);
    this.#parts.suspicion.observe(facts);
    const at = clock.now();
    const unappliedMs = this.#parts.downtime.seen(this.state, view, at);
    const annotated = reconciler.annotate(withSettings(view, settings.followerForgets()), facts);
    post({
      kind: "server",
      at,
      view: {
        ...annotated,
        ...errants.tracker.view(),
        trouble: health.heartbeatWarning,
        suspect: this.#parts.suspicion.current !== null,
        unappliedMs,
        unmanagedAcknowledger: health.troubles.some(({ name }) => name === "outsider_acknowledges"),
      },
    });
    if (facts === null) return;
    reconciler.seen(view, facts);
    adoption.seen();
    if (acceptsWrites(this.state)) misdirectedWriters.wasPrimary();
    else if (this.state.role === "follower" && facts.readOnly) void misdirectedWriters.seen();
  }

  /** Runs after every Raft event: notifies the parts, and logs the status message if it has changed. */
  #onState(state: State): void {
    const { clock, config, log, vip, history } = this.#options;
    const { counters, leaderProbe, rewind } = this.#parts;
    if (state.role === "leader") vip.renew();
    this.#parts.publisher.update();
    this.traffic.notify();
    history.historyRecorder.changed(state, clock.now());
    if (counters.enter(roleOf(config, state))) this.#roleSince = clock.now();
    if (state.role === "follower" && state.leader !== null) {
      const heardAt = state.leaderHeardAt ?? clock.now();
      if (heardAt !== this.#leaderEnd?.heardAt) leaderProbe.heard();
      this.#leaderEnd = { logEnd: state.leader.logEnd, heardAt };
    } else {
      this.#leaderEnd = null;
    }
    rewind.changed(state);
    const message = statusMessage(config, state);
    if (message === this.#lastMessage) return;
    this.#lastMessage = message;
    const line = this.#repeats.hear(message, state, clock.now());
    if (line !== null) log.write("info", line, {});
  }
}
