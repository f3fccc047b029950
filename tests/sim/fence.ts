/**
 * Runs the agent's real `Fencer`, kill decision and fence plan against a simulated server. Only the loop
 * of mysql/operations/fence.ts, which sends the plan's statements, is modeled.
 */
import {
  Fencer,
  fenceRequestOf,
  type FencerOptions,
} from "../../agent/features/cluster/failover/fencer.ts";
import type { FenceResult } from "../../mysql/database_types.ts";
import { isAlreadyReadOnly } from "../../mysql/operations/demote.ts";
import {
  fence,
  type FenceAction,
  type FenceFacts,
  type FenceSession,
  type FenceStage,
  fenceStart,
  stageOf,
} from "../../mysql/plans/plan_fence.ts";
import { releasesCommits, waitCount } from "../../raft/model/quorum.ts";
import type { Reason } from "../../raft/model/reason.ts";
import type { Durable } from "../../raft/model/types.ts";
import { sameRun } from "../../raft/data/uncertain.ts";
import { busyMs, demandKillNeeded, fenceMs } from "./kills.ts";
import {
  identityOf,
  incarnationOf,
  type Procedure,
  ProcedureFailed,
  type Site,
  statement,
} from "./procedures.ts";

/** The parts of one agent process that its fencer uses. */
export interface Fenced {
  readonly disk: Durable;
  readonly pausedUntil: number;
}

export class SimFencer {
  readonly real: Fencer;
  readonly #agent: Fenced;
  readonly #site: () => Site;
  #since = 0;

  constructor(agent: Fenced, site: () => Site, watch: { readonly frozen: boolean }) {
    this.#site = site;
    this.#agent = agent;
    const { server, clock, flaws } = site();
    // The previous agent process may have made the server read-only without recording that.
    const { resumable, resigned, term, incarnation } = agent.disk;
    const led = resumable?.term === term && resigned < term &&
      sameRun(incarnation, incarnationOf(server));
    if (led && server.alive && server.exposure === "none") server.exposure = "closing";
    const identity = () => server.alive || server.starting ? identityOf(server) : null;
    const config = { raft: { fenceMs }, mysql: { busyMs: flaws.killsAtFenceTimeout ? 0 : busyMs } };
    this.real = new Fencer({
      config: config as FencerOptions["config"],
      clock: { now: () => clock.now } as FencerOptions["clock"],
      log: { write() {} },
      store: {
        get current() {
          return { durable: agent.disk };
        },
      },
      database: { fence: () => Promise.reject(new Error("The simulator drives Fencer.steps")) },
      server: {
        identify: () => Promise.resolve(identity()),
        checkProcess: (one) => one.incarnation === identity()?.incarnation ? "running" : "dead",
        kill: () => this.#kill(),
      },
      watch: {
        get identity() {
          return identity();
        },
        get frozen() {
          return watch.frozen || flaws.overloadIsFrozen === true && server.overloaded;
        },
      },
    });
  }

