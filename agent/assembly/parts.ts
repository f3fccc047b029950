/** Creates the parts of a node and connects them. Each part gets only the ports and settings that it uses. */
import type { ServerFacts } from "../../mysql/facts/facts.ts";
import { describeEffect, describeEvent } from "../../raft/describe.ts";
import type { Event } from "../../raft/event.ts";
import { isManaged, type State } from "../../raft/state.ts";
import { memberOf } from "../../raft/quorum.ts";
import type { ServerView } from "../../raft/types.ts";
import { AdoptionSteps } from "../features/adoption/steps.ts";
import { MisdirectedWriters } from "../features/clients/misdirected_writers.ts";
import { Traffic } from "../features/clients/traffic.ts";
import { ErrantReconciler } from "../features/errant/reconciler.ts";
import { FailoverCalls } from "../features/members/failover_calls.ts";
import { MembershipCalls } from "../features/members/membership_calls.ts";
import {
  describeChangeImpact,
  describeListPropagation,
  isWitness,
} from "../features/members/membership_messages.ts";
import { localNodeInfo, type NodeInfo } from "../features/status/node_info.ts";
import { Operations } from "../features/operations/operations.ts";
import { mandateOf, publishVariables } from "../features/publish/mandate.ts";
import { Publisher } from "../features/publish/publisher.ts";
import { Rewind } from "../features/rewind/rewind.ts";
import { Exchanges } from "../features/failover/exchanges.ts";
import { Counters } from "../features/status/counters.ts";
import { leaderOf } from "../features/status/snapshot.ts";
import { SuspicionTracker } from "../features/verify/suspicion.ts";
import { Health } from "../features/checks/health.ts";
import { HealthProbes } from "../features/checks/probes.ts";
import { type Cooldown, cooldownOf } from "../features/watch/cooldown.ts";
import type { LeaderEnd } from "../features/watch/view.ts";
import { Watch } from "../features/watch/watch.ts";
import { DowntimeEstimator } from "../features/status/downtime.ts";
import { ApplierSizing } from "../features/failover/applier_sizing.ts";
import { Throttle } from "../features/failover/throttle.ts";
import { Interpreter } from "../features/failover/interpreter.ts";
import { hookFacts } from "../features/failover/leader_hooks.ts";
import { LeaderProbe } from "../features/failover/leader_probe.ts";
import { Loop } from "../features/failover/loop.ts";
import type { NodeOptions } from "./options.ts";
import { Reconciler } from "../features/failover/reconciler.ts";

/** MySQL is polled once per heartbeat, but at least four times a second. */
const pollEveryMsMax = 250;

/** Calls from the parts to the node that owns them. */
export interface NodeCallbacks {
  readonly onPoll: (view: ServerView, facts: ServerFacts | null) => void;
  readonly onState: (state: State) => void;
  readonly leaderEnd: () => LeaderEnd | null;
  readonly open: () => boolean;
  readonly leave: () => Promise<string | null>;
}

export class NodeParts {
  readonly counters = new Counters();
  readonly downtime = new DowntimeEstimator();
  readonly traffic: Traffic;
  readonly misdirectedWriters: MisdirectedWriters;
  readonly rewind: Rewind;
  readonly errants: ErrantReconciler;
  readonly watch: Watch;
  readonly health: Health;
  readonly suspicion: SuspicionTracker;
  readonly healthChecks: HealthProbes;
  readonly exchanges: Exchanges;
  readonly interpreter: Interpreter;
  readonly throttle: Throttle;
  readonly applier: ApplierSizing;
  readonly reconciler: Reconciler;
  readonly operations: Operations;
  readonly membership: MembershipCalls;
  readonly failover: FailoverCalls;
  readonly adoption: AdoptionSteps;
  readonly leaderProbe: LeaderProbe;
  readonly publisher: Publisher;
  readonly loop: Loop;
  readonly #options: NodeOptions;
  readonly #node: NodeCallbacks;
  readonly #state = (): State => this.loop.state;

