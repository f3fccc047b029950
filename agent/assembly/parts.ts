/** Creates the parts of a node and connects them. Each gets the context and the parts that it calls. */
import type { ServerFacts } from "../../mysql/facts/facts.ts";
import { describeEffect, describeEvent } from "../../raft/describe.ts";
import type { Event } from "../../raft/model/event.ts";
import { isLeading, isManaged, type State } from "../../raft/model/state.ts";
import { memberOf } from "../../raft/model/quorum.ts";
import { AdoptionSteps } from "../features/cluster/adoption/steps.ts";
import { MisdirectedWriters } from "../features/routing/clients/misdirected_writers.ts";
import { DuplicateAddress } from "../features/routing/vip/duplicate_address.ts";
import { ClientReach } from "../features/routing/clients/reach.ts";
import { addressOf, isFromOwnHost } from "../host/own_address.ts";
import { Traffic } from "../features/routing/clients/traffic.ts";
import { ErrantReconciler } from "../features/data/errant/reconciler.ts";
import { FailoverCalls } from "../features/cluster/members/failover_calls.ts";
import { Fetcher } from "../features/cluster/members/fetcher.ts";
import { blockedLogins } from "../features/cluster/members/preflight_node.ts";
import { MembershipCalls } from "../features/cluster/members/membership_calls.ts";
import { describeChangeImpact } from "../features/cluster/members/membership_messages.ts";
import { localNodeInfo } from "../features/monitoring/status/node_info.ts";
import type { NodeInfo } from "../schemas/cluster.ts";
import { Operations } from "../features/cluster/maintenance/service.ts";
import { Publisher } from "../features/routing/publish/publisher.ts";
import { mandateOf, publishVariables } from "../features/routing/publish/mandate.ts";
import { Rewind } from "../features/data/rewind/rewind.ts";
import { Exchanges } from "../features/cluster/failover/exchanges.ts";
import { Counters } from "../features/monitoring/status/counters.ts";
import { leaderOf } from "../features/monitoring/status/snapshot.ts";
import { skipNote } from "../features/cluster/sites/own_data.ts";
import { LinkWatch } from "../features/monitoring/checks/links.ts";
import { SkippedTransactions } from "../features/data/verify/skipped_transactions.ts";
import { TableChecks } from "../features/data/tables/service.ts";
import { SuspicionTracker } from "../features/data/verify/suspicion.ts";
import { UnloggedWrites } from "../features/data/verify/unlogged_writes.ts";
import { StateDirectoryCheck } from "../features/monitoring/checks/state_directory.ts";
import { Health } from "../features/monitoring/checks/health.ts";
import { promotionCheck } from "../features/monitoring/checks/read_host_facts.ts";
import { MemberContacts } from "../features/monitoring/checks/member_contacts.ts";
import { HealthProbes } from "../features/monitoring/checks/probes.ts";
import { type Cooldown, cooldownOf, keepsLossyPrimary } from "../features/mysql/watch/cooldown.ts";
import type { LeaderEnd } from "../features/mysql/watch/view.ts";
import { InheritedVariables } from "../features/mysql/settings/inherited_variables.ts";
import { AccountWatch } from "../features/mysql/accounts/account_watch.ts";
import { SafeStart } from "../features/mysql/start/safe_start.ts";
import { RelayLogSync } from "../features/mysql/watch/relay_log_sync.ts";
import { Watch } from "../features/mysql/watch/watch.ts";
import { DowntimeEstimator } from "../features/monitoring/status/downtime.ts";
import { ApplierSizing } from "../features/cluster/failover/applier_sizing.ts";
import { Throttle } from "../features/cluster/failover/throttle.ts";
import { Interpreter } from "../features/cluster/failover/interpreter.ts";
import { hookEnvironment } from "../features/cluster/failover/leader_hooks.ts";
import { LeaderProbe } from "../features/cluster/failover/leader_probe.ts";
import { Loop } from "../features/cluster/failover/loop.ts";
import { Reconciler } from "../features/cluster/failover/reconciler.ts";
import { type Context, nodeOf } from "../features/context.ts";
import type { Services } from "./build.ts";
import { offlineBinlog } from "../features/data/rewind/stopped_server.ts";
import { readApplierSettings } from "../features/mysql/server/variables.ts";
import { runPublishCommand } from "../features/routing/publish/command.ts";
import { ClusterAccess } from "../features/cluster/maintenance/access.ts";
import { ReaderWarnings } from "../features/data/external/warnings.ts";
import { Standby } from "../features/cluster/sites/standby.ts";
import type { ServerView } from "../../raft/model/server_view.ts";
import { Reads } from "../features/routing/reads/service.ts";
import { XaGuard } from "../features/routing/clients/xa_guard.ts";
import { MemberLag } from "../features/monitoring/status/member_lag.ts";
import { readAddressOf } from "../config/config_shape.ts";

