/**
 * A simulated agent: feeds events to the core one at a time and executes its effects in order. Disk
 * writes take time, effects wait for a `persist` unless it is in the background, and a crash can come in between.
 */
import type { Effect, Following } from "../../raft/model/effect.ts";
import type { Event } from "../../raft/model/event.ts";
import type { Envelope, Message } from "../../raft/model/message.ts";
import { isLeading, isManaged, isReadOnly, type State } from "../../raft/model/state.ts";
import { silence, type Step } from "../../raft/roles/common.ts";
import { type Departure, ignoresAfterRelease } from "../../raft/membership/release.ts";
import { StateFile } from "./state_file.ts";
import { waitCount } from "../../raft/model/quorum.ts";
import { mayResume } from "../../raft/roles/resume.ts";
import { successionMs } from "../../raft/model/timing.ts";
import type { Config, Durable, NodeId } from "../../raft/model/types.ts";
import { Askers } from "./askers.ts";
import { AddressKeeper } from "./address_keeper.ts";
import { isAnswer } from "./late_answers.ts";
import {
  accountOf,
  demote,
  endLeft,
  fillMarkers,
  lowerWaitCount,
  type Outcome,
  type Procedure,
  promote,
  setReadOnly,
  setWaitCount,
  type Site,
  statement,
  stopReceiver,
} from "./procedures.ts";
import type { Environment, UntimedEvent } from "./environment.ts";
import { SimFencer, SqlFence } from "./fence.ts";
import { fenceMs } from "./kills.ts";
import { Rewinder } from "./rewind.ts";
import { Watch } from "./watch.ts";
import { startWatcher } from "./watcher.ts";
import { AgentGone, Work, type WorkEnds } from "./work.ts";

const pollMs = 100;
const killedMs = 100;
const closeLimitMs = 1000;
const recordMs = 1000;
const wakeUpMs = 10;

export class SimAgent {
  readonly index: number;
  readonly #environment: Environment;
  readonly stateFile: StateFile;
  /** What the agent stored when it left the cluster in a release. */
  departure: Departure | null = null;
  state: State | null = null;
  /** Number of the agent's current process; 0 before the first. */
  run = 0;
  /** Each return to a snapshot ends the connections, so no earlier request gets its reply. */
  reverts = 0;
  alive = false;
  pausedUntil = 0;
  dateOffset = 86_400_000;
  #recordAt = { committed: 0, heard: 0 };
  readonly #askers = new Askers();
  /** Deliveries of the events that arrived while the agent was frozen. */
  readonly #held = new Set<() => void>();
  #effects: Effect[] = [];
  #writing = false;
  readonly #rewinder = new Rewinder();
  #work: Work | null = null;
  /** For the operation that bypasses the queue. */
  #urgentWork: Work | null = null;
  #promotion: { k: number } | null = null;
  #following: Following | null = null;
  #fencer!: SimFencer;
  #tickAt = Infinity;
  readonly #watch: Watch;
  #keeper: AddressKeeper | null = null;
  /** When the current process started. */
  startedAt = -Infinity;
  /** The term for which this agent promoted its server, until the fence. */
  #leads: number | null = null;
  #clockOffset: number;
  #endWatcher = () => {};

