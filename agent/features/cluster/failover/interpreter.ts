/**
 * Executes the effects of the Raft core. State writes are awaited before the next effect. Server
 * operations are only started, and report their result as an event.
 */
import type { Effect, Following, Promotion } from "../../../../raft/model/effect.ts";
import type { OperationDone } from "../../../../raft/model/event.ts";
import type { Message } from "../../../../raft/model/message.ts";
import { ackers, replicaOf, replicas, waitCount } from "../../../../raft/model/quorum.ts";
import type { Reason } from "../../../../raft/model/reason.ts";
import { formatDuration, reasonMessage } from "../../../../raft/model/reason_messages.ts";
import { successionMs } from "../../../../raft/model/timing.ts";
import { sameRun } from "../../../../raft/data/uncertain.ts";
import type { Position, Replica } from "../../../../raft/model/types.ts";
import { drainAndDemote } from "../../routing/clients/drain.ts";
import type { Traffic } from "../../routing/clients/traffic.ts";
import { hookEnvironment, LeaderHooks } from "./leader_hooks.ts";
import { type LeaderChecks, Vetoed } from "./check_commands.ts";
import type { HistoryRecorder } from "../../../ports.ts";
import type { LeaderScope, Patience } from "../../../../mysql/database_types.ts";
import { position } from "../../../schemas/positions.ts";
import type { OperatorAnswer, Requests } from "../../../transport/rpc/requests.ts";
import { RaftSender, type RaftSenderOptions } from "./raft_sender.ts";
import { hasWorked } from "../../../../mysql/server/process_use.ts";
import { Fencer, fenceRequestOf } from "./fencer.ts";
import {
  kernelLateMsMax,
  untilFree,
  type VipRelease,
  type VirtualIp,
} from "../../routing/vip/vip.ts";
import { incarnationOf } from "../../mysql/watch/view.ts";
import type { Watch } from "../../mysql/watch/watch.ts";
import { messageOf } from "../../../../lib/text.ts";
import { atMost, wait } from "../../../../lib/clock.ts";
import type { ErrantTracker } from "../../data/errant/tracker.ts";
import type { Context } from "../../context.ts";
import { isReadOnly } from "../../../../raft/model/state.ts";
import type { ServerProcess } from "../../../../mysql/server/server_process.ts";

export interface InterpreterOptions extends
  Pick<
    Context,
    | "config"
    | "jobs"
    | "protocol"
    | "clock"
    | "log"
    | "store"
    | "peers"
    | "hooks"
    | "database"
    | "server"
    | "post"
    | "recordEvent"
  > {
  readonly watch: Watch;
  readonly errants: Pick<ErrantTracker, "demandSeen" | "promoting" | "promoted">;
  readonly checks: Pick<LeaderChecks, "beforePromotion">;
  readonly vip: VirtualIp;
  readonly traffic: Traffic;
  readonly reads: RaftSenderOptions["reads"];
  readonly replies: Requests<Message>;
  readonly answers: Requests<OperatorAnswer>;
  readonly historyRecorder?: Pick<HistoryRecorder, "draining" | "promotionStep" | "announced">;
}

/** After a failed promotion, the node is ineligible for this many election timeouts. */
const ineligibleElections = 5;
/** How long a killed server gets to exit before the virtual IP is removed. */
const killedMs = 100;
const addressRetryMs = 1_000;
/** More of a core than a server needs to answer the agent's polls. */
const workingCpuShare = 0.2;

export class Interpreter {
  readonly fencer: Fencer;
  readonly #options: InterpreterOptions;
  readonly #hooks: LeaderHooks;
  readonly #sender: RaftSender;
  #leadership = new AbortController();
  /** The mysqld process that was elected. */
  #elected: ServerProcess | null = null;
  /** The requested replication source; undefined until the Raft core has chosen one. */
  #following: Following | null | undefined = undefined;
  #operations = 0;
  #promotion: { readonly since: number; step: string; k: number } | null = null;
  /** Pending while a healthy primary that is being fenced completes its commits. */
  #lastCommits: Promise<unknown> | null = null;
  /** The term of the last promotion. */
  #term = 0;
  /** A failed background write. The next effect throws it, which suspends the loop. */
  #writeError: Error | null = null;