/** Calls from the parts to the node that owns them. */
export interface NodeCallbacks {
  readonly onPoll: (view: ServerView, facts: ServerFacts | null) => void;
  readonly onState: (state: State) => void;
  readonly accepts: (state: State) => boolean;
  readonly leaderEnd: () => LeaderEnd | null;
  readonly isWritable: () => boolean;
  readonly leave: () => Promise<string | null>;
}

export class NodeParts {
  readonly counters = new Counters();
  readonly downtime = new DowntimeEstimator();
  readonly traffic: Traffic;
  readonly contacts: MemberContacts;
  readonly reach: ClientReach;
  readonly lag: MemberLag;
  readonly reads: Reads;
  readonly misdirectedWriters: MisdirectedWriters;
  readonly xa: XaGuard;
  readonly rewind: Rewind;
  readonly readerWarnings: ReaderWarnings;
  readonly errants: ErrantReconciler;
  readonly safeStart: SafeStart;
  readonly variables: InheritedVariables;
  readonly watch: Watch;
  readonly relayLogSync: RelayLogSync;
  readonly health: Health;
  readonly stateDirectory: StateDirectoryCheck;
  readonly suspicion: SuspicionTracker;
  readonly tables: TableChecks;
  readonly skips: SkippedTransactions;
  readonly unlogged: UnloggedWrites;
  readonly healthChecks: HealthProbes;
  readonly accounts: AccountWatch;
  readonly exchanges: Exchanges;
  readonly interpreter: Interpreter;
  readonly throttle: Throttle;
  readonly applier: ApplierSizing;
  readonly reconciler: Reconciler;
  readonly operations: Operations;
  readonly membership: MembershipCalls;
  readonly access: ClusterAccess;
  readonly standby: Standby;
  readonly failover: FailoverCalls;
  readonly fetcher: Fetcher;
  readonly adoption: AdoptionSteps;
  readonly links: LinkWatch;
  readonly leaderProbe: LeaderProbe;
  readonly publisher: Publisher;
  readonly loop: Loop;
  readonly #context: Services & Context;