  constructor(options: NodeOptions, node: NodeCallbacks) {
    const { config, clock, log, store, peers, mysql } = options;
    this.#options = options;
    this.#node = node;
    this.traffic = new Traffic(clock);
    const managed = () => isManaged(this.loop.state.durable);
    this.misdirectedWriters = new MisdirectedWriters({
      clock,
      log,
      database: mysql.database,
      managed,
    });
    // The previous agent process may have ended as the leader.
    if (store.current.durable.votedFor === config.id) this.misdirectedWriters.wasPrimary();
    this.rewind = this.#createRewind();
    this.errants = this.#createErrants();
    this.watch = this.#createWatch();
    this.health = new Health({ config, clock, log, server: mysql.server, state: this.#state });
    this.suspicion = new SuspicionTracker({
      store,
      log,
      date: options.date,
      found: (findings) => this.health.found("suspicion", findings),
    });
    this.healthChecks = this.#createHealthChecks();
    this.exchanges = this.#createExchanges();
    this.interpreter = this.#createInterpreter();
    this.throttle = this.#createThrottle();
    this.applier = this.#createApplierSizing();
    this.reconciler = this.#createReconciler();
    this.operations = this.#createOperations();
    this.membership = this.#createMembership();
    this.failover = new FailoverCalls({ config, store, peers, log, exchanges: this.exchanges });
    this.adoption = this.#createAdoption();
    this.leaderProbe = this.#createLeaderProbe();
    this.publisher = this.#createPublisher();
    this.loop = this.#createLoop();
  }

  /** Queues an event for the Raft core. */
  readonly post = (event: Event): void => {
    const { settings, log, history } = this.#options;
    if (settings.trace()) log.write("debug", describeEvent(event), {});
    if (event.kind === "tookBack") history.historyRecorder.tookBack(event.before, event.held);
    this.loop.post(event);
  };

  /** The failover cooldown in force, or null. */
  cooldown(): Cooldown | null {
    const { history, date, settings } = this.#options;
    const { role, durable } = this.loop.state;
    if (role !== "leader") return null;
    return cooldownOf(history.parts(), durable, { date: date(), forMs: settings.cooldownMs() });
  }

  /** Whether the agent would restart MySQL after a crash. */
  restartsServer(): boolean {
    return this.#monitorEnabled() && !this.watch.observesOnly;
  }

  nodeInfo(): NodeInfo {
    const { config, store, settings } = this.#options;
    const { durable, memory } = store.current;
    const seen = { facts: this.watch.facts, view: this.loop.state.server, errant: memory.errant };
    return localNodeInfo({ config, traits: settings.traits(), durable }, seen);
  }

  /** An operator's stored choice overrides the configuration. */
  #monitorEnabled(): boolean {
    return this.#options.store.current.memory.monitor ?? this.#options.settings.monitored();
  }

  #createRewind(): Rewind {
    const { config, clock, log, peers, store, mysql, settings } = this.#options;
    return new Rewind({
      config,
      clock,
      log,
      peers,
      store,
      rewinds: settings.rewinds,
      state: this.#state,
      errant: () => store.current.memory.errant,
      checksSemiSync: () => store.current.memory.semiSyncCheck,
      open: () => mysql.openOfflineBinlog(this.watch.run.killed),
      post: this.post,
    });
  }