  constructor(options: InterpreterOptions) {
    this.#options = options;
    this.#sender = new RaftSender(options);
    this.fencer = new Fencer(options);
    this.#hooks = new LeaderHooks({
      ...options,
      environment: (role) => hookEnvironment(options, { role, term: this.#term }),
    });
  }

  get following(): Following | null | undefined {
    return this.#following;
  }

  /** Whether an operation is running. The reconciler waits meanwhile. */
  get busy(): boolean {
    return this.#operations > 0;
  }

  /** What a slow fence or promotion is doing, and for how long. */
  get note(): string | null {
    if (this.#promotion === null) return this.fencer.note;
    const { since, step } = this.#promotion;
    return `the promotion has taken ${formatDuration(this.#options.clock.now() - since)}: ${step}`;
  }

  interpret(effect: Effect): Promise<void> | void {
    const writeError = this.#writeError;
    this.#writeError = null;
    if (writeError !== null) throw writeError;
    switch (effect.kind) {
      case "persist":
        return this.#persist(effect);
      case "send":
        return void this.#send(effect);
      case "reply":
        return this.#options.replies.answer(effect.request, effect.message);
      case "answer":
        return this.#options.answers.answer(effect.request, {
          ...(effect.refused === null
            ? { refused: null }
            : { refused: reasonMessage(effect.refused), name: effect.refused.name }),
          temporary: effect.temporary ?? false,
        });
      case "follow":
        this.#following = effect.following;
        return this.#options.watch.pollNow();
      case "log":
        return this.#options.log.write("info", effect.message, {});
      case "stopReceiver":
        this.#following = undefined;
        return this.#operate(effect.op, () => this.#stopReceiver(effect.op, effect.until));
      case "promote":
        return this.#operate(effect.op, () => this.#promote(effect.op, effect.promotion));
      case "resumeLeading":
        return void this.#resumeLeading(effect.term);
      case "fence":
        this.#following = undefined;
        return this.#operate(effect.op, () => this.#fence(effect.op, effect.reason));
      case "demote":
        return this.#operate(effect.op, () => this.#demote(effect.op));
      case "setReadOnly":
        return this.#operate(effect.op, () => this.#setReadOnly(effect.op, effect.readOnly));
      case "setWaitCount":
        return this.#operate(effect.op, () => this.#setWaitCount(effect));
      case "lowerWaitCount":
        return this.#operate(effect.op, () => this.#lowerWaitCount(effect.op, effect.k));
    }
  }

  /** The cluster was released: nothing is fenced or followed, and no leader-stop-command runs. */
  detach(): void {
    this.#leadership.abort(new Error("the cluster was released"));
    this.fencer.hasLed = false;
    this.#following = undefined;
  }

  #persist({ durable, background }: Effect & { kind: "persist" }): Promise<void> | void {
    const saved = this.#options.store.saveDurable(durable);
    if (!background) return saved;
    saved.catch((error: Error) => this.#writeError = error);
  }

  async #send({ to, message }: Effect & { kind: "send" }): Promise<void> {
    // A resignation stops the receivers, and the commits that still wait would require a kill.
    if (message.kind === "resign" && this.#lastCommits !== null) await this.#lastCommits;
    await this.#sender.send(to, message);
  }

  /** Starts an operation and posts its result or failure as an event. */
  #operate(op: number, work: () => Promise<OperationDone>): void {
    const { watch, post, clock } = this.#options;
    this.#operations++;
    watch.changed();
    work().catch((error): OperationDone => {
      return { kind: "opFailed", at: clock.now(), op, error: messageOf(error) };
    }).then((event) => {
      this.#operations--;
      // Discard polls that began before the operation ended.
      watch.changed();
      post(event);
      // Otherwise the status would show a writable primary as read-only.
      if (event.kind === "promoted" || event.kind === "readOnlySet") watch.pollNow();
    });
  }

  async #stopReceiver(op: number, until: Position): Promise<OperationDone> {
    const { database, clock, protocol, watch, store } = this.#options;
    const controlReason = this.#options.jobs().controlReason;
    if (controlReason !== null) throw new Error(`Cannot stop the receiver: ${controlReason}`);
    const incarnation = incarnationOf(watch.identity);
    const all = await database.stopReceiver({ until, untilMs: protocol.electionMs });
    this.#options.errants.demandSeen(all);
    const { errant } = store.current.memory;
    const gtids = protocol.positions.subtract(position(all), position(errant));
    return { kind: "receiverStopped", at: clock.now(), op, position: gtids, incarnation };
  }

  async #promote(op: number, promotion: Promotion): Promise<OperationDone> {
    const { database, clock, log, watch, protocol, vip, errants, historyRecorder } = this.#options;
    const staysReadOnly = promotion.staysReadOnly === true;
    this.#beginLeadership(promotion.term, staysReadOnly);
    const scope = this.#scope();
    if (!sameRun(promotion.incarnation, incarnationOf(this.#elected))) {
      throw new Error("Cannot promote: the server was restarted after the vote");
    }
    const running = this.#promotion = {
      since: clock.now(),
      step: "read the server status",
      k: promotion.k,
    };
    const progress = (message: string) => {
      running.step = message;
      log.write("info", message, { term: promotion.term });
      historyRecorder?.promotionStep(message, clock.now());
    };
    const checked = staysReadOnly
      ? Promise.resolve()
      : this.#options.checks.beforePromotion(promotion.term, scope.signal);
    const allowed = Promise.all([checked, errants.promoting()]).then(() => {});
    // The promotion awaits this later, unless it fails first.
    allowed.catch(() => {});
    const admitted = Promise.withResolvers<void>();
    let executed = "";
    const request = {
      allowed,
      beforeMarker: (set: string) => void (executed = set),
      patience: this.#patience(),
      beforeWrites: () => this.fencer.setWritable(promotion.readOnly !== true),
      onWritable: admitted.resolve,
      clusterUuid: promotion.cluster,
      term: promotion.term,
      k: promotion.k,
      currentCount: () => running.k,
      promised: promotion.position,
      replicas: this.#replicas(),
      staysReadOnly,
      readOnly: promotion.readOnly === true,
      progress,
    };
    const claim = { ...promotion, signal: scope.signal };
    try {
      const opened = database.promote(request, scope);
      // The wait for the old virtual IP lease and the conflict probe run in parallel with the SQL.
      if (staysReadOnly) await Promise.all([opened, untilFree(vip, claim, clock)]);
      else {
        const admission = { admitted: admitted.promise, opened: Promise.all([opened, allowed]) };
        await vip.take({ ...claim, ...admission });
        void vip.announced().then((at) => historyRecorder?.announced(promotion.term, at));
        await this.#hooks.start(scope.signal);
      }
    } catch (error) {
      // An interrupted promotion does not make the server ineligible.
      if (!scope.signal.aborted) {
        const failed = { name: "last_promotion_failed", cause: messageOf(error) } as const;
        const ineligible = error instanceof Vetoed ? error.reason : failed;
        watch.ineligibleFor(ineligibleElections * protocol.electionMs, ineligible);
      }
      throw error;
    } finally {
      if (this.#promotion === running) this.#promotion = null;
    }
    await errants.promoted(staysReadOnly);
    return { kind: "promoted", at: clock.now(), op, unmarked: position(executed) };
  }

  #patience(): Patience {
    const { server, config: { mysql: { busyMs: ms } } } = this.#options;
    const identity = this.#elected;
    if (identity === null) return { ms, hasWorked: () => false };
    let use = server.readUse(identity);
    return {
      ms,
      hasWorked: () => {
        const before = use;
        use = server.readUse(identity);
        return hasWorked(before, use, workingCpuShare * ms);
      },
    };
  }

  #beginLeadership(term: number, staysReadOnly = false): void {
    this.#leadership = new AbortController();
    this.#options.traffic.enter("serving");
    if (!staysReadOnly) this.#hooks.begin();
    this.#elected = this.#options.watch.identity;
    this.fencer.hasLed = true;
    this.#term = term;
  }

  /**
   * The previous agent process left the virtual IP in place, and leader-start-command has already
   * run, unless this is an adoption. A failure is retried, because another primary would probably
   * meet the same conflict.
   */
  async #resumeLeading(term: number): Promise<void> {
    const { vip, log, clock, store } = this.#options;
    this.#beginLeadership(term);
    this.fencer.setWritable(!isReadOnly(store.current.durable));
    const { signal } = this.#leadership;
    this.#hooks.addMissingAddress(signal);
    for (let attempt = 1; !signal.aborted; attempt++) {
      try {
        return await vip.resumeLeading(signal);
      } catch (error) {
        if (attempt === 1 && !signal.aborted) {
          log.write("error", `${messageOf(error)}; retrying`, {});
        }
        await wait(clock, addressRetryMs);
      }
    }
  }

  /**
   * Resolves when no commit is possible. The virtual IP is removed after the sessions are closed;
   * otherwise clients would never receive the disconnect. That wait is bounded, because the server
   * may hang, and the lease is no longer renewed in any case. A dead server is not waited for: its
   * sockets stay open until the kernel has freed its memory, which can take seconds.
   */
  async #fence(op: number, why: Reason): Promise<OperationDone> {
    const { clock, config, server, vip, watch, protocol } = this.#options;
    this.#leadership.abort(new Error(reasonMessage(why)));
    // Its unacknowledged transactions make it look like the best candidate, but it would block
    // again.
    if (why.name === "replicas_unconnected") {
      watch.ineligibleFor(ineligibleElections * protocol.electionMs, why);
    }
    this.#hooks.stop();
    vip.rejectClients();
    const request = fenceRequestOf(why);
    const fence = this.fencer.fence(request);
    if (request.orderly) {
      this.#lastCommits = atMost(successionMs(protocol) / 2, clock, fence).then(() =>
        this.#lastCommits = null
      );
    }
    const serverDied = this.#elected !== null && server.checkProcess(this.#elected) === "dead";
    if (vip.holds() && !serverDied) await atMost(config.raft.fenceMs + killedMs, clock, fence);
    const [outcome] = await Promise.all([fence, this.#dropAddress(op, { serverDied })]);
    if (outcome.kind === "failed") throw new Error(outcome.reason);
    if (why.name === "server_open") {
      this.#options.recordEvent(
        "change_reverted",
        "Set super_read_only on a server that was writable but is not the primary; " +
          'to write there, use "xenon cluster switchover"',
      );
    }
    return { kind: "fenced", at: clock.now(), op };
  }

  /**
   * The Raft core has violated an invariant, and cannot resign.
   * Fences the server and removes the virtual IP at once. The others elect a leader when
   * heartbeats stop.
   */
  async abandon(why: string): Promise<void> {
    if (!this.fencer.hasLed) return;
    const { vip, log, config, clock } = this.#options;
    log.write("error", `Fencing MySQL because the agent cannot continue: ${why}`, {});
    this.#leadership.abort(new Error(why));
    this.#hooks.stop();
    const closed = Promise.allSettled([vip.drop(), this.fencer.fence()]);
    await atMost(2 * config.raft.fenceMs + killedMs, clock, closed);
  }

  /** Reports the release immediately, so that a successor need not wait for the lease to expire. */
  async #dropAddress(op: number, release: VipRelease): Promise<void> {
    const { vip, post, clock } = this.#options;
    // The kernel removes the address when its lease expires; it is not free before then.
    if (!await this.#removeAddress(release)) await wait(clock, vip.leaseMs + kernelLateMsMax);
    post({ kind: "vipReleased", at: clock.now(), op });
  }

  /** False if the address may remain until its lease expires. */
  async #removeAddress(release: VipRelease): Promise<boolean> {
    const { vip, log } = this.#options;
    try {
      await vip.drop(release);
      return true;
    } catch (error) {
      log.write("error", `Cannot remove the virtual IP: ${messageOf(error)}`, {});
      return false;
    }
  }

  async #demote(op: number): Promise<OperationDone> {
    const { database, clock, protocol, watch, store } = this.#options;
    const removeAddress = async () => {
      this.fencer.setWritable(false);
      // Not earlier: leader-stop-command may remove an address that the last replies still need.
      this.#hooks.stop();
      // Remove the virtual IP last, so that clients receive the disconnect.
      const removed = this.#removeAddress({ serverDied: false, drained: true });
      const { sent, done } = database.disableSemiSync();
      // Replication cannot be set up until this is done, so poll as soon as it is.
      void done.then(() => watch.pollNow());
      await sent;
      return await removed;
    };
    const { executed, vipReleased } = await drainAndDemote(
      this.#options,
      protocol.electionMs,
      this.#scope(),
      removeAddress,
    );
    const { errant } = store.current.memory;
    const gtids = protocol.positions.subtract(position(executed), position(errant));
    const incarnation = incarnationOf(watch.identity);
    // Abort the remaining operations of this leadership. The server stays read-only.
    this.#leadership.abort(new Error("leadership was transferred"));
    this.fencer.hasLed = false;
    return { kind: "demoted", at: clock.now(), op, position: gtids, incarnation, vipReleased };
  }

  async #setReadOnly(op: number, readOnly: boolean): Promise<OperationDone> {
    const { database, clock, config, protocol, store, watch } = this.#options;
    const { durable, memory } = store.current;
    if (!readOnly) {
      const k = memory.semiSyncCheck ? waitCount(durable) : null;
      this.fencer.setWritable(true);
      await database.startWrites(k, this.#scope());
    } else if (!isReadOnly(durable) || watch.facts?.superReadOnly !== true) {
      await database.stopWrites(protocol.electionMs, this.#scope(), config.clients.drainMs);
      this.fencer.setWritable(false);
    }
    return { kind: "readOnlySet", at: clock.now(), op };
  }

  async #setWaitCount(effect: Effect & { readonly kind: "setWaitCount" }): Promise<OperationDone> {
    const { database, clock } = this.#options;
    const scope = this.#scope();
    const revoked = effect.revoke === null
      ? null
      : { replica: effect.revoke, staying: this.#staying() };
    await database.setWaitCount({ k: effect.k, revoked }, scope);
    return { kind: "waitCountSet", at: clock.now(), op: effect.op };
  }

  async #lowerWaitCount(op: number, k: number): Promise<OperationDone> {
    const { database, clock } = this.#options;
    if (this.#promotion !== null) this.#promotion.k = k;
    await database.lowerWaitCount(k, this.#scope());
    return { kind: "waitCountSet", at: clock.now(), op };
  }

  /** The other voters that acknowledge. */
  #staying(): readonly Replica[] {
    const { protocol, store } = this.#options;
    const { membership } = store.current.durable;
    if (membership === null) return [];
    return ackers(membership).filter(({ id }) => id !== protocol.id).map(replicaOf);
  }

  #replicas(): readonly Replica[] {
    const { membership } = this.#options.store.current.durable;
    return membership === null ? [] : replicas(membership);
  }

  /** The scope of this leadership, which also ends when the elected mysqld process exits. */
  #scope(): LeaderScope {
    const { server } = this.#options;
    const identity = this.#elected;
    const isElectedProcess = () => identity !== null && server.checkProcess(identity) !== "dead";
    return { signal: this.#leadership.signal, isElectedProcess };
  }
}
