/**
 * One running node: the loop, the interpreter, the watch over the server, and the methods that others
 * call. It is built of ports, so the tests run it in memory and `agent/process/run.ts` on a host.
 */
import { formatEndpoint } from "../config/endpoint.ts";
import type { ServerFacts } from "../../mysql/facts/facts.ts";
import { messageOf } from "../../lib/message_of.ts";
import { describeEffect, describeEvent } from "../../raft/describe.ts";
import type { Event } from "../../raft/event.ts";
import type { State } from "../../raft/state.ts";
import { isManaged } from "../../raft/managed.ts";
import { memberOf } from "../../raft/quorum.ts";
import { acceptsWrites } from "../../raft/stage.ts";
import { leaseEnd } from "../../raft/timing.ts";
import type { Durable, NodeId, ServerView } from "../../raft/types.ts";
import { AdoptionSteps } from "../adoption/steps.ts";
import { DowntimeEstimator } from "../status/downtime.ts";
import { Counters } from "../status/counters.ts";
import { Exchanges } from "../rpc/exchanges.ts";
import { FailoverCalls } from "../members/failover_calls.ts";
import { Health } from "../checks/health.ts";
import { localNodeInfo, type NodeInfo } from "../members/node_info.ts";
import { Interpreter } from "./interpreter.ts";
import {
  describeChangeImpact,
  describeListPropagation,
  isWitness,
} from "../members/membership_messages.ts";
import { Loop } from "./loop.ts";
import { Operations } from "../operations/operations.ts";
import type { NodeOptions } from "./options.ts";
import { type Cooldown, cooldownOf } from "../watch/cooldown.ts";
import { MembershipCalls } from "../members/membership_calls.ts";
import { RepeatFilter } from "../log/repeats.ts";
import { leaderOf, roleOf, snapshot, sourceOf, statusMessage } from "../status/snapshot.ts";
import { LeaderProbe } from "./leader_probe.ts";
import { Rewind } from "../rewind/rewind.ts";
import { TroubleRounds } from "../checks/probes.ts";
import { Reconciler } from "./reconciler.ts";
import { type LeaderEnd, withSettings } from "../watch/view.ts";
import { confirmedAt } from "../vip/vip.ts";
import { Watch } from "../watch/watch.ts";
import type { NodeStatus } from "../status/wire_status.ts";
import type { RpcMethods } from "../rpc/wire_rpc.ts";
import { ErrantReconciler } from "../errant/reconciler.ts";
import { serve } from "../rpc/serve.ts";

/** Looks at the server: as often as heartbeats, but at least four times a second. */
const lookEveryMsMax = 250;
/** A node from its start to its end. */
export class Node {
  readonly #options: NodeOptions;
  readonly #loop: Loop;
  readonly #interpreter: Interpreter;
  readonly #watch: Watch;
  readonly #rewind: Rewind;
  readonly #upkeep: Reconciler;
  readonly #errants: ErrantReconciler;
  readonly #silence: LeaderProbe;
  readonly #health: Health;
  readonly #rounds: TroubleRounds;
  readonly #membership: MembershipCalls;
  readonly #adoption: AdoptionSteps;
  readonly #operations: Operations;
  readonly #exchanges: Exchanges;
  readonly #counters = new Counters();
  readonly #away = new DowntimeEstimator();
  readonly #startedAt: number;
  #roleSince: number;
  #sentence = "";
  readonly #repeats = new RepeatFilter();
  #leaderEnd: LeaderEnd | null = null;