  #createErrants(): ErrantReconciler {
    const { config, clock, log, peers, store, mysql, settings } = this.#options;
    return new ErrantReconciler({
      config,
      clock,
      log,
      peers,
      store,
      administration: mysql.administration,
      reconcilesErrant: settings.reconcilesErrant,
      state: this.#state,
      found: (finder, troubles) => this.health.found(finder, troubles),
      hurry: () => this.watch.hurry(),
    });
  }

  #createWatch(): Watch {
    const { config, clock, log, store, jobs, mysql, settings } = this.#options;
    return new Watch({
      clock,
      log,
      database: mysql.database,
      server: mysql.server,
      takesConnections: mysql.takesConnections,
      startBlocker: (requested) => this.rewind.startBlocker(requested),
      pollEveryMs: Math.min(config.heartbeatMs, pollEveryMsMax),
      hungMs: () => this.cooldown()?.patienceMs ?? settings.hungMs(),
      stoppedMs: settings.stoppedMs,
      // During a pause no node would take over, and a restarted server would wait for the same disk.
      stillMs: () => this.loop.state.paused ? Infinity : settings.stillMs(),
      monitor: () => this.#monitorEnabled() && !store.current.memory.stopped,
      managed: () => isManaged(this.loop.state.durable),
      unwanted: () => store.current.memory.stopped ? { name: "server_stopped" } : null,
      apart: () => jobs().apart,
      errant: (facts, following) => this.errants.seen(facts, following),
      following: () => {
        const { role, durable } = this.loop.state;
        return role === "follower" && isManaged(durable) && !this.interpreter.busy;
      },
      leaderEnd: this.#node.leaderEnd,
      report: this.#node.onPoll,
    });
  }

  #createHealthChecks(): HealthProbes {
    const { config, clock, date, seed, peers, store, mysql } = this.#options;
    const { logins, administration, certificates } = mysql;
    return new HealthProbes({
      config,
      clock,
      date,
      seed,
      peers,
      store,
      logins,
      administration,
      certificates,
      state: this.#state,
      facts: () => this.watch.facts,
      introduce: () => this.nodeInfo(),
      found: (finder, troubles) => this.health.found(finder, troubles),
    });
  }

  #createExchanges(): Exchanges {
    const { config, clock, date, log, store, peers, hooks, vip } = this.#options;
    const { counters, errants, health, post } = this;
    return new Exchanges({
      config,
      clock,
      date,
      log,
      store,
      peers,
      hooks,
      vip,
      counters,
      errants,
      health,
      post,
      state: this.#state,
    });
  }

  #createInterpreter(): Interpreter {
    const { config, clock, log, store, peers, hooks, vip, jobs, mysql, settings } = this.#options;
    const { replies, answers, checks } = this.exchanges;
    return new Interpreter({
      config,
      clock,
      log,
      store,
      peers,
      hooks,
      vip,
      replies,
      answers,
      checks,
      database: mysql.database,
      server: mysql.server,
      fenceMs: settings.fenceMs,
      requestMs: settings.requestMs,
      drainMs: settings.drainMs,
      traffic: this.traffic,
      historyRecorder: this.#options.history.historyRecorder,
      watch: this.watch,
      errants: this.errants.tracker,
      apart: () => jobs().apart,
      post: this.post,
    });
  }

  #createThrottle(): Throttle {
    const { config, clock, log, mysql: { database }, settings } = this.#options;
    return new Throttle({
      clock,
      log,
      database,
      state: this.#state,
      budgetMs: settings.downtimeBudgetMs,
      backlog: () => this.downtime.backlog(config, this.loop.state),
    });
  }

  #createApplierSizing(): ApplierSizing {
    const { clock, log, store, jobs, mysql, settings } = this.#options;
    return new ApplierSizing({
      clock,
      log,
      store,
      administration: mysql.administration,
      readSettings: mysql.readApplierSettings,
      workers: settings.applierWorkers,
      state: this.#state,
      busy: () => this.interpreter.busy || jobs().apart !== null,
    });
  }

  #createReconciler(): Reconciler {
    const { config, clock, log, store, mysql: { database, takesConnections } } = this.#options;
    return new Reconciler({
      config,
      clock,
      log,
      store,
      database,
      takesConnections,
      interpreter: this.interpreter,
      errants: this.errants,
      throttle: this.throttle,
      applier: this.applier,
      state: this.#state,
      repair: () => store.current.memory.semiSyncCheck,
    });
  }

  #createOperations(): Operations {
    const { config, clock, date, log, store, peers, jobs, mysql, settings } = this.#options;
    const { database, administration, server } = mysql;
    const { fenceMs, requestMs, purge } = settings;
    return new Operations({
      config,
      clock,
      date,
      log,
      store,
      peers,
      database,
      administration,
      server,
      fenceMs,
      requestMs,
      purge,
      watch: this.watch,
      state: this.#state,
      monitored: () => this.restartsServer(),
      held: () => jobs().holds,
      open: this.#node.open,
      leave: this.#node.leave,
    });
  }

  #createMembership(): MembershipCalls {
    const { config, clock, peers, newUuid, mysql } = this.#options;
    const membership = () => this.loop.state.durable.membership;
    return new MembershipCalls({
      clock,
      peers,
      newUuid,
      self: config.id,
      source: config.source,
      trials: config.witness ? null : mysql.temporaryAccounts,
      introduce: () => this.nodeInfo(),
      own: (envelope) => this.exchanges.ask(envelope),
      leader: () => leaderOf(config, this.loop.state),
      change: (change) =>
        this.exchanges.operator((request, at) => ({ kind: "changeMember", at, request, change })),
      spread: () => describeListPropagation(config, this.loop.state),
      means: (change) => describeChangeImpact(membership(), change),
      isWitness: (id) => isWitness(membership(), id),
      member: () => memberOf(membership(), config.id) !== undefined,
      deadlineMs: config.transferMs,
    });
  }

  #createAdoption(): AdoptionSteps {
    const { config, clock, log, store, vip, mysql: { adopting, database } } = this.#options;
    return new AdoptionSteps({
      config,
      clock,
      log,
      store,
      vip,
      adopting,
      database,
      watch: this.watch,
      own: (envelope) => this.exchanges.ask(envelope),
    });
  }

  #createLeaderProbe(): LeaderProbe {
    const { config, clock, peers } = this.#options;
    return new LeaderProbe({
      clock,
      peers,
      heartbeatMs: config.heartbeatMs,
      state: this.#state,
      gone: (peer) => this.post({ kind: "peerGone", at: clock.now(), peer }),
    });
  }

  #createPublisher(): Publisher {
    const { config, clock, log, vip, settings, runPublishCommand } = this.#options;
    return new Publisher({
      clock,
      log,
      settings: settings.publish,
      run: runPublishCommand,
      mandate: () => mandateOf(config, this.loop.state),
      environment: (term) => ({
        ...hookFacts({ config, vip }, { role: "leader", term }),
        ...publishVariables(config, this.loop.state),
      }),
      found: (findings) => this.health.found("publish", findings),
    });
  }

  #createLoop(): Loop {
    const { config, clock, date, seed, log, store, settings } = this.#options;
    return new Loop({
      config,
      clock,
      date,
      seed,
      durable: store.current.durable,
      interpret: (effect) => {
        if (settings.trace()) log.write("debug", describeEffect(effect), {});
        return this.interpreter.interpret(effect);
      },
      changed: this.#node.onState,
      dropped: (event) => log.write("error", `The event queue is full: dropped ${event.kind}`, {}),
    });
  }
}
