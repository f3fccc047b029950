/**
 * Fences the server by SQL for as long as that takes, unless `killReason` requires SIGKILL. Tracks
 * whether clients may be able to commit, on which that decision depends.
 */
import type { Database, Server } from "../../../ports.ts";
import { wait } from "../../../../lib/clock.ts";
import type { FenceResult, UnfinishedFence } from "../../../../mysql/database_types.ts";
import { killReason, type Writable } from "../../../../mysql/server/kill_decision.ts";
import { waitCount } from "../../../../raft/model/quorum.ts";
import type { Reason } from "../../../../raft/model/reason.ts";
import { formatDuration } from "../../../../raft/model/reason_messages.ts";
import { isReadOnly } from "../../../../raft/model/state.ts";
import type { Incarnation } from "../../../../raft/model/types.ts";
import { sameRun } from "../../../../raft/data/uncertain.ts";
import type { Store } from "../../../state/store.ts";
import { incarnationOf } from "../../mysql/watch/view.ts";
import type { Watch } from "../../mysql/watch/watch.ts";
import type { Context } from "../../context.ts";
import type { ServerProcess } from "../../../../mysql/server/server_process.ts";
import { isOrderly } from "../../../../raft/roles/resignation.ts";
import type { ServerView } from "../../../../raft/model/server_view.ts";

export interface FencerOptions extends Pick<Context, "config" | "clock" | "log"> {
  readonly store: { readonly current: Pick<Store["current"], "durable"> };
  readonly database: Pick<Database, "fence">;
  readonly server: Pick<Server, "identify" | "checkProcess" | "kill">;
  readonly watch: Pick<Watch, "identity" | "frozen">;
}

export interface FenceRequest {
  /** Another node leads a later term. */
  readonly superseded?: boolean;
  /** The replicas still acknowledge, so waiting commits get time to complete. */
  readonly orderly?: boolean;
  /** No quorum answers, or a voter has a later term, but the replicas may still acknowledge. */
  readonly isolated?: boolean;
  /** An operator is waiting for the server to stop. */
  readonly stopping?: boolean;
  /** When the service manager shuts the server down in any case. */
  readonly shutdownAt?: number;
}

/** "gone": it is not running. "failed": SQL is unavailable; the caller may retry. */
export type FenceOutcome =
  | { readonly kind: "closed" | "gone" }
  | { readonly kind: "killed"; readonly reason: string }
  | Extract<FenceResult, { kind: "failed" }>;

/** An attempt to fence by SQL, which returns its result, or a delay. */
export type FenceCall = { readonly kind: "fence" | "wait"; readonly ms: number };

/** Replaces fence-timeout if this agent has not promoted the server, so no failover is waiting. */
const unpromotedFenceMs = 5_000;
/** How long commits may wait if replicas may still acknowledge them. */
const commitsMs = 1_000;
const retryMs = 200;
const exitPollMs = 5;

/** The request for a fence that the Raft core has ordered. */
export function fenceRequestOf({ name }: Reason): FenceRequest {
  return {
    superseded: name === "later_term" || name === "later_leader",
    orderly: isOrderly({ name }),
    isolated: name === "quorum_silent" || name === "later_term",
  };
}

export class Fencer {
  /** Whether this agent has begun to promote the server and has not fenced it since. */
  hasLed = false;
  readonly #options: FencerOptions;
  #writable: { readonly process: Incarnation | null; readonly is: Writable } | null = null;
  /** False if the last poll showed that clients commit without enough acknowledgements. */
  #lossless = true;
  /** Kept across failed attempts. */
  #unfinished: { readonly process: string; readonly since: number } | null = null;
  #waitsFor: string | null = null;
  #superseded = false;

  constructor(options: FencerOptions) {
    this.#options = options;
    const { durable } = options.store.current;
    const { resumable, resigned, term, incarnation: process } = durable;
    if (resumable?.term === term && resigned < term && !isReadOnly(durable)) {
      this.#writable = { process, is: "presumed" };
    }
  }

