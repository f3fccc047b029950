/**
 * One effect, one call to the outside world, at most one event back. Effects that must be done before
 * the next begins (records) are awaited; operations are only started and end as events.
 */
import type { Effect, Following, Promotion } from "../../raft/effect.ts";
import type { Event, OperationDone } from "../../raft/event.ts";
import type { Message } from "../../raft/message.ts";
import { ackers, replicaOf, replicas } from "../../raft/quorum.ts";
import type { Reason } from "../../raft/reason.ts";
import { reasonMessage } from "../../raft/reason_messages.ts";
import { sameRun } from "../../raft/restart.ts";
import { type Config, type Millis, type Position, type Replica } from "../../raft/types.ts";
import { type LeaderChecks, Vetoed } from "./leader_checks.ts";
import { hookFacts, LeaderHooks } from "./leader_hooks.ts";
import type {
  Clock,
  Database,
  HistoryRecorder,
  Hooks,
  Log,
  Peers,
  Scope,
  Server,
  ServerIdentity,
} from "../ports.ts";
import { position } from "../positions.ts";
import type { OperatorAnswer, Requests } from "../rpc/requests.ts";
import { RaftSender } from "../rpc/raft_sender.ts";
import { Fencer } from "./fencer.ts";
import type { Store } from "../state/store.ts";
import { kernelLateMs, untilFree, type VipRelease, type VirtualIp } from "../vip/vip.ts";
import { acceptsWrites, incarnationOf } from "../watch/view.ts";
import type { Watch } from "../watch/watch.ts";
import { messageOf } from "../../lib/message_of.ts";
import { atMost, wait } from "../../lib/clock.ts";
import type { ErrantTracker } from "../errant/tracker.ts";

export interface InterpreterOptions {
  readonly config: Config;
  readonly clock: Clock;
  readonly store: Store;
  readonly peers: Peers;
  readonly database: Database;
  readonly server: Server;
  readonly watch: Watch;
  readonly errants: Pick<ErrantTracker, "demandSeen" | "promoting" | "promoted">;
  readonly hooks: Hooks;
  readonly checks: Pick<LeaderChecks, "beforeOpening">;
  readonly vip: VirtualIp;
  readonly log: Log;
  readonly replies: Requests<Message>;
  readonly answers: Requests<OperatorAnswer>;
  readonly fenceMs: Millis;
  /** Longest wait for one answer of a peer to a heartbeat. */
  readonly requestMs: () => Millis;
  /** Why the server is left to a job; null while it is not. */
  readonly apart: () => string | null;
  readonly chronicle?: Pick<HistoryRecorder, "promotes">;
  readonly post: (event: Event) => void;
}

/** A node whose promotion failed leaves so many election timeouts to the others. */
const unfitElections = 5;
/** A server that is killed gets this long to end before its address is removed. */
const killedMs = 100;

/** Carries out effects. One for each node. */
export class Interpreter {
  readonly #options: InterpreterOptions;
  readonly #hooks: LeaderHooks;
  readonly #speaker: RaftSender;
  readonly #shutter: Fencer;
  #leadership = new AbortController();
  /** The run of the server that was elected. */
  #elected: ServerIdentity | null = null;
  /** What to replicate from; undefined until the protocol has said something about it. */
  #following: Following | null | undefined = undefined;
  #operations = 0;
  /** It was elected to hand over only: no command of the operator started anything. */
  #staysClosed = false;
  /** Of the last promotion here. */
  #term = 0;

  constructor(options: InterpreterOptions) {
    this.#options = options;
    this.#speaker = new RaftSender(options);
    this.#shutter = new Fencer(options);
    this.#hooks = new LeaderHooks({
      ...options,
      environment: (role) => hookFacts(options, { role, term: this.#term }),
      isOpen: () => this.#isOpen(),
    });
  }

  get following(): Following | null | undefined {
    return this.#following;
  }

  /** An operation runs on the server: upkeep stays away meanwhile. */
  get busy(): boolean {
    return this.#operations > 0;
  }