  *fence(why: Reason): Procedure {
    const site = this.#site();
    const { server, clock, flaws } = site;
    if (flaws.fenceLies) return { kind: "fenced" };
    if (flaws.candidateIsPrimary && this.real.hasLed || flaws.startIsShutdown && server.starting) {
      this.real.setWritable(true);
    }
    if (why.name !== "fence_failed") this.#since = clock.now;
    const rewinds = site.rewinds && (flaws.killsServerAlone || !releasesCommits(this.#agent.disk));
    const request = { ...fenceRequestOf(why), ...flaws.killsLastCommits && { orderly: false } };
    const steps = this.real.steps(identityOf(server), request);
    let run: SqlFence | null = null;
    let next = steps.next();
    while (!next.done) {
      if (next.value.kind === "wait") {
        next = steps.next(yield next.value.ms);
        continue;
      }
      run ??= new SqlFence({ ...site, rewinds });
      const result: FenceResult = yield* run.wait(next.value.ms);
      if (result.kind !== "pending") run = null;
      next = steps.next(result);
    }
    if (next.value.kind === "failed") throw new ProcedureFailed(next.value.reason);
    server.openedFor = null;
    server.exposure = "none";
    return { kind: "fenced" };
  }

  #kill(): void {
    const site = this.#site();
    // An agent that was suspended acts on what it saw before.
    if (this.#agent.pausedUntil < site.clock.now - fenceMs) {
      const k = waitCount(this.#agent.disk);
      const rewinds = site.rewinds && !releasesCommits(this.#agent.disk);
      demandKillNeeded({ ...site, rewinds }, { k, fencingMs: site.clock.now - this.#since });
    }
    site.stopServer(site.flaws.fenceStopsCleanly ? "stopped" : "killed");
  }
}

const pollMs = 3;
const pollMsMax = 250;
/** Session numbers that no client has. */
const rollbackId = -1;
const openingId = -2;
const requestId = -3;

/** One attempt to fence by SQL. */
export class SqlFence {
  readonly #site: Site;
  readonly #rounds: Generator<number, FenceResult, void>;
  readonly #killed = new Set<number>();
  readonly #since: number;
  #dueAt: number;
  #answeredAt = -Infinity;
  #stage: FenceStage = "started";
  #requested = false;

  constructor(site: Site) {
    this.#site = { ...site, process: site.server.process };
    this.#since = this.#dueAt = site.clock.now;
    this.#rounds = this.#run();
  }

  /** The result, or the progress after `ms`. */
  *wait(ms: number): Generator<number, FenceResult, void> {
    const { clock, server, flaws } = this.#site;
    const endsAt = clock.now + ms;
    try {
      while (this.#dueAt <= endsAt) {
        if (this.#dueAt > clock.now) yield this.#dueAt - clock.now;
        if (server.hung && server.shuttingDown) throw new ProcedureFailed("it is shutting down");
        const { done, value } = this.#rounds.next();
        if (done) return value;
        this.#dueAt = clock.now + value;
      }
    } catch (error) {
      if (!(error instanceof ProcedureFailed)) throw error;
      return { kind: "failed", stage: this.#stage, error: "refused", reason: error.message };
    }
    yield Math.max(0, endsAt - clock.now);
    const unresponsiveMs = flaws.killsInRollback ? Infinity : clock.now - this.#answeredAt;
    const stage = flaws.killsInRollback ? "started" : this.#stage;
    return { kind: "pending", stage, reason: "it is slow", unresponsiveMs };
  }

  *#run(): Generator<number, FenceResult, void> {
    const { server, flaws, rewinds, at } = this.#site;
    for (let memory = fenceStart;;) {
      at("fenceStep");
      const { seen, quiet } = yield* this.#send(() => ({
        seen: this.#facts(),
        quiet: server.inFlight === 0 || flaws.fenceForgetsLate,
      }));
      if (memory === fenceStart && isAlreadyReadOnly(seen)) {
        if (quiet) return { kind: "closed" };
        this.#stage = "sessionsClosed";
        yield this.#pauseMs();
        continue;
      }
      const step = fence(memory, seen, rewinds ? "killed" : "released");
      memory = step.memory;
      this.#stage = stageOf(memory, seen);
      if (server.exposure === "open" && this.#stage !== "started") {
        server.exposure = "closing";
      }
      for (const action of step.actions) {
        if (action.kind === "unsafe") return action;
        if (action.kind === "done" && quiet) {
          // A request that is left waiting counts as completed.
          if (seen.request === "pending") server.superReadOnly = true;
          return { kind: "closed" };
        }
        yield* this.#do(action);
      }
    }
  }

  *#do(action: FenceAction): Generator<number, void, void> {
    const { server, flaws } = this.#site;
    const release = () => this.#send(() => server.setSemiSync(false, 0));
    switch (action.kind) {
      case "requestSuperReadOnly":
        yield* this.#send(() => server.requestSuperReadOnly());
        this.#requested = true;
        if (flaws.fenceReleasesFirst) yield* release();
        return;
      case "kill":
        yield* this.#send(() => server.killSessions(action.ids));
        return action.ids.forEach((id) => this.#killed.add(id));
      case "semiSyncOff":
        return yield* release();
      default:
        yield this.#pauseMs();
    }
  }

  *#send<T>(run: () => T): Generator<number, T, void> {
    const result = yield* statement(this.#site, run, Infinity);
    this.#answeredAt = this.#site.clock.now;
    return result;
  }

  #pauseMs(): number {
    return Math.min(pollMsMax, Math.max(pollMs, (this.#site.clock.now - this.#since) / 20));
  }

  #facts(): FenceFacts {
    const { server, flaws, clock } = this.#site;
    if (server.clientsWait) server.reportedWaitingAt = clock.now;
    const opens = server.opening > 0 && !flaws.fenceForgetsLate;
    const waitsForApplier = server.applierLocks && server.superPending;
    const request = { ...session(requestId), state: "Waiting for global read lock" };
    const progress = server.superPending ? "pending" : "completed";
    return {
      requestId,
      applierBusy: waitsForApplier && !flaws.fenceAwaitsApplier,
      superReadOnly: server.superReadOnly || server.superPending,
      readOnly: server.readOnly,
      request: this.#requested ? progress : "none",
      sessions: [
        ...[...server.sessions].map(({ born }) => session(born)),
        ...server.rollsBack && !server.readOnly ? [session(rollbackId)] : [],
        ...opens ? [session(openingId, "SET GLOBAL read_only = OFF")] : [],
        ...waitsForApplier ? [request] : [],
      ],
      killedIds: this.#killed,
      agentConnectionIds: new Set([requestId]),
      semiSyncSourceEnabled: server.semiSync.on,
      owned: server.commitsWait ? "waiting" : "",
      hasLocalCommit: server.clientsWait,
      xaPending: 0,
    };
  }
}

function session(id: number, info = ""): FenceSession {
  return { id, user: "client", host: "host", command: "Query", state: "", info };
}
