/**
 * What a simulated agent does at every poll: reports changes to the core, maintains the requested
 * replication, and releases commits whose acknowledgement was lost.
 */
import type { Following } from "../../raft/model/effect.ts";
import type { Reason } from "../../raft/model/reason.ts";
import { EMPTY_POSITION, type Position } from "../../raft/model/types.ts";
import {
  accountOf,
  follow,
  incarnationOf,
  type Site,
  statement,
  type Wanted,
} from "./procedures.ts";
import type { Environment } from "./environment.ts";
import { factsOf, sameView, viewOf } from "./view.ts";
import { isHeld } from "../../raft/data/held.ts";
import { isManaged, type State } from "../../raft/model/state.ts";
import { mayDiscardRelayLog, sameRun } from "../../raft/data/uncertain.ts";
import { type GuardPlan, planGuard } from "../../mysql/plans/plan_shutdown_guard.ts";
import { followerFacts } from "../fakes/mysql_server.ts";
import { Detector } from "./detector.ts";
import { busyMs } from "./kills.ts";
import type { Work } from "./work.ts";
import { type ServerView, UNSEEN_SERVER } from "../../raft/model/server_view.ts";

const quietMs = 500;
const blockedMs = 200;
const ineligibleElections = 5;
const idle = { cpuMs: 0, diskBytes: 0 };

/** The parts of the agent that its monitor uses. */
export interface Watched {
  readonly seen: (view: ServerView) => void;
  /** The term for which the server was promoted, or null. */
  readonly leads: () => number | null;
  readonly following: () => Following | null;
  readonly now: () => number;
  readonly state: () => State | null;
  readonly work: () => Work | null;
  readonly site: () => Site;
}

export class Watch {
  readonly #environment: Environment;
  readonly #agent: Watched;
  #view = UNSEEN_SERVER;
  #viewSentAt = -Infinity;
  #polledAt = -Infinity;
  #committedSeen = -1;
  #blockedSince = Infinity;
  #ineligibleUntil = -Infinity;
  /** The GTID set at which a held replica stopped acknowledging. */
  #quietAt: Position | null = null;
  #guardPlan: GuardPlan | null = null;
  #detector: Detector | null = null;

  constructor(world: Environment, agent: Watched) {
    this.#environment = world;
    this.#agent = agent;
  }

  get frozen(): boolean {
    return this.#detector?.state.frozen ?? false;
  }

  /** The agent died, so its next process starts without a poll. */
  forget(): void {
    this.#view = UNSEEN_SERVER;
    this.#quietAt = this.#guardPlan = this.#detector = null;
    this.#environment.site.server.guardSessions = 0;
  }

  /** Makes the node temporarily ineligible after no replica could replicate from it. */
  fenced(why: Reason): void {
    const { clock, config } = this.#environment;
    if (why.name !== "replicas_unconnected") return;
    this.#ineligibleUntil = clock.now + ineligibleElections * config.electionMs;
  }