  constructor(options: NodeOptions) {
    const { clock, config, store } = options;
    this.#options = options;
    this.#startedAt = clock.now();
    this.#roleSince = this.#startedAt;
    this.#rewind = this.#createRewind();
    const errants = this.#errants = this.#createErrants();
    this.#watch = this.#createWatch();
    const post = (event: Event) => this.#post(event);
    const state = () => this.#loop.state;
    const health = this.#health = new Health({ ...options, state });
    this.#rounds = this.#createRounds(state);
    const counters = this.#counters;
    this.#exchanges = new Exchanges({ ...options, counters, errants, health, state, post });
    const { replies, answers, checks } = this.#exchanges;
    this.#interpreter = new Interpreter({
      ...options,
      watch: this.#watch,
      errants: errants.tracker,
      replies,
      answers,
      checks,
      apart: () => options.jobs().apart,
      post,
    });
    this.#upkeep = this.#createUpkeep();
    this.#operations = new Operations({
      ...options,
      watch: this.#watch,
      state,
      monitored: () => this.#monitored() && !this.#watch.observesOnly,
      held: () => options.jobs().holds,
      open: () => this.open(),
      leave: () => this.leave(),
    });
    this.#membership = this.#createMembership();
    this.#adoption = new AdoptionSteps({
      ...options,
      watch: this.#watch,
      own: (envelope) => this.#exchanges.ask(envelope),
    });
    this.#silence = new LeaderProbe({
      ...options,
      heartbeatMs: config.heartbeatMs,
      state,
      gone: (peer) => post({ kind: "peerGone", at: clock.now(), peer }),
    });
    this.#loop = new Loop({
      ...options,
      durable: store.current.durable,
      interpret: (effect) => {
        if (options.trace()) options.log.write("debug", describeEffect(effect), {});
        return this.#interpreter.interpret(effect);
      },
      changed: (state) => this.#changed(state),
      dropped: (event) => options.log.write("error", `Dropped an event: ${event.kind}`, {}),
    });
  }

  get state(): State {
    return this.#loop.state;
  }

  /** Runs until `stop`; rejects when the protocol's promises or the disk broke. */
  async run(): Promise<void> {
    if (!this.#options.config.witness) this.#watch.start();
    this.#rounds.start();
    this.#operations.start();
    try {
      await this.#loop.run();
    } catch (error) {
      await this.#interpreter.abandon(messageOf(error));
      throw error;
    } finally {
      this.#operations.stop();
      this.#rounds.stop();
      this.#watch.stop();
      this.#silence.stop();
    }
  }

  stop(): void {
    this.#loop.stop();
  }

  /** When the newest round was sent that a quorum answered; -Infinity while this node does not lead. */
  confirmedAt(): number {
    const { clock, config } = this.#options;
    const { state } = this.#loop;
    if (state.role !== "leader") return -Infinity;
    const endAt = leaseEnd(config, state.durable.membership, state.acks);
    return confirmedAt({ endAt, leaseMs: config.leaseMs }, clock.now());
  }

  /** Has the server everything that the leader had, so that it counts as a voter's? */
  inStep(): boolean {
    const { state } = this.#loop;
    return state.role === "follower" && state.server.inStep && state.durable.uncertain === null;
  }

  /** Something about the server may have changed: it is looked at now. */
  hurry(): void {
    this.#watch.hurry();
  }

  /** Hands over first when it leads, unless its server stays in a pause. Null: done; else why it was closed instead. */
  async leave(serverStays = false): Promise<string | null> {
    const { refused } = await this.#exchanges.operator((request, at) => {
      return { kind: "leave", at, request, serverStays };
    });
    return refused;
  }

  /** Leaves the cluster without a fence, if `decide` returns a state that has no member list. */
  async detach(decide: (state: State) => Promise<Durable | null>): Promise<void> {
    await this.#loop.restart(async (state) => {
      const durable = await decide(state);
      if (durable !== null) this.#interpreter.detach();
      return durable;
    });
    await this.#options.database.finish();
  }

  /** What the GET pages and `node.status` show. */
  status(): NodeStatus {
    const { clock, config, mysqlEndpoint, agentVersion, settings } = this.#options;
    const now = clock.now();
    return snapshot({
      config,
      state: this.#loop.state,
      facts: this.#watch.facts,
      factsAgeMs: Math.round(now - this.#watch.factsAt),
      now,
      mysqlEndpoint,
      serverRuns: this.#watch.identity !== null,
      serverIsRestarting: this.#serverIsRestarting(),
      monitor: this.#monitored() && !this.#watch.observesOnly,
      notes: [...this.#operations.notes(), ...[this.#rewind.note ?? []].flat()],
      troubles: this.#health.troubles,
      memory: this.#options.store.current.memory,
      jobs: this.#options.jobs(),
      uptimeSeconds: Math.floor((now - this.#startedAt) / 1_000),
      stateUptimeSeconds: Math.floor((now - this.#roleSince) / 1_000),
      agentVersion,
      settings: settings(),
      counters: this.#counters.current,
      cooldown: this.#cooldown(),
      away: this.#away.now(config, this.#loop.state),
    });
  }

  /** The leader that this node knows, and where its server is; null when none. */
  leader(): { readonly leader: string; readonly mysql: string; readonly term: number } | null {
    const { config, store } = this.#options;
    const id = leaderOf(config, this.#loop.state);
    const source = sourceOf(config, this.#loop.state, id as NodeId);
    return id === "" || source === null
      ? null
      : { leader: id, mysql: formatEndpoint(source), term: store.current.durable.term };
  }

  /** Is this node the leader and open for writes? */
  open(): boolean {
    const { state } = this.#loop;
    return acceptsWrites(state) && state.handover === null;
  }

  /** What other agents and the command line may call. */
  methods(): RpcMethods {
    return {
      ...this.#exchanges.methods(),
      ...serve({
        "node.ping": () => ({}),
        "node.status": () => this.status(),
        "node.introduce": () => this.#introduce(),
      }),
      ...this.#membership.methods(),
      ...this.#adoption.methods(),
      ...new FailoverCalls({ ...this.#options, exchanges: this.#exchanges }).methods(),
      ...this.#operations.methods(),
      ...this.#errants.methods(),
    };
  }

  #post(event: Event): void {
    const { trace, log, chronicle } = this.#options;
    if (trace()) log.write("debug", describeEvent(event), {});
    if (event.kind === "tookBack") chronicle?.tookBack(event.before, event.held);
    this.#loop.post(event);
  }

  #createMembership(): MembershipCalls {
    const options = this.#options;
    const { config } = options;
    return new MembershipCalls({
      ...options,
      self: config.id,
      source: config.source,
      trials: config.witness ? null : options.trials,
      introduce: () => this.#introduce(),
      own: (envelope) => this.#exchanges.ask(envelope),
      leader: () => leaderOf(config, this.#loop.state),
      change: (change) =>
        this.#exchanges.operator((request, at) => ({ kind: "changeMember", at, request, change })),
      spread: () => describeListPropagation(config, this.#loop.state),
      means: (change) => describeChangeImpact(this.#loop.state.durable.membership, change),
      isWitness: (id) => isWitness(this.#loop.state.durable.membership, id),
      member: () => memberOf(this.#loop.state.durable.membership, config.id) !== undefined,
      deadlineMs: config.handoverMs,
    });
  }

  #createRounds(state: () => State): TroubleRounds {
    return new TroubleRounds({
      ...this.#options,
      state,
      facts: () => this.#watch.facts,
      introduce: () => this.#introduce(),
      found: (finder, troubles) => this.#health.found(finder, troubles),
    });
  }

  #createUpkeep(): Reconciler {
    return new Reconciler({
      ...this.#options,
      interpreter: this.#interpreter,
      errants: this.#errants,
      state: () => this.#loop.state,
      repair: () => this.#options.store.current.memory.semiSyncCheck,
    });
  }

  #createErrants(): ErrantReconciler {
    return new ErrantReconciler({
      ...this.#options,
      state: () => this.#loop.state,
      found: (finder, troubles) => this.#health.found(finder, troubles),
      hurry: () => this.hurry(),
    });
  }

  #createWatch(): Watch {
    const { config, store } = this.#options;
    return new Watch({
      ...this.#options,
      hindrance: (wished) => this.#rewind.hindrance(wished),
      lookEveryMs: Math.min(config.heartbeatMs, lookEveryMsMax),
      hungMs: () => this.#cooldown()?.patienceMs ?? this.#options.hungMs(),
      // Nobody would take over, and the next run of the server would wait for the same disk.
      stillMs: () => this.#loop.state.paused ? Infinity : this.#options.stillMs(),
      monitor: () => this.#monitored() && !store.current.memory.stopped,
      managed: () => isManaged(this.#loop.state.durable),
      unwanted: () => store.current.memory.stopped ? { name: "server_stopped" } : null,
      apart: () => this.#options.jobs().apart,
      errant: (facts, following) => this.#errants.seen(facts, following),
      following: () => {
        const { role, durable } = this.#loop.state;
        return role === "follower" && isManaged(durable) && !this.#interpreter.busy;
      },
      leaderEnd: () => this.#leaderEnd,
      report: (view, facts) => this.#seen(view, facts),
    });
  }

  #createRewind(): Rewind {
    const { deadLog, store } = this.#options;
    return new Rewind({
      ...this.#options,
      state: () => this.#loop.state,
      errant: () => store.current.memory.errant,
      checksSemiSync: () => store.current.memory.semiSyncCheck,
      open: () => deadLog(this.#watch.run.killed),
      post: (event) => this.#post(event),
    });
  }

  #cooldown(): Cooldown | null {
    const { history, date, cooldownMs } = this.#options;
    const { role, durable } = this.#loop.state;
    if (role !== "leader") return null;
    return cooldownOf(history(), durable, { date: date(), forMs: cooldownMs() });
  }

  /** An operator's durable word goes before the configuration. */
  #monitored(): boolean {
    return this.#options.store.current.memory.monitor ?? this.#options.monitored();
  }

  /** Not after a boot of the host: only its first answer shows what that made it forget. */
  #serverIsRestarting(): boolean {
    const { run, identity, starting } = this.#watch;
    const { incarnation } = this.#loop.state.durable;
    const sameBoot = identity === null ? run.killed : identity.bootId === incarnation?.boot;
    return sameBoot && (starting || this.#rewind.busy);
  }

  #seen(view: ServerView, facts: ServerFacts | null): void {
    const { clock, followerForgets } = this.#options;
    this.#health.seen(facts);
    const at = clock.now();
    const unappliedMs = this.#away.seen(this.#loop.state, view, at);
    const known = this.#upkeep.annotate(withSettings(view, followerForgets()), facts);
    this.#post({
      kind: "server",
      at,
      view: { ...known, ...this.#errants.tracker.view(), trouble: this.#health.short, unappliedMs },
    });
    if (facts === null) return;
    this.#upkeep.seen(view, facts);
    this.#adoption.seen();
  }

  /** After every event: role changes are counted, and a new sentence is logged. */
  #changed(state: State): void {
    const { clock, config, log, vip, chronicle } = this.#options;
    if (state.role === "leader") vip.renew();
    chronicle?.changed(state, clock.now());
    const role = roleOf(config, state);
    if (this.#counters.enter(role)) this.#roleSince = clock.now();
    if (state.role === "follower" && state.leader !== null) {
      const heardAt = state.leaderHeardAt ?? clock.now();
      if (heardAt !== this.#leaderEnd?.heardAt) this.#silence.heard();
      this.#leaderEnd = { logEnd: state.leader.logEnd, heardAt };
    } else {
      this.#leaderEnd = null;
    }
    this.#watch.heard();
    this.#rewind.changed(state);
    const sentence = statusMessage(config, state);
    if (sentence === this.#sentence) return;
    this.#sentence = sentence;
    const line = this.#repeats.hear(sentence, state, clock.now());
    if (line !== null) log.write("info", line, {});
  }

  #introduce(): NodeInfo {
    const { config, store, traits } = this.#options;
    const { durable, memory } = store.current;
    const seen = { facts: this.#watch.facts, view: this.#loop.state.server, errant: memory.errant };
    return localNodeInfo({ config, traits: traits(), durable }, seen);
  }
}