  interpret(effect: Effect): Promise<void> | void {
    switch (effect.kind) {
      case "persist":
        return this.#options.store.saveDurable(effect.durable);
      case "send":
        return void this.#speaker.send(effect.to, effect.message);
      case "reply":
        return this.#options.replies.answer(effect.request, effect.message);
      case "answer":
        return this.#options.answers.answer(effect.request, {
          ...(effect.refused === null
            ? { refused: null }
            : { refused: reasonMessage(effect.refused), name: effect.refused.name }),
          passing: effect.passing ?? false,
        });
      case "follow":
        this.#following = effect.following;
        return this.#options.watch.hurry();
      case "log":
        return this.#options.log.write("info", effect.sentence, {});
      case "freeze":
        this.#following = undefined;
        return this.#operate(effect.op, () => this.#freeze(effect.op, effect.until));
      case "promote":
        return this.#operate(effect.op, () => this.#promote(effect.op, effect.promotion));
      case "leadOn":
        return this.#leadOn(effect.term);
      case "fence":
        this.#following = undefined;
        return this.#operate(effect.op, () => this.#fence(effect.op, effect.why));
      case "close":
        return this.#operate(effect.op, () => this.#close(effect.op));
      case "arrange":
        return this.#operate(effect.op, () => this.#arrange(effect));
    }
  }

  /** The cluster was released: nothing is fenced or followed, and no leader-stop-command runs. */
  detach(): void {
    this.#leadership.abort(new Error("the cluster was released"));
    this.#shutter.hasLed = false;
    this.#following = undefined;
  }

  /** Starts an operation; its failure is an event too. */
  #operate(op: number, work: () => Promise<OperationDone>): void {
    const { watch, post, clock } = this.#options;
    this.#operations++;
    watch.changed();
    work().catch((error): OperationDone => {
      return { kind: "opFailed", at: clock.now(), op, because: messageOf(error) };
    }).then((event) => {
      this.#operations--;
      // Looks that began before the end of the operation are not believed.
      watch.changed();
      post(event);
      // Or the status would call a leader closed that takes writes.
      if (event.kind === "promoted") watch.hurry();
    });
  }

  async #freeze(op: number, until: Position): Promise<OperationDone> {
    const { database, clock, config, watch, store } = this.#options;
    const apart = this.#options.apart();
    if (apart !== null) throw new Error(`Cannot freeze: ${apart}`);
    const incarnation = incarnationOf(watch.identity);
    const all = await database.freeze({ until, untilMs: config.electionMs });
    this.#options.errants.demandSeen(all);
    const { errant } = store.current.memory;
    const held = config.positions.subtract(position(all), position(errant));
    return { kind: "frozen", at: clock.now(), op, held, incarnation };
  }

  async #promote(op: number, promotion: Promotion): Promise<OperationDone> {
    const { database, clock, log, watch, config, vip, errants } = this.#options;
    const staysClosed = promotion.staysClosed === true;
    this.#leads(promotion.term, staysClosed);
    const scope = this.#scope();
    if (!sameRun(promotion.incarnation, incarnationOf(this.#elected))) {
      throw new Error("Cannot promote as the server was restarted after the vote");
    }
    const progress = (sentence: string) => {
      log.write("info", sentence, { term: promotion.term });
      this.#options.chronicle?.promotes(sentence, clock.now());
    };
    const checked = staysClosed
      ? Promise.resolve()
      : this.#options.checks.beforeOpening(promotion.term, scope.signal);
    const allowed = Promise.all([checked, errants.promoting()]).then(() => {});
    // The promotion awaits it later, unless that fails first.
    allowed.catch(() => {});
    const admitted = Promise.withResolvers<void>();
    const wish = {
      allowed,
      admitted: admitted.resolve,
      clusterUuid: promotion.cluster,
      term: promotion.term,
      k: promotion.k,
      held: promotion.held,
      replicas: this.#replicas(),
      staysClosed,
      progress,
    };
    const claim = { ...promotion, signal: scope.signal };
    try {
      const opened = database.promote(wish, scope);
      // The waiting for the old leader's address and the probe run beside the SQL.
      if (staysClosed) await Promise.all([opened, untilFree(vip, claim, clock)]);
      else {
        const admission = { admitted: admitted.promise, opened: Promise.all([opened, allowed]) };
        await vip.take({ ...claim, ...admission });
        await this.#hooks.start(scope.signal);
      }
    } catch (error) {
      // A promotion that was interrupted says nothing about the server.
      if (!scope.signal.aborted) {
        const failed = { name: "last_promotion_failed", because: messageOf(error) } as const;
        const unfit = error instanceof Vetoed ? error.reason : failed;
        watch.unfitFor(unfitElections * config.electionMs, unfit);
      }
      throw error;
    }
    await errants.promoted(staysClosed);
    return { kind: "promoted", at: clock.now(), op };
  }

  #leads(term: number, staysClosed = false): void {
    this.#leadership = new AbortController();
    this.#staysClosed = staysClosed;
    if (!staysClosed) this.#hooks.begin();
    this.#elected = this.#options.watch.identity;
    this.#shutter.hasLed = true;
    this.#term = term;
  }

  /** The former agent left the address for this one, and its leader-start-command has run. */
  #leadOn(term: number): void {
    const { vip, log } = this.#options;
    this.#leads(term);
    vip.leadOn(this.#leadership.signal).catch((error) => log.write("error", messageOf(error), {}));
  }

  /**
   * Ends when nobody can commit. The address goes after the sessions: without it their ends would not
   * reach the clients, which would wait for answers for ever. The time for that is limited, as a
   * server may hang; the lease ends meanwhile all the same, as nobody renews it any more. A dead one
   * is not waited for: its sockets stay until the kernel has its memory back, which may take seconds.
   */
  async #fence(op: number, why: Reason): Promise<OperationDone> {
    const { clock, fenceMs, server, vip, watch, config } = this.#options;
    this.#leadership.abort(new Error(reasonMessage(why)));
    // Its unacknowledged rest makes it look like the best candidate, and it would only wait again.
    if (why.name === "replicas_unconnected") {
      watch.unfitFor(unfitElections * config.electionMs, why);
    }
    this.#hooks.stop();
    vip.part();
    const shut = this.#shutter.shut();
    const serverDied = this.#elected !== null && server.glance(this.#elected) === "dead";
    if (vip.holds() && !serverDied) await atMost(fenceMs + killedMs, clock, shut);
    await Promise.all([this.#dropAddress(op, { serverDied }), shut]);
    return { kind: "fenced", at: clock.now(), op };
  }

  /**
   * The protocol cannot go on, for instance as its record cannot be written. Then nobody steps down by
   * the rules, so what can serve clients here is closed at once; the silence lets others elect.
   */
  async abandon(why: string): Promise<void> {
    if (!this.#shutter.hasLed) return;
    const { vip, log, fenceMs, clock } = this.#options;
    log.write("error", `Closing my server, as this agent cannot go on: ${why}`, {});
    this.#leadership.abort(new Error(why));
    this.#hooks.stop();
    const closed = Promise.allSettled([vip.drop(), this.#shutter.shut()]);
    await atMost(2 * fenceMs + killedMs, clock, closed);
  }

  /** Told as soon as it is so: a successor need not wait for the lease of the address then. */
  async #dropAddress(op: number, parting: VipRelease): Promise<void> {
    const { vip, post, clock, log } = this.#options;
    try {
      await vip.drop(parting);
    } catch (error) {
      log.write("error", `Cannot remove the virtual address: ${messageOf(error)}`, {});
      // The kernel does, when the lease ends that nobody renews any more; it is not free before that.
      await wait(clock, vip.leaseMs + kernelLateMs);
    }
    post({ kind: "released", at: clock.now(), op });
  }

  async #close(op: number): Promise<OperationDone> {
    const { database, clock, config, watch, store, vip } = this.#options;
    const scope = this.#scope();
    this.#hooks.stop();
    vip.part();
    const closed = await database.close(config.electionMs, scope).catch((error) => {
      vip.stay();
      if (!scope.signal.aborted && !this.#staysClosed) this.#hooks.resume(scope.signal);
      throw error;
    });
    // Last, so that clients hear how their sessions ended. "Closed" says that the address is free:
    // without that only a fence will do.
    await vip.drop();
    const { errant } = store.current.memory;
    const held = config.positions.subtract(position(closed), position(errant));
    const incarnation = incarnationOf(watch.identity);
    // Whatever still runs in this leadership ends here; the server itself stays closed.
    this.#leadership.abort(new Error("handed over"));
    this.#shutter.hasLed = false;
    // Following cannot begin beside it, and should not wait for the next look.
    void database.release().then(() => watch.hurry());
    return { kind: "closed", at: clock.now(), op, held, incarnation };
  }

  async #arrange(effect: Effect & { readonly kind: "arrange" }): Promise<OperationDone> {
    const { database, clock } = this.#options;
    const scope = this.#scope();
    const cutOff = effect.cutOff === null
      ? null
      : { replica: effect.cutOff, staying: this.#staying() };
    await database.arrange({ k: effect.k, cutOff }, scope);
    return { kind: "arranged", at: clock.now(), op: effect.op };
  }

  /** The other voters that acknowledge. */
  #staying(): readonly Replica[] {
    const { config, store } = this.#options;
    const { membership } = store.current.durable;
    if (membership === null) return [];
    return ackers(membership).filter(({ id }) => id !== config.id).map(replicaOf);
  }

  #replicas(): readonly Replica[] {
    const { membership } = this.#options.store.current.durable;
    return membership === null ? [] : replicas(membership);
  }

  async #isOpen(): Promise<boolean> {
    const look = await this.#options.database.look(this.#options.requestMs());
    return look.kind === "seen" && acceptsWrites(look.facts);
  }

  /** What belongs to this leadership: it ends with it, and with the run of the server it began on. */
  #scope(): Scope {
    const { server } = this.#options;
    const identity = this.#elected;
    const entitled = () => identity !== null && server.glance(identity) !== "dead";
    return { signal: this.#leadership.signal, entitled };
  }
}