  poll(): void {
    const { clock, hook } = this.#environment;
    const { server, flaws } = this.#environment.site;
    if (this.#awaitsFirstAnswer()) return this.#agent.seen({ ...UNSEEN_SERVER, busy: true });
    if (server.pollIsLate) return this.#datePreviousPoll();
    this.#polledAt = this.#agent.now();
    const stuck = server.commitsWait && server.committed === this.#committedSeen;
    this.#blockedSince = stuck ? Math.min(this.#blockedSince, clock.now) : Infinity;
    this.#committedSeen = server.committed;
    const blocked = clock.now - this.#blockedSince >= blockedMs;
    if (blocked) hook("waiting", server.index);
    const hung = this.#isHung() || server.overloaded;
    // A hanging poll reports nothing until its deadline.
    if (server.hung && !hung) return;
    if (!hung) this.#guardShutdown();
    const seen = viewOf(server, { flaws, blocked, hung });
    const ineligible = clock.now < this.#ineligibleUntil
      ? "nobody could replicate from it"
      : seen.ineligible;
    const applying = this.#applying(seen);
    const view = Object.assign(seen, this.#acknowledged(seen), { ineligible, applying });
    if (!sameView(view, this.#view) || clock.now - this.#viewSentAt >= quietMs) {
      this.#view = view;
      this.#viewSentAt = clock.now;
      const drained = !server.receiver.running && server.applied === server.relay.length;
      server.relayLog.told = drained ? 0 : server.relayLog.received;
      this.#agent.seen(view);
    }
    if (blocked && this.#agent.leads() !== null && !flaws.neverNudges) this.#nudge();
    this.keepFollowing();
  }

  /** Other views have no time, so that they need not be sent at every poll. */
  #datePreviousPoll(): void {
    if (this.#view.logEndAt !== Infinity) return;
    this.#view = { ...this.#view, logEndAt: this.#polledAt };
    this.#agent.seen(this.#view);
  }

  #isHung(): boolean {
    const { clock, site: { server } } = this.#environment;
    const detector = this.#detector ??= new Detector({
      clock,
      timeouts: { hungMs: quietMs, busyMs, diskTimeoutMs: quietMs, stoppedMs: quietMs },
      server: { use: () => idle, newestBinlog: () => "", diskWorks: () => true },
      later: (_, action) => action(),
    });
    detector.see({ kind: "awake" });
    const began = { begun: clock.now, generation: detector.state.generation };
    if (!server.alive) detector.see({ kind: "exited", reason: "the server is dead" });
    else if (server.hung) detector.failed(server.shuttingDown ? "refused" : "timeout");
    else detector.answered({ kind: "seen", facts: followerFacts }, began);
    return detector.isHung;
  }

  /** The process in the state file is working, but has not answered this agent yet. */
  #awaitsFirstAnswer(): boolean {
    const { server } = this.#environment.site;
    return server.overloaded && server.alive && !server.hung && this.#view === UNSEEN_SERVER &&
      sameRun(this.#agent.state()?.durable.incarnation ?? null, incarnationOf(server));
  }

  #applying({ unapplied }: ServerView): ServerView["applying"] {
    if (unapplied === 0) return null;
    const transaction = String(this.#environment.site.server.applied);
    const { applying } = this.#view;
    return applying?.transaction === transaction
      ? applying
      : { transaction, since: this.#agent.now() };
  }

  /** As agent/features/cluster/failover/reconciler.ts reports it. */
  #acknowledged(view: ServerView): Pick<ServerView, "acknowledged"> {
    const { site: { server }, config: { positions } } = this.#environment;
    const quiet = isHeld(view) && !server.acknowledges && !this.#agent.following()?.acknowledge;
    this.#quietAt = quiet ? this.#quietAt ?? view.position : null;
    if (this.#quietAt === null) return {};
    return { acknowledged: positions.union(this.#quietAt, server.executed.text()) };
  }

  /** As mysql/operations/shutdown_guard.ts does. To save time, a healthy primary gets no plan. */
  #guardShutdown(): void {
    const { clock, site: { server, flaws } } = this.#environment;
    const needsPlan = server.writable && !flaws.shutdownUnguarded &&
      (this.#blockedSince <= clock.now || server.semiSyncClients < server.semiSync.k);
    const facts = needsPlan ? { ...factsOf(server), executed: server.executed.text() } : null;
    this.#guardPlan = facts && planGuard(this.#guardPlan, facts, clock.now);
    server.guardSessions = this.#guardPlan?.sessions ?? 0;
  }

  /** A lost acknowledgement is never resent, so a no-op commit releases the waiting ones. */
  #nudge(): void {
    const work = this.#agent.work();
    if (work === null || work.busy) return;
    const site = this.#agent.site();
    work.add({
      scope: "leadership",
      op: null,
      *begin() {
        if (site.server.openedFor !== null) {
          yield* statement(site, () => site.server.commitEmpty());
        }
        return null;
      },
    });
  }

  keepFollowing(): void {
    const work = this.#agent.work();
    const { server } = this.#environment.site;
    if (work === null || work.busy || !server.alive || this.#environment.config.witness) return;
    const state = this.#agent.state();
    if (state === null || !isManaged(state.durable)) return;
    const wanted = this.#wanted();
    if (this.#reconcileHeld(state, wanted)) return;
    const kept = wanted === null
      ? !server.receiver.running
      : server.receiver.running && server.receiver.source === wanted.source &&
        server.receiver.account === wanted.account &&
        server.acknowledges === wanted.acknowledges && server.applierRunning;
    if (kept || server.openedFor !== null) return;
    const desired = this.#agent.following();
    const site = this.#agent.site();
    const { emptiesFreely } = this.#environment.site.flaws;
    if (server.relayLog.lost && !emptiesFreely && !mayDiscardRelayLog(state)) return;
    const begin = () => follow(site, () => this.#agent.following() === desired ? wanted : null);
    work.add({ scope: "plain", op: null, begin });
  }

  /** Deletes a held replica's relay log if the core allows it. True if the receiver stays stopped for now. */
  #reconcileHeld(state: State, wanted: Wanted | null): boolean {
    const { core, config, observer, indexOf, site: { server, replication } } = this.#environment;
    if (server.hold === null && !server.applierFails || server.applied === server.relay.length) {
      return false;
    }
    const unapplied = config.positions.subtract(server.position.text(), server.executed.text());
    const replacement = core.relayLogReplacement(config, state, unapplied);
    // A delayed applier runs, so its relay log survives a change of the source.
    const survives = server.hold === "delayed" || wanted?.source === server.receiver.source;
    if (survives && replacement !== "diverged") return false;
    replication.stopReceiver(server);
    if (replacement === null) return true;
    const leader = state.role === "follower" ? state.leader : null;
    observer.deletesRelayLog(
      server.index,
      leader === null ? wanted?.source ?? -1 : indexOf(leader.id),
    );
    server.emptyRelayLog();
    // The agent polls before it continues.
    return true;
  }

  #wanted(): Wanted | null {
    const following = this.#agent.following();
    if (following === null) return null;
    const { source, acknowledge, replica, skip = EMPTY_POSITION } = following;
    const account = accountOf(replica);
    return {
      source: this.#environment.indexOf(source.id),
      account,
      acknowledges: acknowledge,
      skip,
    };
  }
}
