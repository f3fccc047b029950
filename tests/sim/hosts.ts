/** What faults and operators do to hosts: crash, restart, partition, freeze, rebuild. */
import type { HostAddress } from "./address.ts";
import type { SimAgent } from "./agent.ts";
import type { Clock } from "./clock.ts";
import type { Reason } from "../../raft/model/reason.ts";
import type { Durable } from "../../raft/model/types.ts";
import type { Random } from "./random.ts";
import type { FakeServer } from "./fake_mysql.ts";
import type { Fault, OperatorAction } from "./faults.ts";
import { isPortFault } from "./firewalls.ts";
import type { Network } from "./network.ts";
import type { LateAnswers } from "./late_answers.ts";
import { Operators } from "./operators.ts";
import type { Replication } from "./replication.ts";
import type { HookPoint } from "./environment.ts";
import { extraMs, slowDown } from "./slowness.ts";
import { rebuild } from "./rebuild.ts";
import { strikeLoss } from "./losses.ts";
import { errantFault } from "./errant.ts";

export interface Cluster {
  readonly clock: Clock;
  readonly random: Random;
  readonly network: Network;
  readonly lateAnswers: LateAnswers;
  readonly servers: readonly FakeServer[];
  readonly replication: Replication;
  readonly agents: readonly SimAgent[];
  readonly addresses: readonly HostAddress[];
  readonly trace: ((index: number, line: () => string) => void) | null;
}

/** How long a server that is shutting down keeps its dump sessions. */
const shutdownMs = 8000;
const supervisorMsMax = 400;
/** The retry interval for a server whose start is waiting. */
const startAgainMs = 50;

export class Hosts {
  readonly #cluster: Cluster;
  /** Hosts without power. */
  readonly down = new Set<number>();
  readonly #lost = new Set<number>();
  readonly #aimed: readonly Fault[];
  readonly #passes = new Map<Fault, number>();
  readonly operators: Operators;
  /** Servers that an operator has started. */
  readonly #startedByOperator = new Set<number>();
  onForcedFailover: (index: number) => void = () => {};
  onRelease: (index: number) => void = () => {};
  onLoss: (index: number, change: () => void) => void = (_, change) => change();
  /** When an operator last began a rebuild. */
  rebuiltAt = -Infinity;
  /** The fault phase is over, and everything recovers. */
  isHealed = false;

