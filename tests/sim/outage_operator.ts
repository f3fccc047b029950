/**
 * An operator who runs the first advice that can be followed, until none is left. The advice, the plan of a
 * failover and the checks of a rebuild are the product's own.
 */
import type { Advice } from "../../agent/diagnosis/cluster/advice.ts";
import { assessWithAdvice } from "../../agent/diagnosis/cluster/assessment.ts";
import { clusterIsHealthy } from "../../agent/diagnosis/cluster/conditions.ts";
import { type Gathered, withFormerMembers } from "../../agent/diagnosis/cluster/gather.ts";
import { outageGroup, problemGroups } from "../../agent/diagnosis/cluster/problem_groups.ts";
import { assessCluster } from "../../agent/diagnosis/cluster/verdict.ts";
import { Violation } from "./checkers.ts";
import type { FakeServer } from "./fake_mysql.ts";
import type { SimCluster } from "./forced_quorum.ts";
import { Commands } from "./outage_commands.ts";
import { gather, indexOf } from "./prediction.ts";
import type { Transaction } from "./transactions.ts";
import { nameOf } from "./view.ts";

const stepsMax = 14;
/** Enough for several elections, and for a raise of the wait count. */
const settleMs = 7_000;
const waitsMax = 4;

export class AdviceFollower {
  /** The faults, the verdicts and the steps so far. */
  readonly log: string[];
  /** The names of the advice that was followed. */
  readonly kinds = new Set<string>();
  readonly commands: Commands;
  /** How many more hosts there are than the cluster needs. */
  spareCount = 0;
  readonly #cluster: SimCluster;
  readonly #restorable = new Set<number>();
  readonly #acknowledged = new Set<Transaction>();
  /** The steps since the last fault. */
  readonly #done = new Set<string>();
  /** A state in which force was advised, unless force has been used since. */
  #forceAdvised: string | null = null;

  constructor(cluster: SimCluster) {
    this.#cluster = cluster;
    this.commands = new Commands(cluster);
    this.log = this.commands.log;
    for (const server of cluster.servers) {
      const { onAcknowledged } = server;
      server.onAcknowledged = (session) => {
        onAcknowledged(session);
        if (session.transaction) this.#acknowledged.add(session.transaction);
      };
    }
  }

  canRestore(hosts: readonly number[]): void {
    for (const index of hosts) this.#restorable.add(index);
  }

  cannotRestore(host: number): void {
    this.#restorable.delete(host);
  }

  /** Records a fault, after which earlier steps may be needed again. */
  note(fault: string): void {
    this.log.push(`FAULT ${fault}`);
    this.#done.clear();
    this.commands.isDisturbed = true;
    this.#forceAdvised = null;
  }

