/**
 * The read address on simulated hosts. The age of the data, the grades and the coordinator are the
 * agent's. The keeper is a model, whose probe finds a holder only if the two hosts reach each other.
 */
import { DataAge, electionMsMax } from "../../agent/features/monitoring/status/data_age.ts";
import { ReadsCoordinator } from "../../agent/features/routing/reads/coordinator.ts";
import { rate } from "../../agent/features/routing/reads/grade.ts";
import { probeWindowMs } from "../../agent/features/routing/vip/conflict_probe.ts";
import type { ReadsReport } from "../../agent/schemas/reads.ts";
import { isManaged, type State } from "../../raft/model/state.ts";
import type { SimAgent } from "./agent.ts";
import { Violation } from "./checkers.ts";
import type { FakeServer } from "./fake_mysql.ts";
import type { SimCluster } from "./forced_quorum.ts";
import { onClientCommit } from "./read_only.ts";
import type { Transaction } from "./transactions.ts";
import { nameOf } from "./view.ts";

/** Injected bugs. */
export type ReadFlaw = "ignoresUnreceived" | "skipsProbe" | "keepsWithoutLeader" | "forgetsHolder";

const tickMs = 100;
const leaseMs = 1_000;
const lagMsMax = 2_000;
const slackMs = 2_000;
const file = "binlog.000001";

/** What an agent process keeps in memory. */
interface Process {
  readonly run: number;
  readonly age: DataAge;
  readonly coordinator: ReadsCoordinator;
  /** It has added the address, and not released it. */
  added: boolean;
  probing: boolean;
}

interface Host {
  readonly agent: SimAgent;
  readonly server: FakeServer;
  process: Process | null;
  expiresAt: number;
  /** When it last had no recent heartbeat of the newest leader. */
  cutOffAt: number;
}

export class ReadAddress {
  readonly #cluster: SimCluster;
  readonly #flaw: ReadFlaw | null;
  readonly #hosts: readonly Host[];
  readonly #writes: { readonly at: number; readonly transaction: Transaction }[] = [];