  constructor(cluster: Cluster, faults: readonly Fault[]) {
    this.#cluster = cluster;
    this.operators = new Operators(cluster.agents, cluster.random);
    this.#aimed = faults.filter((fault) => fault.when.on !== null);
    for (const fault of faults) {
      if (fault.when.on === null) cluster.clock.after(fault.when.at, () => this.#strike(fault, 0));
    }
  }

  /** A node passes a trigger point, at which a targeted fault may fire. */
  hook(point: HookPoint, index: number): void {
    for (const fault of this.#aimed) {
      if (fault.when.on !== point || this.#cluster.clock.now < fault.when.at) continue;
      const passes = (this.#passes.get(fault) ?? 0) + 1;
      this.#passes.set(fault, passes);
      if (passes !== fault.when.count) continue;
      const { afterMs } = fault.when;
      if (afterMs === undefined) this.#strike(fault, index);
      else this.#cluster.clock.after(afterMs, () => this.#strike(fault, index));
    }
  }

  /** Ends every fault and restarts everything except the `lost` hosts. */
  heal(lost: readonly number[]): void {
    const { network, lateAnswers, agents, servers } = this.#cluster;
    this.isHealed = true;
    network.heal();
    lateAnswers.heal();
    for (const index of lost) this.lose(index);
    for (const agent of agents) {
      if (lost.includes(agent.index)) continue;
      agent.stateFile.writeMs = 2;
      agent.resume();
      this.down.delete(agent.index);
      const server = servers[agent.index];
      if (server) {
        this.#thaw(server);
        server.statementMs = 0;
      }
      this.#powerOn(agent.index);
    }
    this.enableAll();
  }

  /**
   * Runs "xenon mysql start" on every powered host, so a former leader does not wait for a later
   * one.
   */
  startServers(): void {
    for (const { index, alive } of this.#cluster.servers) {
      if (!alive && !this.down.has(index)) this.#startedByOperator.add(index);
    }
  }

  /** A job starts the server, without a rewind. */
  startServer(index: number): void {
    this.#startedByOperator.add(index);
    this.#serverReturns(index, startAgainMs);
  }

  /** The host fails and does not return. */
  lose(index: number): void {
    this.#lost.add(index);
    this.powerLoss(index, Infinity);
  }

  /** The lost hosts return after all. */
  returnLost(lost = [...this.#lost]): void {
    for (const index of lost) this.#lost.delete(index);
    for (const index of lost) this.#powerBack(index);
  }

  /** Operators enable every disabled node, retrying those whose agent is down. */
  enableAll(): void {
    this.operators.enableAll();
    this.#cluster.clock.after(500, () => this.enableAll());
  }

  /** SIGKILL, or SIGTERM for a clean stop; the supervisor starts the server again. */
  stopServer(index: number, how: "killed" | "stopped"): void {
    this.#serverDies(index, how);
    this.#serverReturns(index, this.#cluster.random.between(20, supervisorMsMax));
  }

  crashServer(index: number, forMs: number): void {
    this.#serverDies(index, "killed");
    this.#serverReturns(index, forMs);
  }

  stopAgent(index: number, forMs: number): void {
    this.#cluster.agents[index]?.crash();
    this.#agentReturns(index, forMs);
  }

  /** Runs a change in which this member loses files, and tells the checkers. */
  changing(index: number, change: () => void): void {
    this.#note(index, "FAULT: this member loses files");
    this.onLoss(index, change);
    if (!this.#cluster.agents[index]?.disk.disabled) this.operators.off.delete(index);
  }

  /** Whether this node has been disabled. */
  isOff(index: number): boolean {
    return this.operators.off.has(index);
  }

  /** An operator rebuilds a node from another one. */
  rebuild(index: number, donor: FakeServer): void {
    const { servers, agents } = this.#cluster;
    const server = servers[index] as FakeServer;
    const agent = agents[index] as SimAgent;
    this.#note(index, "operator rebuilds this node");
    this.rebuiltAt = this.#cluster.clock.now;
    agent.crash();
    this.#serverDies(index, "killed");
    server.rebuildFrom(donor);
    const uncertain = "this copy was just rebuilt";
    agent.stateFile.reset({ ...agent.disk, promised: "" as typeof agent.disk.promised, uncertain });
    this.#serverReturns(index, 50);
    // The real agent keeps responding throughout; here it only learns of the new data.
    this.#agentReturns(index, 5);
  }

  /** An agent has persisted its state. */
  recorded(index: number, disk: Durable): void {
    this.operators.recorded(index, disk);
    this.#cluster.lateAnswers.recorded(index, disk.term);
    // A loss between a change of the setting and the next poll cannot be detected.
    const server = this.#cluster.servers[index];
    if (server && !server.syncsRelayLog && disk.forgets.host !== null) server.unsynced = true;
  }

  /** An operator's request was answered. An agent that was asked to leave exits. */
  answered(index: number, request: number, refused: Reason | null): void {
    this.operators.answered(index, request, refused);
    const forMs = this.operators.downtimeMs(index, request);
    if (forMs === undefined) return;
    this.#cluster.clock.after(1, () => {
      this.#cluster.agents[index]?.crash();
      this.#agentReturns(index, forMs);
    });
  }

  #strike(fault: Fault, passing: number): void {
    if (this.isHealed) return;
    const { agents, servers, network, replication, clock } = this.#cluster;
    const leader = agents.find((agent) => agent.state?.role === "leader")?.index ?? passing;
    const wanted = { leader, passing }[fault.node as string] ?? Number(fault.node);
    const index = wanted % servers.length;
    const agent = agents[index] as SimAgent;
    this.#note(index, `FAULT ${fault.kind} for ${Math.round(fault.forMs)} ms`);
    if (isPortFault(fault.kind)) {
      const link = { client: fault.other % servers.length, host: index };
      return clock.after(fault.forMs, network.firewalls.add(fault.kind, link));
    }
    switch (fault.kind) {
      case "clockStep":
        return void (agent.dateOffset += fault.forMs);
      case "stateLost":
      case "dataLost":
      case "bothLost":
      case "diskReverted":
      case "memoryReverted":
        return strikeLoss({ ...this.#cluster, hosts: this }, fault.kind, index, fault.forMs);
      case "agentCrash":
        return this.stopAgent(index, fault.forMs);
      case "agentPause":
        return agent.pause(fault.forMs);
      case "serverCrash":
        return this.crashServer(index, fault.forMs);
      case "serverHang":
        return this.#hang(index, fault.forMs);
      case "renamedHost":
      case "bothCrash":
        (servers[index] as FakeServer).relayLog.renames ||= fault.kind === "renamedHost";
        return this.#bothCrash(index, fault.forMs);
      case "powerLoss":
        return this.powerLoss(index, fault.forMs);
      case "powerLossAll":
        return servers.forEach((server) => this.powerLoss(server.index, fault.forMs));
      case "isolate":
        return this.#isolate(index, fault.forMs, "all");
      case "isolateAgent":
        return this.#isolate(index, fault.forMs, "messages");
      case "cutOneWay":
        return this.#cut([index, fault.other], fault.forMs, "all");
      case "slowStatements": {
        const server = servers[index] as FakeServer;
        server.statementMs = 1500;
        return clock.after(fault.forMs, () => server.statementMs = 0);
      }
      case "slowDisk":
        agent.stateFile.writeMs = 150;
        return clock.after(fault.forMs, () => agent.stateFile.writeMs = 2);
      case "slowNetwork":
        network.slowness++;
        return clock.after(fault.forMs, () => network.slowness = Math.max(0, network.slowness - 1));
      case "slowApplier": {
        const usual = replication.applyMs[index] ?? 1;
        replication.applyMs[index] = 200;
        return clock.after(fault.forMs, () => replication.applyMs[index] = usual);
      }
      case "stalledDisk":
        agent.stateFile.writeMs = fault.forMs;
        servers[index]?.relayLog.rotate();
        return clock.after(fault.forMs, () => agent.stateFile.writeMs = 2);
      case "lateAnswers":
        return this.#cluster.lateAnswers.strike(index, fault.forMs);
      default:
        return this.#operate(fault.kind, index, fault.forMs);
    }
  }

  #operate(kind: OperatorAction, index: number, forMs: number): void {
    const server = this.#cluster.servers[index] as FakeServer;
    switch (kind) {
      case "localCommit":
      case "localWrite":
      case "acceptErrant":
      case "forceErrant":
        return errantFault(kind, index, this.#cluster);
      case "looseRelayLog":
        return this.#loosen(index, forMs);
      case "emptiedRelayLog":
        return this.#resetReplica(index);
      case "holdApplier":
        return this.#hold(server, "stopped", forMs);
      case "delayApplier":
        return this.#hold(server, "delayed", forMs);
      case "failApplier":
        server.applierFails = true;
        return void this.#cluster.clock.after(forMs, () => server.applierFails = false);
      case "applierBusy":
      case "applierLocks":
      case "slowRepoint":
      case "longOperations":
      case "rollsBack":
      case "overloaded":
        return slowDown({ ...this.#cluster, server }, kind, forMs);
      case "purgeLogs":
        return server.purge();
      case "serverShutdown":
        return this.#shutDown(server);
      case "revertSnapshot":
        return this.#revertLater(server, forMs);
      case "giveUp":
        return this.onForcedFailover(index);
      case "rebuild":
        return rebuild({ ...this.#cluster, hosts: this }, index, forMs);
      case "release":
        return this.onRelease(index);
      default:
        return this.operators.report(kind, index, forMs);
    }
  }

  /** Unlike other faults, a hold can outlast the fault phase. */
  #hold(server: FakeServer, hold: FakeServer["hold"], forMs: number): void {
    const { agents, clock } = this.#cluster;
    const agent = agents[server.index];
    if (agent?.state?.role !== "follower" || !server.alive) return;
    server.hold = hold;
    agent.pollNow();
    clock.after(forMs, () => server.hold = null);
  }

  #shutDown(server: FakeServer): void {
    const { process } = server;
    server.beginShutdown();
    this.#cluster.clock.after(shutdownMs, () => {
      if (server.process === process) this.stopServer(server.index, "stopped");
    });
  }

  #revertLater(server: FakeServer, afterMs: number): void {
    const { agents, clock } = this.#cluster;
    const { stateFile, disk } = agents[server.index] as SimAgent;
    const revert = server.snapshot();
    clock.after(afterMs, () => {
      this.#note(server.index, "operator reverts this host");
      this.powerLoss(server.index, supervisorMsMax);
      revert();
      stateFile.reset(disk);
    });
  }

  #bothCrash(index: number, forMs: number): void {
    this.#serverDies(index, "killed");
    this.#cluster.agents[index]?.crash();
    this.#serverReturns(index, forMs * this.#cluster.random.between(0.2, 1));
    this.#agentReturns(index, forMs);
  }

  /** Changes sync_relay_log at runtime for the duration of the fault. */
  #loosen(index: number, forMs: number): void {
    const server = this.#cluster.servers[index] as FakeServer;
    server.syncsRelayLog = false;
    this.#cluster.clock.after(forMs, () => server.syncsRelayLog = server.settings.syncRelayLog);
  }

  /** STOP REPLICA; RESET REPLICA; START REPLICA. The agent would start it as well. */
  #resetReplica(index: number): void {
    const { servers, replication } = this.#cluster;
    const server = servers[index] as FakeServer;
    const { running, source } = server.receiver;
    if (!server.alive || server.hung || source === null || server.openedFor !== null) return;
    replication.stopReceiver(server);
    server.emptyRelayLog();
    if (running) replication.startReceiver(server);
  }