  /** Waits until the agents have done what they can. */
  settle(): void {
    const { clock } = this.#cluster;
    for (let ms = 0; ms < settleMs; ms += settleMs / 2) {
      clock.run(clock.now + settleMs / 2);
      if (this.#isForgotten() || adviceIn(gather(this.#cluster)).length === 0) return;
    }
  }

  /** Follows the advice to its end, and checks the result. */
  finish(): void {
    this.settle();
    if (this.#isForgotten()) return;
    const kept = this.#rowsOfRunningMembers();
    const lostBefore = this.#lackedByPrimary(kept);
    for (let steps = 0; this.step(); steps++) {
      if (steps === stepsMax) throw new Violation("predicted", "the advice does not end");
    }
    const { outcome } = this.commands;
    if (outcome === "restore" && kept.size > 0) {
      throw new Violation("rowsKept", "a restore is advised, although a member has data");
    }
    if (outcome === null) this.#demandRedundancy();
    // Rows that an election had already left out can only be copied by hand.
    const lost = this.#lackedByPrimary(kept)
      .difference(this.commands.copiedByHand.intersection(lostBefore));
    const [row] = lost;
    if (row === undefined) return;
    throw new Violation("rowsKept", `the advice has lost the row of ${row.origin}${row.number}`);
  }

  /** False once no advice is left, or the cluster has been given up. */
  step(): boolean {
    if (this.#isForgotten()) return false;
    for (let waits = 0; waits < waitsMax && this.commands.outcome === null; waits++) {
      const seen = gather(this.#cluster);
      const advice = adviceIn(seen);
      if (advice.length === 0) return false;
      const { message } = assessCluster(seen);
      this.log.push(message, ...advice.map((one) => `  ${one.node} ${one.name}: ${one.message}`));
      const first = advice.find((one) => this.#canFollow(one));
      this.#demandSound(seen, advice);
      if (first !== undefined) this.#follow(first, seen);
      this.settle();
      if (first !== undefined) return true;
    }
    if (this.commands.outcome !== null) return false;
    throw new Violation("predicted", "no advice can be followed");
  }

  /** No running agent has a member list, so `xenon why` describes a host outside any cluster. */
  #isForgotten(): boolean {
    return this.#cluster.agents.every(({ alive, disk }) => !alive || disk.membership === null);
  }

  #canFollow({ node, name, fix, message }: Advice): boolean {
    if (name === "agent_unreachable") return this.#restorable.has(indexOf(this.#cluster, node));
    return fix !== undefined || ["cluster_lost", "voters_few"].includes(name) ||
      message.includes("only then rebuild");
  }

  #follow(advice: Advice, seen: Gathered): void {
    const { node, name, fix = name } = advice;
    // Each invitation is for another host.
    const step = `${fix} on ${name === "voters_few" ? seen.view.members.join() : node}`;
    this.log.push(`STEP ${step}`);
    if (this.#done.has(step)) throw new Violation("predicted", `a step is repeated: ${step}`);
    this.#done.add(step);
    this.kinds.add(name);
    if (fix.includes("--allow-data-loss")) this.#forceAdvised = null;
    if (name !== "agent_unreachable") return this.commands.run(advice, seen);
    const index = indexOf(this.#cluster, node);
    this.#restorable.delete(index);
    this.#cluster.hosts.returnLost([index]);
    // The advice could not know that this host would return.
    this.#forceAdvised = null;
  }

  /** Checks all the advice in one state, not only the first. */
  #demandSound(seen: Gathered, advice: readonly Advice[]): void {
    const verdict = assessCluster(seen);
    const inStatus = [...problemGroups(seen), outageGroup(seen, verdict.name)]
      .flatMap(({ steps }) => steps).find(({ fix }) => fix)?.fix;
    if (inStatus !== advice.find(({ fix }) => fix)?.fix) {
      throw new Violation("predicted", `the first command of the status is ${inStatus}`);
    }
    const misleads = /remove it instead|needs a running MySQL|restarts MySQL automatically/;
    const hasStoppedServer = this.#cluster.servers.some(({ index, alive, damage }) =>
      !alive && damage === null && this.#cluster.agents[index]!.alive
    );
    const wrong = [verdict, ...advice].find(({ message }) => misleads.test(message));
    if (wrong && !hasStoppedServer) throw new Violation("predicted", `wrong: ${wrong.message}`);
    for (const one of advice) this.commands.demandAccepted(one, seen);
    const isForced = advice.some(({ fix }) => fix?.includes("--allow-data-loss"));
    if (isForced && !hasStoppedServer) this.#forceAdvised = verdict.message;
  }

  #demandRedundancy(): void {
    const { agents, servers, clock, checkers } = this.#cluster;
    const seen = gather(this.#cluster);
    const { voters, reduced } = seen.view;
    // A replaced host may have returned, and a new one may not be needed any more.
    const isNeeded = voters.length < agents.length - this.spareCount;
    const left = agents.find(({ alive, config }) =>
      isNeeded && alive && !voters.includes(config.id)
    );
    const primary = this.#primary();
    const rows = primary && rowsOf(primary);
    const differs = servers.find(({ index, binlog }) =>
      voters.includes(nameOf(index)) && binlog.some((row) => row.origin !== "*" && !rows?.has(row))
    );
    const problem = clusterIsHealthy(seen) ?? [
      (voters.length < 3 || reduced) && "redundancy is reduced",
      left && `${left.config.id} runs, but has no vote`,
      clock.now - checkers.lastAcknowledgedAt > 1_500 && "writes are down",
      differs && `${nameOf(differs.index)} has other rows than the primary`,
      this.#forceAdvised && `force was advised, but not needed: ${this.#forceAdvised}`,
    ].find(Boolean);
    if (problem) throw new Violation("predicted", `no advice is left, but ${problem}`);
  }

  #rowsOfRunningMembers(): ReadonlySet<Transaction> {
    const { servers } = this.#cluster;
    const { nodes } = withFormerMembers(gather(this.#cluster));
    const running = nodes.filter((node) => "ok" in node)
      .map(({ id }) => servers[indexOf(this.#cluster, id)]!);
    return running.reduce((all, server) => all.union(rowsOf(server)), new Set<Transaction>())
      .intersection(this.#acknowledged);
  }

  /** Empty while there is no primary. */
  #lackedByPrimary(rows: ReadonlySet<Transaction>): ReadonlySet<Transaction> {
    const primary = this.#primary();
    return primary === undefined ? new Set() : rows.difference(rowsOf(primary));
  }

  #primary(): FakeServer | undefined {
    const { outcome } = this.commands;
    if (outcome !== null) return outcome === "restore" ? undefined : outcome;
    const { view } = gather(this.#cluster);
    return view.role === "LEADER"
      ? this.#cluster.servers[indexOf(this.#cluster, view.id)]
      : undefined;
  }
}

function adviceIn(seen: Gathered): readonly Advice[] {
  return assessWithAdvice(withFormerMembers(seen)).advice;
}

/** Rows are the transaction objects themselves, so a reused GTID is another row. */
function rowsOf({ binlog, relay }: FakeServer): ReadonlySet<Transaction> {
  return new Set([...binlog, ...relay]);
}
