/**
 * One running node: starts and stops its parts, passes MySQL polls and Raft state changes between
 * them, and reports the node's status.  */
import { messageOf } from "../../lib/text.ts";
import type { Findings } from "../diagnosis/registry/finding.ts";
import type { ServerFacts } from "../../mysql/facts/facts.ts";
import { isLeading, isReadOnlyPrimary, type State } from "../../raft/model/state.ts";
import { leaseEnd } from "../../raft/model/timing.ts";
import type { Durable, NodeId, Position } from "../../raft/model/types.ts";
import type { Balancers } from "../features/routing/clients/balancers.ts";
import type { Traffic } from "../features/routing/clients/traffic.ts";
import { formatEndpoint } from "../config/endpoint.ts";
import { RepeatFilter } from "../features/process/log/repeats.ts";
import { serve } from "../transport/rpc/serve.ts";
import type { RpcMethods } from "../schemas/rpc.ts";
import {
  leaderOf,
  ownStatusMessage,
  roleOf,
  snapshot,
  sourceOf,
  type Standing,
  standingOf,
} from "../features/monitoring/status/snapshot.ts";
import { lacksRows } from "../schemas/verify.ts";
import type { NodeStatus } from "../schemas/status.ts";
import { completeView, type LeaderEnd } from "../features/mysql/watch/view.ts";
import { CommittedRecord } from "../features/cluster/failover/committed_record.ts";
import { NodeParts } from "./parts.ts";
import type { RestartSteps, RunningNode, StopOptions } from "../features/context.ts";
import type { Services } from "./build.ts";
import { shownSettings } from "../config/effective_settings.ts";
import type { ServerProcess } from "../../mysql/server/server_process.ts";
import type { ServerView } from "../../raft/model/server_view.ts";
import { unloggedOf } from "../features/data/verify/unlogged_record.ts";
import type { Reads } from "../features/routing/reads/service.ts";

export class Node implements RunningNode {
  readonly #services: Services;
  readonly #parts: NodeParts;
  readonly #repeats = new RepeatFilter();
  readonly #startedAt: number;
  #leaderKnownAt: number | null = null;
  #roleSince: number;
  readonly #heard: CommittedRecord;
  #lastMessage = "";
  #leaderEnd: LeaderEnd | null = null;
  #introducedTo: string | null = null;