  constructor(services: Services, node: NodeCallbacks) {
    const { protocol, database, store, backups } = services;
    const context = this.#context = this.#createContext(services);
    const managed = () => isManaged(this.loop.state.durable);
    this.contacts = new MemberContacts(context);
    this.traffic = new Traffic(context.clock);
    const isLocal = (remote: string) => isFromOwnHost(remote, context.config.server.endpoint.host);
    this.reach = new ClientReach({ ...context, isLocal });
    this.lag = new MemberLag(context);
    this.reads = new Reads({ ...context, lag: this.lag, warnings: () => this.health.warnings });
    this.misdirectedWriters = new MisdirectedWriters({ ...context, managed });
    // The previous agent process may have ended as the leader, or just after a switchover.
    const { votedFor, resigned, term } = store.current.durable;
    if (votedFor === protocol.id || term > 1 && resigned === term - 1) {
      this.misdirectedWriters.wasPrimary();
    }
    this.xa = new XaGuard(context);
    const openBinlog = offlineBinlog(context);
    this.rewind = new Rewind({ ...context, open: () => openBinlog(this.watch.killed) });
    this.skips = this.#createSkips();
    const beforeSkip = (gtids: string) => this.skips.expect(gtids);
    this.errants = new ErrantReconciler({ ...context, beforeSkip });
    this.safeStart = new SafeStart(context);
    this.variables = new InheritedVariables(context);
    this.watch = this.#createWatch(node);
    this.relayLogSync = new RelayLogSync(context);
    this.health = new Health(context);
    this.readerWarnings = new ReaderWarnings(context);
    this.readerWarnings.report();
    this.suspicion = new SuspicionTracker(context);
    this.tables = this.#createTableChecks();
    const onHint = () => services.objects.compareSoon();
    this.unlogged = new UnloggedWrites({ ...context, onHint });
    this.healthChecks = this.#createProbes();
    this.accounts = new AccountWatch(context);
    this.stateDirectory = new StateDirectoryCheck(context);
    const { counters, errants, health, reads, stateDirectory, traffic, watch } = this;
    this.exchanges = new Exchanges({
      ...context,
      counters,
      errants,
      health,
      reads,
      stateDirectory,
      variables: this.variables,
    });
    const { replies, answers, checks } = this.exchanges;
    this.interpreter = new Interpreter({
      ...context,
      replies,
      answers,
      checks,
      reads,
      traffic,
      watch,
      historyRecorder: services.history.historyRecorder,
      errants: errants.tracker,
    });
    const backlog = () => this.downtime.backlog(protocol, this.loop.state);
    this.throttle = new Throttle({ ...context, backlog });
    this.applier = new ApplierSizing({
      ...context,
      readSettings: (version) => readApplierSettings(context, version),
      busy: () => this.interpreter.busy || context.jobs().controlReason !== null,
    });
    const { exchanges, interpreter: { fencer } } = this;
    this.reconciler = this.#createReconciler();
    const archiveHold = () => backups.purgeHold();
    this.operations = new Operations({ ...context, ...node, watch, fencer, reads, archiveHold });
    this.membership = this.#createMembership();
    this.access = new ClusterAccess({ ...context, exchanges });
    this.standby = new Standby({ ...context, access: this.access });
    this.failover = new FailoverCalls({ ...context, exchanges });
    this.fetcher = new Fetcher({ ...context, failover: this.failover });
    this.adoption = new AdoptionSteps({
      ...context,
      watch,
      adopting: database.adopting,
      suspicion: this.suspicion,
      deliverLocally: (envelope) => exchanges.ask(envelope),
    });
    this.links = new LinkWatch({
      ...context,
      addressOf,
      inCooldown: () => this.#keepsLossyPrimary(),
    });
    this.leaderProbe = new LeaderProbe(context);
    this.publisher = this.#createPublisher();
    this.loop = this.#createLoop(node);
  }

  /** Queues an event for the Raft core. */
  readonly post = (event: Event): void => {
    const { config, log, history } = this.#context;
    if (config.log.level === "DEBUG") log.write("debug", describeEvent(event), {});
    if (event.kind === "rewound") history.historyRecorder.rewound(event.before, event.position);
    this.loop.post(event);
  };

  /** The failover cooldown in force, or null. */
  cooldown(): Cooldown | null {
    const { config, history, date } = this.#context;
    const { role, durable } = this.loop.state;
    if (role !== "leader") return null;
    return cooldownOf(history.parts(), durable, { date: date(), forMs: config.raft.cooldownMs });
  }