  /** What a running fence is waiting for, and since when. */
  get note(): string | null {
    if (this.#unfinished === null || this.#waitsFor === null) return null;
    const elapsed = formatDuration(this.#options.clock.now() - this.#unfinished.since);
    return `fencing has taken ${elapsed}: ${this.#waitsFor}`;
  }

  /** Call it before the agent makes the server writable, and after it has made it read-only. */
  setWritable(writable: boolean): void {
    const process = incarnationOf(this.#options.watch.identity);
    this.#writable = writable ? { process, is: "yes" } : null;
  }

  /** For a primary that has not been polled. */
  presumeWritable(): void {
    this.#writable = { process: incarnationOf(this.#options.watch.identity), is: "presumed" };
  }

  /** A read-only view proves nothing, because super_read_only reads ON while commits still wait. */
  observe(view: ServerView): void {
    if (!view.superWritable) return;
    this.#writable = { process: view.incarnation, is: "yes" };
    this.#lossless = (view.waitsFor ?? 0) >= Math.max(1, this.#waitCount()) &&
      view.unmanagedAcknowledger !== true;
  }

  /** Delays an error, because the Raft core retries at once and each attempt may start processes. */
  async fence(request: FenceRequest = {}): Promise<FenceOutcome> {
    const { server, watch, database, clock } = this.#options;
    try {
      const steps = this.steps(watch.identity ?? await server.identify(), request);
      let next = steps.next();
      while (!next.done) {
        const { kind, ms } = next.value;
        next = steps.next(await (kind === "fence" ? database.fence(ms) : wait(clock, ms)));
      }
      return next.value;
    } catch (error) {
      await wait(clock, retryMs);
      throw error;
    }
  }

  /** The fence as a generator, so that the simulator can run it in its own time. */
  *steps(
    identity: ServerProcess | null,
    request: FenceRequest,
  ): Generator<FenceCall, FenceOutcome, FenceResult | void> {
    const { server, clock, config, log } = this.#options;
    if (identity === null) return this.#finish({ kind: "gone" });
    const gone = () => server.checkProcess(identity) === "dead";
    if (this.#unfinished?.process !== identity.incarnation) {
      this.#unfinished = { process: identity.incarnation, since: clock.now() };
    }
    const { since } = this.#unfinished;
    this.#superseded ||= request.superseded === true;
    while (!gone()) {
      const result = (yield { kind: "fence", ms: config.raft.fenceMs }) as FenceResult;
      if (result.kind === "closed") return this.#finish(result);
      if (gone()) break;
      this.#waitsFor = result.kind === "pending" ? result.reason : null;
      const reason = this.#killReason(identity, result, { ...request, since });
      if (reason !== null) {
        log.write("warning", `Killing the server: ${reason}`, { pid: identity.pid });
        server.kill(identity);
        while (!gone()) yield { kind: "wait", ms: exitPollMs };
        return this.#finish({ kind: "killed", reason });
      }
      if (result.kind !== "pending") {
        yield { kind: "wait", ms: retryMs };
        if (result.kind === "failed") return result;
      }
    }
    return this.#finish({ kind: "gone" });
  }

  #killReason(
    identity: ServerProcess,
    result: UnfinishedFence,
    request: FenceRequest & { readonly since: number },
  ): string | null {
    const { config, clock, watch } = this.#options;
    const { stopping = false, orderly = false, shutdownAt = Infinity, since } = request;
    const elapsedMs = clock.now() - since;
    const mayComplete = orderly || !this.hasLed || request.isolated && this.#lossless;
    if (result.kind === "unsafe" && mayComplete && elapsedMs < commitsMs) return null;
    const { process = null, is = "no" } = this.#writable ?? {};
    return killReason({
      kind: "fence",
      result,
      writable: process !== null && sameRun(process, incarnationOf(identity)) ? is : "no",
      replaceable: this.#superseded || this.#waitCount() > 0,
      lossless: this.#lossless,
      frozen: watch.frozen,
      stopping,
      shutdownDue: clock.now() >= shutdownAt,
      elapsedMs,
      fenceMs: Math.max(config.raft.fenceMs, this.hasLed ? 0 : unpromotedFenceMs),
      busyMs: config.mysql.busyMs,
    });
  }

  #waitCount(): number {
    return waitCount(this.#options.store.current.durable);
  }

  #finish(outcome: FenceOutcome): FenceOutcome {
    this.hasLed = this.#superseded = false;
    this.#lossless = true;
    this.#writable = this.#unfinished = this.#waitsFor = null;
    return outcome;
  }
}