  /** `accepts` can stop the node before it acts on a new state. */
  constructor(services: Services, accepts: (state: State) => boolean = () => true) {
    this.#services = services;
    this.#heard = new CommittedRecord(services, "heard");
    this.#startedAt = services.clock.now();
    this.#roleSince = this.#startedAt;
    this.#parts = new NodeParts(services, {
      onPoll: (view, facts) => this.#onPoll(view, facts),
      onState: (state) => this.#onState(state),
      accepts,
      leaderEnd: () => this.#leaderEnd,
      isWritable: () => isLeading(this.state) && this.state.transfer === null,
      leave: () => this.leave(),
    });
  }

  get site(): Pick<NodeParts, "standby" | "access" | "skips"> {
    return this.#parts;
  }

  get introducedTo(): string | null {
    return this.#introducedTo;
  }

  get state(): State {
    return this.#parts.loop.state;
  }

  /** Runs until `stop`. Rejects if an invariant is violated. */
  async run(): Promise<void> {
    const { watch, healthChecks, operations, loop, interpreter, leaderProbe } = this.#parts;
    if (!this.#services.protocol.witness) watch.start();
    healthChecks.start();
    this.#parts.accounts.start();
    using _variables = this.#parts.variables.start();
    using _links = this.#parts.links.start();
    using _stateDirectory = this.#parts.stateDirectory.start();
    using _safeStart = this.#services.protocol.witness ? null : this.#parts.safeStart.start();
    using _relayLog = this.#services.protocol.witness ? null : this.#parts.relayLogSync.start();
    operations.start();
    this.#parts.standby.start();
    try {
      await loop.run();
    } catch (error) {
      this.#parts.publisher.stop();
      await interpreter.abandon(messageOf(error));
      throw error;
    } finally {
      this.#parts.publisher.stop();
      this.reads.stop();
      operations.stop();
      this.#parts.standby.stop();
      this.#parts.tables.stop();
      healthChecks.stop();
      this.#parts.accounts.stop();
      watch.stop();
      leaderProbe.stop();
    }
  }

  stop(): void {
    this.#parts.loop.stop();
  }

  reportFindings(source: string, findings: Findings): void {
    this.#parts.health.found(source, findings);
  }

  writtenOption(name: string): string | null | undefined {
    return this.#services.restart.pending.optionFiles.options.get(name);
  }

  markSuspect(serverUuid: string, donor: string): Promise<void> {
    return this.#parts.suspicion.inherit(serverUuid, donor);
  }

  get unlogged(): RunningNode["unlogged"] {
    return this.#parts.unlogged;
  }

  recordBound(bound: Position): void {
    this.#parts.post({ kind: "rebuilding", at: this.#services.clock.now(), bound });
  }

  recordPages(damaged: string | null): Promise<void> {
    return this.#parts.suspicion.recordPages(damaged);
  }

  get facts(): ServerFacts | null {
    return this.#parts.watch.facts;
  }

  get serverProcess(): ServerProcess | null {
    return this.#parts.watch.identity;
  }

  restartServer(options: StopOptions, steps: RestartSteps): Promise<void> {
    return this.#parts.operations.server.restart(options, steps);
  }

  pollNow(): void {
    this.#parts.watch.pollNow();
  }

  /**
   * Prepares the agent to stop. A leader switches over first, unless its next process can resume.
   * Returns null on success, or the reason why MySQL was fenced instead.
   */
  async leave(stop = { serverStays: false, restarts: false }): Promise<string | null> {
    await Promise.all([this.reads.prepareStop(), this.unlogged.readNow()]);
    const { refused } = await this.#parts.exchanges.operator((request, at) => {
      return { kind: "leave", at, request, ...stop };
    });
    return refused;
  }

  async detach(decide: (state: State) => Promise<Durable | null>): Promise<void> {
    await this.#parts.loop.restart(async (state) => {
      const durable = await decide(state);
      if (durable !== null) this.#parts.interpreter.detach();
      return durable;
    });
    await this.#services.database.finish();
    await this.#undoTuning();
  }

  standing(): Standing {
    const { protocol, jobs } = this.#services;
    return standingOf({ config: protocol, state: this.state, jobs: jobs() });
  }

  status(): NodeStatus {
    const { clock, protocol, store, jobs, config } = this.#services;
    const { watch, operations, rewind, health, counters, throttle, publisher } = this.#parts;
    const now = clock.now();
    const status = snapshot({
      config: protocol,
      state: this.state,
      facts: watch.facts,
      factsAgeMs: Math.round(now - watch.factsAt),
      lagSeconds: this.#parts.lag.seconds(),
      now,
      leaderlessMs: Math.round(now - (this.#leaderKnownAt ?? this.#startedAt)),
      mysqlEndpoint: formatEndpoint(config.mysql.advertised),
      serverRuns: watch.identity !== null,
      serverIsRestarting: this.#serverIsRestarting(),
      serverIsStopping: this.#parts.operations.server.stopping,
      startAwaitsLeader: this.#parts.rewind.delaysStart,
      serverLacksData: watch.lacksData,
      monitor: watch.restartsServer,
      bufferPool: this.#services.warming.measurement(),
      rebuildProblems: this.#services.rebuildForecast.problems,
      pendingRestart: this.#services.restart.pending.causes,
      notes: [
        watch.note,
        this.#parts.interpreter.note,
        ...operations.notes(),
        rewind.note,
        this.#parts.fetcher.note,
        throttle.note(watch.facts),
        publisher.note,
      ]
        .filter((note) => note !== null),
      publish: publisher.status,
      warnings: health.warnings,
      suspect: this.#parts.tables.suspicion,
      unlogged: unloggedOf(this.#services),
      memory: store.current.memory,
      jobs: jobs(),
      repository: this.#services.backups.summary(),
      uptimeSeconds: Math.floor((now - this.#startedAt) / 1_000),
      stateUptimeSeconds: Math.floor((now - this.#roleSince) / 1_000),
      names: {
        cluster: config.server.clusterName,
        host: Deno.hostname(),
        members: store.current.memory.hostNames ?? {},
      },
      lastSeen: this.#parts.contacts.lastSeen,
      clients: this.#parts.reach.status(),
      tooOld: this.#parts.contacts.tooOld,
      pendingSettings: this.#services.pendingSettings?.() ?? [],
      agentVersion: this.#services.version,
      settings: shownSettings(config),
      counters: counters.current,
      cooldown: this.#parts.cooldown(),
      downtime: this.#parts.downtime.now(protocol, this.state),
    });
    const { vip } = this.#services;
    const { runningEvicted } = this.#parts.contacts;
    return {
      ...status,
      ...this.#parts.standby.status(),
      ...this.reads.status(),
      ...runningEvicted.length > 0 && { runningEvicted },
      ...vip.address !== "" && { vip: { address: vip.address, held: vip.holds() } },
    };
  }

  leader(): { readonly leader: string; readonly mysql: string; readonly term: number } | null {
    const { protocol, store } = this.#services;
    const id = leaderOf(protocol, this.state);
    const source = sourceOf(protocol, this.state, id as NodeId);
    return id === "" || source === null
      ? null
      : { leader: id, mysql: formatEndpoint(source), term: store.current.durable.term };
  }

  /**
   * Whether this node is the primary. During a switchover it is, until writes stop. Without
   * a lease it is not, because another may have been elected; a pause rules that out.
   */
  isPrimary(): boolean {
    const { clock, protocol } = this.#services;
    const { state } = this;
    if (!isLeading(state) || this.traffic.phase === "readOnly") return false;
    return state.paused || clock.now() < leaseEnd(protocol, state);
  }

  isWritable(): boolean {
    return this.isPrimary() && !isReadOnlyPrimary(this.state);
  }

  get balancers(): Balancers {
    return this.#parts.reach.balancers;
  }

  get reads(): Reads {
    return this.#parts.reads;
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
        "node.introduce": (_, { from, cluster }) => {
          if (cluster !== null) this.#introducedTo = from;
          return this.#parts.nodeInfo();
        },
      }),
      ...this.reads.methods(),
      ...membership.methods(),
      ...adoption.methods(),
      ...failover.methods(),
      ...this.#parts.fetcher.methods(),
      ...operations.methods(),
      ...errants.methods(),
      ...this.#parts.access.methods(),
      ...this.#parts.standby.methods(),
      ...this.#parts.suspicion.methods(),
      ...this.#parts.links.methods(),
      ...this.#parts.variables.methods(),
      ...this.#parts.readerWarnings.methods(),
    };
  }

  /** Removes the commit throttle and the applier sizing. A server that is down has lost both. */
  async #undoTuning(): Promise<void> {
    const { protocol, log, database, config } = this.#services;
    const polled = protocol.witness ? null : await database.poll(config.mysql.hungMs);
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
    const { killed, identity, starting } = this.#parts.watch;
    const { incarnation } = this.state.durable;
    const sameBoot = identity === null ? killed : identity.bootId === incarnation?.boot;
    const { rewind, watch: { starter } } = this.#parts;
    const due = identity === null && starter.due && !rewind.awaitsLeader;
    return sameBoot && (starting || rewind.busy || due);
  }

  /** Passes a poll result to the Raft core, then to the parts that act on it. */
  #onPoll(view: ServerView, facts: ServerFacts | null): void {
    const { clock, config } = this.#services;
    const { health, reconciler, errants, adoption, misdirectedWriters, post } = this.#parts;
    const exits = this.#parts.watch.exits.findings();
    health.found("exits", [...exits, ...this.#parts.watch.starter.findings()]);
    const { tables, suspicion } = this.#parts;
    health.evaluate(tables.withoutOwnSetting(facts));
    suspicion.observe(tables.withoutOwnSetting(facts));
    tables.observe(facts);
    this.#parts.skips.observe(facts);
    if (facts !== null) void this.#parts.xa.observe(facts);
    this.#parts.unlogged.observe(facts);
    this.#services.objects.observe();
    const at = clock.now();
    // A start can leave read_only off while super_read_only reads ON, and that server accepts writes.
    // A SET super_read_only that waits for a lock shows the same values, so this excludes the roles
    // in which the agent may be running one.
    const isOpen = facts?.readOnly === false && this.state.role === "follower";
    if (isOpen) view = { ...view, superWritable: true, writable: !facts.offlineMode };
    const complete = completeView(view, config.mysql.followerSysvars.settings, {
      unappliedMs: this.#parts.downtime.observe(this.state, view, at),
      ...reconciler.beforeReport(view, facts),
      ...errants.tracker.view(),
      objectsDiffer: this.#services.objects.differ(),
      ...this.#parts.unlogged.view(),
      ...this.#parts.reach.observe(view),
      healthWarning: health.heartbeatWarning,
      suspect: suspicion.current !== null || tables.isDeciding || exits.length > 0,
      startedEmpty: lacksRows(tables.suspicion),
      crashing: exits.length > 0,
      unmanagedAcknowledger: health.warnings.some(({ name }) => name === "outsider_acknowledges"),
    });
    this.#parts.interpreter.fencer.observe(complete);
    this.#parts.reads.observe(view);
    if (facts !== null) this.#parts.lag.observe(view, facts);
    post({ kind: "server", at, view: complete });
    if (facts === null) return;
    reconciler.observe(view, facts);
    adoption.observe();
    if (isLeading(this.state)) misdirectedWriters.wasPrimary();
    else if (this.state.role === "follower" && facts.readOnly) void misdirectedWriters.observe();
  }

  /** Runs after every Raft event: notifies the parts, and logs the status message if it has changed. */
  #onState(state: State): void {
    const { clock, protocol, log, vip, history } = this.#services;
    const { counters, leaderProbe, rewind } = this.#parts;
    if (state.role === "leader") vip.renew();
    this.reads.update();
    if (leaderOf(protocol, state) !== "") this.#leaderKnownAt = clock.now();
    this.#parts.publisher.update();
    this.traffic.notify();
    history.historyRecorder.changed(state, clock.now());
    if (counters.enter(roleOf(protocol, state))) this.#roleSince = clock.now();
    if (state.role === "follower" && state.leader !== null) {
      const heardAt = state.leaderHeardAt ?? clock.now();
      if (heardAt !== this.#leaderEnd?.heardAt) leaderProbe.heard();
      if (state.leader.writable) void vip.wakeClients();
      else vip.prepareWake();
      this.#leaderEnd = { logEnd: state.leader.logEnd, heardAt };
    } else {
      this.#leaderEnd = null;
    }
    this.#heard.keep(state.durable.heard);
    rewind.changed(state);
    this.#parts.fetcher.changed(state);
    this.#parts.standby.changed();
    const message = ownStatusMessage(protocol, state);
    if (message === this.#lastMessage) return;
    this.#lastMessage = message;
    const line = this.#repeats.hear(message, state, clock.now());
    if (line !== null) log.write("info", line, {});
  }
}