  constructor(index: number, world: Environment, disk: Durable) {
    this.index = index;
    this.#environment = world;
    this.stateFile = new StateFile(world, disk);
    this.#clockOffset = Math.floor(world.random.between(0, 1e6));
    this.#watch = new Watch(world, {
      seen: (view) => {
        this.#fencer.real.observe(view);
        this.handle({ kind: "server", view });
      },
      leads: () => this.#leads,
      following: () => this.#following,
      state: () => this.state,
      now: () => this.localNow(),
      work: () => this.#work,
      site: () => this.#site(),
    });
  }

  get disk(): Durable {
    return this.stateFile.content;
  }

  /** Whether a change of the server or the state file is in progress. */
  get isBusy(): boolean {
    return this.#writing || this.#work?.busy === true || this.#urgentWork?.busy === true;
  }

  /** Whether it runs and waits for nothing local, so that the core's state is all of its memory. */
  get isIdle(): boolean {
    const { state } = this;
    if (state === null || this.isBusy || this.#effects.length > 0 || state.pendingRequest) {
      return false;
    }
    if (state.role === "follower") return state.ballot === null && state.succession === null;
    if (state.role === "candidate") return state.phase !== "stoppingReceiver";
    return isLeading(state) && state.transfer === null && state.change === null;
  }

  /** The result restores the state file of the stopped agent, and optionally the memory of an idle one. */
  snapshot(): (memory: boolean) => void {
    const { disk, state } = this;
    const following = this.#following;
    const at = this.localNow();
    return (memory) => {
      this.stateFile.reset(disk);
      this.reverts++;
      if (!memory || state === null) return;
      // The monotonic clock continues from the snapshot.
      const backMs = this.localNow() - at;
      this.#clockOffset -= backMs;
      this.dateOffset += backMs;
      this.#following = following;
      const { term } = state.durable;
      this.boot([state, state.role === "leader" ? [{ kind: "resumeLeading", term }] : []]);
    };
  }

  /** Starts a new process from the state on disk, or continues with the given step. */
  boot(restored?: Step): void {
    const { clock, core, config, random } = this.#environment;
    this.#endWatcher();
    this.run++;
    this.alive = true;
    this.pausedUntil = 0;
    this.startedAt = clock.now;
    const run = this.run;
    this.#keeper = this.#newKeeper();
    this.#fencer = new SimFencer(this, () => this.#site(), this.#watch);
    const ends: WorkEnds = {
      ended: (op, outcome) => this.#ended(op, outcome),
      failed: (op, reason) => {
        // Deferred, because a fence aborts other work while the core's effects are running.
        if (op === null) return;
        clock.after(
          0,
          () => this.run === run && this.handle({ kind: "opFailed", op, error: reason }),
        );
      },
      frozenForMs: () => Math.max(0, this.pausedUntil - clock.now),
    };
    this.#work = new Work(clock, ends);
    this.#urgentWork = new Work(clock, ends);
    this.#note(() => "agent starts");
    // Kill the previous process's statements before sending any.
    this.#work.add({
      scope: "plain",
      op: null,
      begin: () => endLeft(this.#environment.site.server),
    });
    const seed = 1 + random.below(2 ** 31);
    const from = { at: this.localNow(), date: this.localNow() + this.dateOffset, seed };
    const [state, effects] = restored ?? core.start(config, this.disk, from);
    this.#adopt(state, effects);
    this.#poll(run);
  }

  /** Polls the server periodically and reports changes to the core. */
  #poll(run: number): void {
    if (this.run !== run) return;
    this.pollNow();
    this.#probeLeader();
    this.#environment.clock.after(pollMs, () => this.#poll(run));
  }

  /** As agent/features/cluster/failover/leader_probe.ts does after a missed heartbeat. */
  #probeLeader(): void {
    const { state } = this;
    const { clock, config, refusesConnections } = this.#environment;
    if (state?.role !== "follower" || state.leader === null || clock.now < this.pausedUntil) return;
    const peer = state.leader.id;
    const overdue = silence(state, this.localNow()) >= 1.5 * config.heartbeatMs;
    if (overdue && refusesConnections(peer)) this.handle({ kind: "peerGone", peer });
  }

  pollNow(): void {
    if (!this.alive || this.#environment.clock.now < this.pausedUntil) return;
    this.#writeRecord("heard");
    if (this.isWitness) return;
    this.#watch.poll();
    this.#writeRecord("committed");
  }

  /** As committed_record.ts does. */
  #writeRecord(key: "committed" | "heard"): void {
    const { clock } = this.#environment;
    const { latest } = this.stateFile;
    const record = this.state?.durable[key];
    if (clock.now < this.#recordAt[key]) return;
    if (record === undefined || record === latest[key]) return;
    this.#recordAt[key] = Infinity;
    this.stateFile.write(
      { ...latest, [key]: record },
      () => this.#recordAt[key] = clock.now + recordMs,
    );
  }

  crash(): void {
    if (!this.alive) return;
    this.#note(() => "agent dies");
    this.alive = false;
    this.state = null;
    this.#work?.stop();
    this.#urgentWork?.stop();
    this.#work = this.#urgentWork = null;
    this.#keeper = null;
    this.#environment.address.orphan();
    this.#effects = [];
    this.#writing = false;
    this.stateFile.reset();
    this.#recordAt = { committed: 0, heard: 0 };
    this.#askers.clear();
    this.#following = null;
    this.#tickAt = Infinity;
    this.#watch.forget();
    this.#leads = null;
    this.run++;
    // On every second host the watcher dies too, because only a shutdown may depend on it.
    if (this.index % 2 === 1) return;
    this.#endWatcher = startWatcher({
      config: this.#environment.config,
      disk: this.disk,
      site: { ...this.#site(), at() {} },
      date: () => this.localNow() + this.dateOffset,
    });
  }

  pause(forMs: number): void {
    if (!this.alive) return;
    this.#note(() => `agent is frozen for ${Math.round(forMs)} ms`);
    this.pausedUntil = Math.max(this.pausedUntil, this.#environment.clock.now + forMs);
    this.#environment.address.freeze(forMs);
  }

  /** Ends a freeze early. Held events come first, so that no poll arrives after a later one. */
  resume(): void {
    this.pausedUntil = Math.min(this.pausedUntil, this.#environment.clock.now);
    for (const deliver of [...this.#held]) deliver();
  }

  queue(procedure: (site: Site) => Procedure): void {
    this.#work?.add({ scope: "plain", op: null, begin: () => procedure(this.#site()) });
  }

  get isWitness(): boolean {
    return this.#environment.config.witness;
  }

  localNow(): number {
    return this.#environment.clock.now + this.#clockOffset;
  }

  /** Queues an event. A frozen agent handles it when it resumes. */
  handle(untimed: UntimedEvent): void {
    if (!this.alive || this.state === null) return;
    const { clock, core, config, random } = this.#environment;
    const run = this.run;
    if (clock.now < this.pausedUntil) {
      const deliver = () => {
        if (this.#held.delete(deliver) && this.run === run) this.handle(untimed);
      };
      this.#held.add(deliver);
      clock.after(this.pausedUntil - clock.now + random.between(0, 20), deliver);
      return;
    }
    const event = { ...untimed, at: this.localNow() } as Event;
    if (event.kind !== "tick") this.#note(() => `< ${core.describeEvent(event)}`);
    const [state, effects] = core.step(config, this.state, event);
    this.#adopt(state, effects);
  }

  /** Delivers a message from another agent or a bootstrap, and routes the reply to its sender. */
  receive(
    envelope: Envelope,
    answer = (message: Message) => this.report(envelope.from, message),
  ): void {
    if (!this.alive) return;
    if (isManaged(this.disk)) this.departure = null;
    if (this.departure !== null && ignoresAfterRelease(this.departure, envelope)) return;
    if (isAnswer(envelope.message)) {
      return this.handle({ kind: "received", envelope, request: null });
    }
    this.handle({ kind: "received", envelope, request: this.#askers.add(answer) });
  }

  #adopt(state: State, effects: readonly Effect[]): void {
    const before = this.state;
    const run = this.run;
    this.state = state;
    this.#rewinder.changed(this.#environment.config, before, state);
    const moved = before?.role !== state.role;
    if (moved || before?.why !== state.why) {
      this.#note(() =>
        `= ${this.#environment.core.describeState(this.#environment.config, state)}`
      );
    }
    for (const effect of effects) {
      this.#note(() => `  > ${this.#environment.core.describeEffect(effect)}`);
    }
    this.#effects.push(...effects);
    this.#interpret();
    if (this.run !== run) return;
    if (moved) this.#environment.hook("role", this.index);
    if (this.run !== run) return;
    if (state.role === "leader") this.#keeper?.renew();
    this.#environment.observer.stepped(this);
    this.#arm();
  }

  #arm(): void {
    if (this.state === null) return;
    const { clock, core, config } = this.#environment;
    const deadline = core.nextDeadline(config, this.state);
    if (!Number.isFinite(deadline) || deadline >= this.#tickAt) return;
    this.#tickAt = deadline;
    const run = this.run;
    clock.after(Math.max(0.5, deadline - this.localNow()), () => {
      if (this.run !== run || this.#tickAt !== deadline) return;
      this.#tickAt = Infinity;
      const due = this.state !== null && core.nextDeadline(config, this.state) <= this.localNow();
      if (due || clock.now < this.pausedUntil) this.handle({ kind: "tick" });
      this.#arm();
    });
  }

  #interpret(): void {
    const { clock } = this.#environment;
    const run = this.run;
    const resume = () => {
      if (this.run === run) this.#interpret();
    };
    while (this.#effects.length > 0 && !this.#writing) {
      if (clock.now < this.pausedUntil) return clock.after(this.pausedUntil - clock.now, resume);
      const effect = this.#effects.shift() as Effect;
      if (effect.kind !== "persist") {
        this.#perform(effect);
        if (this.run !== run) return;
      } else if (effect.background) {
        this.stateFile.write(effect.durable);
      } else {
        this.#writing = true;
        this.stateFile.write(effect.durable, () => {
          this.#writing = false;
          this.#interpret();
        });
      }
    }
  }

  #perform(effect: Exclude<Effect, { readonly kind: "persist" }>): void {
    switch (effect.kind) {
      case "send":
        return this.#send(effect, successionMs(this.config) / 2);
      case "reply":
        return this.#askers.answer(effect.request, effect.message);
      case "answer":
        return this.#environment.observer.answered(this.index, effect.request, effect.refused);
      case "follow":
        this.#following = effect.following;
        return this.#watch.keepFollowing();
      case "log":
        return this.#environment.observer.logged(this.index, effect.message);
      case "resumeLeading":
        this.#leads = effect.term;
        this.#fencer.real.hasLed = true;
        this.#fencer.real.setWritable(!isReadOnly(this.disk));
        this.#keeper?.resumeLeading();
        this.#restoreWaitCount();
        return this.#environment.observer.resumesLeading(this.index, this.run, effect.term);
      default:
        return this.#operate(effect);
    }
  }

  /** As the interpreter does, a resignation waits for the last commits of a healthy primary. */
  #send(effect: Effect & { readonly kind: "send" }, holdMs: number): void {
    const orderly = this.state?.role === "fencing" &&
      this.state.reason.name === "successor_missing";
    if (effect.message.kind === "resign" && orderly && holdMs > 0) {
      return this.#later(wakeUpMs, () => this.#send(effect, holdMs - wakeUpMs));
    }
    this.report(effect.to, effect.message);
  }

  /** As the reconciler does. The previous process may have ended during a membership change. */
  #restoreWaitCount(): void {
    const site = this.#site();
    const k = waitCount(this.disk);
    this.#work?.add({
      scope: "leadership",
      op: null,
      *begin() {
        yield* statement(site, () => site.server.setSemiSync(k > 0, k));
        return null;
      },
    });
  }

  #operate(effect: Effect & { readonly op: number }): void {
    const work = this.#work;
    const site = this.#site();
    const op = effect.op;
    if (work === null) return;
    switch (effect.kind) {
      case "stopReceiver":
        this.#following = null;
        return work.add({ scope: "plain", op, begin: () => stopReceiver(site, effect.until) });
      case "promote": {
        const promotion = this.#promotion = { ...effect.promotion };
        this.#following = null;
        this.#leads = effect.promotion.term;
        this.#fencer.real.hasLed = true;
        this.#keeper?.take(effect.promotion);
        this.#environment.observer.leads(this.index, this.run, effect.promotion.term);
        return work.add({ scope: "leadership", op, begin: () => promote(site, promotion) });
      }
      case "lowerWaitCount": {
        if (this.#promotion !== null) this.#promotion.k = effect.k;
        const begin = () => lowerWaitCount(site, effect.k);
        return this.#urgentWork?.add({ scope: "leadership", op, begin });
      }
      case "fence":
        this.#leads = null;
        this.#watch.fenced(effect.reason);
        this.#later(fenceMs + killedMs, () => this.#releaseAddress(op));
        this.#urgentWork?.abort();
        return work.preempt(
          { scope: "plain", op, begin: () => this.#fencer.fence(effect.reason) },
          site.flaws.fenceKeepsScope ?? false,
        );
      case "demote":
        return work.add({ scope: "leadership", op, begin: () => demote(site, closeLimitMs) });
      case "setReadOnly": {
        const begin = () => setReadOnly(site, effect.readOnly, closeLimitMs);
        return work.add({ scope: "leadership", op, begin });
      }
      case "setWaitCount": {
        const revoke = effect.revoke === null ? null : accountOf(effect.revoke);
        return work.add({
          scope: "leadership",
          op,
          begin: () => setWaitCount(site, { k: effect.k, revoke }),
        });
      }
    }
  }

  /** A slow fence does not keep the virtual IP. */
  #releaseAddress(op: number): void {
    if (this.state?.role !== "fencing" || this.state.fenceOp !== op) return;
    this.#keeper?.drop();
    this.handle({ kind: "vipReleased", op });
  }

  /** Whether the stopped server must stay down for now. Any rewind runs before the start. */
  holdsStart(deadMs: number): boolean {
    if (this.state === null || this.#environment.clock.now < this.pausedUntil) return false;
    return this.#rewinder.holdsStart(this.#environment, { agent: this, state: this.state, deadMs });
  }

  report(to: NodeId, message: Envelope["message"]): void {
    const { config, observer, post } = this.#environment;
    const envelope: Envelope = {
      cluster: this.disk.membership?.cluster ?? null,
      from: config.id,
      member: this.disk.member,
      to,
      message,
    };
    observer.said(this.index, this.disk, envelope);
    post(envelope);
  }

  #ended(op: number | null, outcome: Outcome | null): void {
    if (op === null || outcome === null) return;
    const laterMs = outcome.kind === "promoted" ? this.#keeper?.openAfterMs ?? 0 : 0;
    if (laterMs > 0) return this.#later(laterMs, () => this.#ended(op, outcome));
    // The "fenced" event also promises that the address is gone.
    if (outcome.kind === "fenced") this.#keeper?.drop();
    const release = outcome.kind === "demoted" && { vipReleased: this.#keeper?.tryDrop() ?? true };
    if (outcome.kind === "demoted") this.#fencer.real.hasLed = false;
    this.handle({ ...outcome, ...release, op } as UntimedEvent);
    if (outcome.kind === "receiverStopped") this.#environment.hook("receiverStopped", this.index);
    const term = this.#leads;
    if (outcome.kind === "promoted" && term !== null && this.#site().server.openedFor === term) {
      this.#keeper?.opened();
      const begin = () => fillMarkers(this.#site(), term);
      this.#work?.add({ scope: "leadership", op: null, begin });
    }
  }

  /** The agent leads, is still fencing, or has not yet seen the result of a late command. */
  get mayHoldAddress(): boolean {
    const role = this.state?.role;
    return role === "leader" || role === "fencing" || this.#keeper?.unseen === true ||
      this.#keeper?.stuck === true;
  }

  get hasAddress(): boolean {
    return this.#environment.address.present;
  }

  get config(): Config {
    return this.#environment.config;
  }

  /** Schedules work in this process. A frozen agent runs it when it resumes. */
  #later(afterMs: number, action: () => void): void {
    const { run } = this;
    const { clock } = this.#environment;
    clock.after(afterMs, () => {
      if (this.run !== run) return;
      const frozenMs = this.pausedUntil - clock.now;
      if (frozenMs > 0) this.#later(frozenMs + wakeUpMs, action);
      else action();
    });
  }

  #newKeeper(): AddressKeeper {
    const { config, address, addressMs, addressWaitMs, site } = this.#environment;
    return new AddressKeeper({
      stays: mayResume(config.id, this.disk, this.localNow() + this.dateOffset),
      config,
      flaws: site.flaws,
      host: address,
      addressMs,
      addressWaitMs,
      now: () => this.localNow(),
      state: () => this.state,
      sent: () => this.#environment.hook("address", this.index),
      later: (afterMs, action) => this.#later(afterMs, action),
    });
  }

  #site(): Site {
    const run = this.run;
    return {
      ...this.#environment.site,
      at: (point) => {
        this.#environment.hook(point, this.index);
        if (this.run !== run) throw new AgentGone();
      },
      setWritable: (writable) => this.#fencer.real.setWritable(writable),
      fenceBySql: () => new SqlFence(this.#site()).wait(Infinity),
      opened: (term) => this.#environment.observer.opened(this.index, term),
      stopServer: (how) => this.#environment.stopServer(this.index, how),
    };
  }

  #note(line: () => string): void {
    this.#environment.trace?.(this.index, line);
  }
}