  #keepsLossyPrimary(): boolean {
    const { config, history, date } = this.#context;
    const period = { date: date(), forMs: config.raft.cooldownMs };
    return keepsLossyPrimary(history.parts(), this.loop.state.durable, period);
  }

  nodeInfo(): NodeInfo {
    const { protocol, store, fingerprint } = this.#context;
    const { durable, memory } = store.current;
    const server = { facts: this.watch.facts, view: this.loop.state.server, errant: memory.errant };
    return localNodeInfo(protocol, fingerprint(), durable, server);
  }

  /** A part must not call these functions in its constructor. */
  #createContext(services: Services): Services & Context {
    return {
      ...services,
      state: () => this.loop.state,
      post: this.post,
      recordEvent: services.history.recordEvent,
      facts: () => this.watch.facts,
      pollNow: () => this.watch.pollNow(),
      reportFindings: (source, findings) => this.health.found(source, findings),
    };
  }

  #createWatch({ leaderEnd, onPoll }: NodeCallbacks): Watch {
    return new Watch({
      ...this.#context,
      cooldown: () => this.cooldown(),
      released: () => this.#context.release.released,
      startBlocker: async (requested) =>
        await this.rewind.startBlocker(requested) ?? await this.safeStart.startBlocker(requested),
      recordUnitStop: (process) => this.operations.unitStop.record(process),
      errant: (facts, following) => this.errants.observe(facts, following),
      following: () => {
        const { role, durable } = this.loop.state;
        return role === "follower" && isManaged(durable) && !this.interpreter.busy;
      },
      leaderEnd,
      report: onPoll,
    });
  }

  #createTableChecks(): TableChecks {
    return new TableChecks({
      context: this.#context,
      suspicion: this.suspicion,
      replica: this.#context.tableRepair,
      stoppedCleanly: () => this.watch.exits.wasClean,
    });
  }

  #createSkips(): SkippedTransactions {
    return new SkippedTransactions({
      ...this.#context,
      onSkip: async (serverUuid, gtids) => {
        await this.suspicion.recordSkip(serverUuid, gtids);
        // Elections learn of it with a poll.
        this.watch.pollNow();
      },
      onUpstreamSkip: (action) => this.standby.note(skipNote(action, this.#context.date())),
    });
  }

  #createReconciler(): Reconciler {
    const { interpreter, errants, throttle, applier, safeStart } = this;
    const parts = { interpreter, errants, throttle, applier, safeStart };
    const beforeSkip = (gtids: string) => this.skips.expect(gtids);
    return new Reconciler({ ...this.#context, ...parts, beforeSkip });
  }

  #createProbes(): HealthProbes {
    const { hooks, hookAccess, config, vip, readAddress, state } = this.#context;
    const ofPrimary = () => [
      ...hooks.heldAddresses?.() ?? [],
      ...hookAccess && config.vip && vip.holds() ? [config.vip] : [],
    ];
    const ofReaders = readAddressOf(config);
    const duplicates = new DuplicateAddress({
      ...this.#context,
      heldAddresses: () => [
        ...isLeading(state()) ? ofPrimary() : [],
        ...ofReaders && readAddress?.lease.holds() ? [ofReaders] : [],
      ],
    });
    return new HealthProbes({
      ...this.#context,
      nodeInfo: () => this.nodeInfo(),
      contacts: this.contacts,
      onStatuses: (others) => {
        this.reach.compare(others);
        // An unwritable state file is reported elsewhere.
        this.readerWarnings.compare(nodeOf(this.#context).status(), others).catch(() => {});
        void duplicates.check(others.map(({ id }) => id));
      },
      checkPromotion: promotionCheck(this.#context.config),
    });
  }

  #createMembership(): MembershipCalls {
    const { protocol, database, replicationPassword, memberTransports } = this.#context;
    const membership = () => this.loop.state.durable.membership;
    return new MembershipCalls({
      ...this.#context,
      source: protocol.source,
      learnPassword: (from) => replicationPassword.join(from),
      learnCertificate: (id) => memberTransports.exchange(id),
      temporaryAccounts: protocol.witness ? null : database.temporaryAccounts,
      nodeInfo: () => this.nodeInfo(),
      deliverLocally: (envelope) => this.exchanges.ask(envelope),
      leader: () => leaderOf(protocol, this.loop.state),
      change: (change) =>
        this.exchanges.operator((request, at) => ({ kind: "changeMember", at, request, change })),
      minimum: () => protocol.minAcknowledgements,
      describeImpact: (change) =>
        describeChangeImpact(membership(), change, protocol.minAcknowledgements),
      entryOf: (id) => membership()?.members.find((member) => member.id === id),
      member: () => memberOf(membership(), protocol.id) !== undefined,
      admissionBlocker: async () =>
        await blockedLogins(this.#context) ?? await this.safeStart.admissionBlocker(),
      deadlineMs: protocol.transferMs,
    });
  }

  #createPublisher(): Publisher {
    const { protocol, state } = this.#context;
    return new Publisher({
      ...this.#context,
      run: runPublishCommand,
      mandate: () => mandateOf(protocol, state()),
      environment: (term) => ({
        ...hookEnvironment(this.#context, { role: "leader", term }),
        ...publishVariables(protocol, state()),
      }),
    });
  }

  #createLoop(node: NodeCallbacks): Loop {
    const { config, log, store } = this.#context;
    return new Loop({
      ...this.#context,
      durable: store.current.durable,
      interpret: (effect) => {
        if (config.log.level === "DEBUG") log.write("debug", describeEffect(effect), {});
        return this.interpreter.interpret(effect);
      },
      accepts: node.accepts,
      changed: node.onState,
      suspended: (error) => this.stateDirectory.suspended(error),
      dropped: (event) => log.write("error", `The event queue is full: dropped ${event.kind}`, {}),
    });
  }
}