  #isolate(index: number, forMs: number, what: "all" | "messages"): void {
    for (const { index: other } of this.#cluster.servers) {
      this.#cut([index, other], forMs, what);
      this.#cut([other, index], forMs, what);
    }
  }

  #cut(way: readonly [number, number], forMs: number, what: "all" | "messages"): void {
    const { network, clock } = this.#cluster;
    const [from, to] = way;
    if (from === to) return;
    network.cut(from, to, what);
    clock.after(forMs, () => network.restore(from, to, what));
  }

  #hang(index: number, forMs: number): void {
    const server = this.#cluster.servers[index] as FakeServer;
    const process = server.process;
    server.hung = server.alive;
    this.#cluster.clock.after(forMs, () => {
      if (server.process === process) this.#thaw(server);
    });
  }

  #thaw(server: FakeServer): void {
    if (server.hung) server.thawedAt = this.#cluster.clock.now;
    server.hung = false;
  }

  /** `resume` replaces the boot, unless the host has booted meanwhile. */
  powerLoss(index: number, forMs: number, resume?: () => void): void {
    const { agents, servers, addresses, clock, random } = this.#cluster;
    const server = servers[index] as FakeServer;
    agents[index]?.crash();
    addresses[index]?.powerOff();
    this.#serverDies(index, "host");
    this.down.add(index);
    if (!server.settings.syncRelayLog || server.unsynced) {
      const unsynced = random.below(server.relay.length - server.applied + 1);
      server.forgetReceived(server.relay.length - unsynced);
    }
    server.reboot();
    if (!Number.isFinite(forMs)) return;
    const starts = () => server.process + agents[index]!.run;
    const before = starts();
    clock.after(forMs, () => {
      if (starts() === before && !this.#lost.has(index)) resume?.();
      this.#powerBack(index);
    });
  }

  #powerBack(index: number): void {
    if (this.#lost.has(index)) return;
    this.down.delete(index);
    this.#powerOn(index);
  }

  #powerOn(index: number): void {
    const { random } = this.#cluster;
    this.#serverReturns(index, random.between(10, supervisorMsMax));
    this.#agentReturns(index, random.between(10, supervisorMsMax));
  }

  #serverDies(index: number, how: "killed" | "stopped" | "host"): void {
    const { servers, replication, clock, random, agents } = this.#cluster;
    const server = servers[index] as FakeServer;
    server.starting = false;
    if (!server.alive) return;
    this.#note(index, `server dies (${how})`);
    replication.dropAll(server);
    server.die(how);
    // The agent checks the process often, so it sees the crash within milliseconds.
    clock.after(random.between(1, 25), () => agents[index]?.pollNow());
  }

  #serverReturns(
    index: number,
    afterMs: number,
    dueAt = this.#cluster.clock.now + afterMs,
  ): void {
    const { servers, clock, agents, random } = this.#cluster;
    const server = servers[index] as FakeServer;
    clock.after(afterMs, () => {
      if (server.alive || server.starting || this.down.has(index)) return;
      if (server.damage === "broken") return;
      const requested = this.#startedByOperator.delete(index);
      const position = !requested && (agents[index]?.holdsStart(clock.now - dueAt) ?? false);
      if (position) return this.#serverReturns(index, startAgainMs, dueAt);
      this.#note(index, "server starts");
      const recoveryMs = extraMs({ server, clock, random }, 1);
      if (recoveryMs === 0) return this.#serverStarted(server);
      server.starting = true;
      clock.after(recoveryMs, () => server.starting && this.#serverStarted(server));
    });
  }

  #serverStarted(server: FakeServer): void {
    const { clock, agents, replication, random } = this.#cluster;
    server.starting = false;
    server.start(server.settings.relayLogRecovery ? server.applied : server.relay.length);
    if (server.receiver.running) replication.startReceiver(server);
    clock.after(random.between(5, 80), () => agents[server.index]?.pollNow());
  }

  #agentReturns(index: number, afterMs: number): void {
    const agent = this.#cluster.agents[index] as SimAgent;
    this.#cluster.clock.after(afterMs, () => {
      if (!agent.alive && !this.down.has(index)) agent.boot();
    });
  }

  #note(index: number, line: string): void {
    this.#cluster.trace?.(index, () => line);
  }
}