  constructor(cluster: SimCluster, flaw: ReadFlaw | null) {
    const { agents, servers, clock } = cluster;
    this.#cluster = cluster;
    this.#flaw = flaw;
    this.#hosts = agents.map((agent) => {
      return { agent, server: servers[agent.index]!, process: null, expiresAt: 0, cutOffAt: 0 };
    });
    onClientCommit(cluster, (_, { transaction }) => {
      if (transaction !== null) this.#writes.push({ at: clock.now, transaction });
    });
    this.#tick();
  }

  get holders(): readonly SimAgent[] {
    return this.#hosts.filter((host) => this.#has(host)).map(({ agent }) => agent);
  }

  #has({ expiresAt, agent }: Host): boolean {
    return this.#cluster.clock.now < expiresAt && !this.#cluster.hosts.down.has(agent.index);
  }

  #holds(host: Host): boolean {
    return host.process?.added === true && this.#has(host);
  }

  #tick(): void {
    this.#cluster.clock.after(tickMs, () => this.#tick());
    for (const host of this.#hosts) {
      if (this.#cluster.hosts.down.has(host.agent.index)) host.expiresAt = 0;
      this.#check(host);
      const process = this.#running(host);
      if (process === null) continue;
      this.#poll(host, process);
      this.#keep(host, process);
      if (host.agent.state?.role !== "leader") continue;
      for (const other of this.#hosts) this.#exchange(host, other);
    }
  }

  /** Null while the agent is dead or frozen. */
  #running(host: Host): Process | null {
    const { agent } = host;
    const { state, run, config: protocol, pausedUntil } = agent;
    if (state === null || !isManaged(state.durable) || pausedUntil > this.#cluster.clock.now) {
      return null;
    }
    if (host.process?.run === run) return host.process;
    const age = new DataAge(protocol);
    const coordinator = new ReadsCoordinator({
      protocol,
      seed: 100 * run + agent.index,
      clock: { now: () => agent.localNow() },
      state: () => agent.state as State,
      report: () => this.#report(host, age),
    });
    return host.process = { run, age, coordinator, added: false, probing: false };
  }

  #poll({ agent, server }: Host, { age }: Process): void {
    const state = agent.state as State;
    const named = state.role === "follower" && state.leader?.logEnd
      ? { ...state, leader: { ...state.leader, logEnd: `${file}:${state.leader.logEnd}` } }
      : state;
    age.follow(named, agent.localNow(), null);
    if (!server.alive || server.hung) return;
    const { upstream } = server;
    age.observe({
      process: `${server.origin} ${server.process}`,
      executed: server.committed,
      unapplied: server.relay.length - server.applied,
      channel: upstream && {
        sourceUuid: upstream.source.origin,
        read: { file, position: this.#flaw === "ignoresUnreceived" ? Infinity : upstream.cursor },
        applied: { file, position: -1 },
        lagSeconds: 0,
      },
    }, agent.localNow());
  }

  #report(host: Host, age: DataAge): ReadsReport {
    const { agent, server } = host;
    if (agent.isWitness) return {};
    const { grade } = rate(agent.config, agent.state as State, {
      ageMs: age.ms(agent.localNow()),
      lagMsMax,
      replicates: server.upstream !== null && server.applierRunning && server.hold === null,
      ...{ diverged: false, offline: false, excluded: false, stopping: false, unreachable: null },
    });
    const holds = this.#holds(host) && this.#flaw !== "forgetsHolder";
    return { offer: { address: "", grade, holds, priority: agent.config.priority } };
  }

  #keep(host: Host, process: Process): void {
    const { clock } = this.#cluster;
    const { coordinator } = process;
    const isStuck = this.#flaw === "keepsWithoutLeader" && host.cutOffAt === clock.now;
    const duty = isStuck ? "keep" : coordinator.duty();
    if (this.#holds(host) && duty !== "release") host.expiresAt = clock.now + leaseMs;
    else if (this.#holds(host)) {
      host.expiresAt = 0;
      process.added = false;
      const next = this.#hosts.find(({ agent }) => agent.config.id === coordinator.notice?.holder);
      if (next !== undefined) this.#send(host, next, { released: true });
    } else if (duty === "take" && !process.probing) {
      process.probing = true;
      clock.after(probeWindowMs, () => {
        process.probing = false;
        const isFree = this.#flaw === "skipsProbe" || this.#visibleHolder(host) === undefined;
        if (isFree && this.#running(host) === process) this.#add(host, process);
      });
    }
  }

  #add(host: Host, process: Process): void {
    if (process.coordinator.duty() !== "take" || this.#holds(host)) return;
    const other = this.#visibleHolder(host);
    // A direct move does not probe for a holder that has missed its replacement.
    if (other !== undefined && !this.#wasCutOff(other)) {
      throw new Violation(
        "oneReadAddress",
        `${nameOf(host.agent.index)} takes it from ${nameOf(other.agent.index)}`,
      );
    }
    process.added = true;
    host.expiresAt = this.#cluster.clock.now + leaseMs;
  }

  #visibleHolder({ agent: { index } }: Host): Host | undefined {
    const { network } = this.#cluster;
    return this.#hosts.find((other, at) =>
      at !== index && this.#has(other) && !network.isCut(index, at) && !network.isCut(at, index)
    );
  }

  #exchange(leader: Host, member: Host): void {
    this.#send(leader, member, {}, () => this.#send(member, leader, {}));
  }

  #send(from: Host, to: Host, more: { readonly released?: true }, reply?: () => void): void {
    const { network, clock } = this.#cluster;
    const link = { client: from.agent.index, host: to.agent.index };
    if (from === to || network.firewalls.does("dropsAll", "agent", link)) return;
    const message = { ...from.process!.coordinator.message(), ...more };
    for (const delayMs of network.arrivals(link.client, link.host)) {
      // A frozen agent reads old messages when it resumes.
      clock.after(Math.max(delayMs, to.agent.pausedUntil - clock.now + delayMs), () => {
        const process = this.#running(to);
        process?.coordinator.receive(message);
        if (process?.coordinator.isHandedOver(message)) this.#add(to, process);
        if (process !== null) reply?.();
      });
    }
  }

  #wasCutOff({ cutOffAt }: Host): boolean {
    return this.#cluster.clock.now - cutOffAt <= lagMsMax + slackMs;
  }

  /** A member that is cut off from the leader may keep the address for the time of an election. */
  #check(host: Host): void {
    const { clock: { now }, agents } = this.#cluster;
    const { agent, server } = host;
    const { state } = agent;
    const isNewest = agents.every(({ disk }) => disk.term <= agent.disk.term);
    const hears = state?.role === "leader" ||
      agent.localNow() - (state?.leaderHeardAt ?? -Infinity) < leaseMs;
    if (!isNewest || !hears || agent.pausedUntil > now) host.cutOffAt = now;
    if (!this.#has(host)) return;
    const name = nameOf(agent.index);
    if (this.#hosts.filter((one) => this.#has(one) && !this.#wasCutOff(one)).length > 1) {
      throw new Violation("oneReadAddress", `${name} and another member of one leader have it`);
    }
    const limitMs = lagMsMax + slackMs + (this.#wasCutOff(host) ? electionMsMax(agent.config) : 0);
    const write = this.#writes.findLast(({ at }) => now - at > limitMs);
    if (server.alive && write !== undefined && !server.executed.has(write.transaction)) {
      throw new Violation(
        "readsAreRecent",
        `${name} lacks a write of ${Math.round(now - write.at)} ms ago`,
      );
    }
  }
}
