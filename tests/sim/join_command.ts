/** `xenon join` on a simulated host. The plan is the product's own, and only its steps are modeled. */
import {
  dataOfMember,
  type JoinFacts,
  type JoinGoal,
  type JoinObstacle,
  type JoinStep,
  type OwnData,
} from "../../agent/diagnosis/cluster/join_facts.ts";
import { nextStep, remainingSteps } from "../../agent/diagnosis/cluster/join_plan.ts";
import type { JoinState } from "../../agent/schemas/join.ts";
import type { NodeStatus } from "../../agent/schemas/status.ts";
import { Violation } from "./checkers.ts";
import type { SimCluster } from "./forced_quorum.ts";
import { answerOf, gather, indexOf } from "./prediction.ts";
import { compactPositions } from "./transactions.ts";

const pauseMs = 250;
const limitMs = 12_000;
const changes: readonly JoinStep["kind"][] = ["suspend", "remove", "copy", "add"];

export type JoinEnd = "finished" | "interrupted" | "timed out" | JoinObstacle;

export class JoinCommand {
  /** The progress file of each host. */
  readonly progress = new Map<number, JoinState>();
  /** Runs before each step. True ends the command, as a signal would. */
  beforeStep: (step: JoinStep, index: number) => boolean = () => false;
  readonly #cluster: SimCluster;

  constructor(cluster: SimCluster) {
    this.#cluster = cluster;
  }

  /** The dry run. */
  plan(index: number, request: JoinGoal): readonly JoinStep[] {
    return [...remainingSteps(this.#facts(index, request, new Map()))];
  }

  run(index: number, request: JoinGoal, log: string[] = []): JoinEnd {
    const { clock, agents } = this.#cluster;
    const done = new Map<JoinStep["kind"], number>();
    for (let waitedMs = 0; agents[index]!.alive;) {
      const facts = this.#facts(index, request, done);
      const step = nextStep(facts);
      const isWaiting = step.kind === "wait" || step.kind === "refuse";
      if (!isWaiting || waitedMs === 0) log.push(`  ${JSON.stringify(step)}`);
      if (!isWaiting && this.beforeStep(step, index) || !agents[index]!.alive) break;
      if (step.kind === "finish") {
        this.progress.delete(index);
        return "finished";
      }
      if (isWaiting || !this.#execute(step, facts)) {
        const mayEnd = changes.some((kind) => done.has(kind)) && waitedMs < limitMs;
        if (step.kind === "refuse" && !(mayEnd && step.obstacle.until)) return step.obstacle;
        if (!isWaiting || waitedMs >= limitMs) return "timed out";
        waitedMs += pauseMs;
        clock.run(clock.now + pauseMs);
        continue;
      }
      waitedMs = 0;
      done.set(step.kind, facts.cluster?.view.term ?? 0);
      if (step.records) this.progress.set(index, { ...facts.progress, ...step.records });
    }
    return "interrupted";
  }

  #facts(index: number, request: JoinGoal, done: JoinFacts["done"]): JoinFacts {
    const { agents, servers, clock } = this.#cluster;
    const agent = agents[index]!;
    const answer = answerOf(agent, servers[index]!);
    const own = "ok" in answer ? answer.ok : null;
    const cluster = gather(this.#cluster);
    return {
      local: agent.config.id,
      configured: { path: "", witness: agent.isWitness, superIdle: false },
      request,
      progress: this.progress.get(index) ?? {},
      cluster,
      own,
      data: this.#data(index, own, indexOf(this.#cluster, cluster.view.id)),
      done,
      date: clock.now,
    };
  }

  /** As `compareData`, whose own test covers the real GTID sets. */
  #data(index: number, own: NodeStatus | null, leader: number): OwnData {
    const { agents, servers } = this.#cluster;
    const server = servers[index]!;
    const primary = servers[leader]!;
    if (!primary.alive) return { kind: "uncompared" };
    if (agents[index]!.isWitness) return { kind: "usable" };
    if (!server.alive) return { kind: "stopped" };
    if (server.binlog.length === 0) return { kind: "empty" };
    if (own?.cluster && dataOfMember(own).kind === "foreign") return { kind: "foreign" };
    const isKnown = compactPositions.contains(primary.position.text(), server.executed.text());
    if (!isKnown && !own?.errant) return { kind: "foreign", detail: "some" };
    return { kind: primary.canServe(server) ? "usable" : "outdated" };
  }

  /** False if the step has failed. */
  #execute(step: JoinStep, { local }: JoinFacts): boolean {
    const { agents, servers, hosts: { operators } } = this.#cluster;
    const index = indexOf(this.#cluster, local);
    if (step.kind === "copy") return this.#copy(index);
    if (step.kind === "suspend") {
      return this.#until((view) => {
        if (view.readOnly?.suspended) return view.readOnlyPrimary && view.reduced !== null;
        const leader = indexOf(this.#cluster, view.id);
        if (servers[leader]!.semiSyncClients >= view.quorum.k) return true;
        operators.suspendWrites(agents[leader]!);
        return false;
      });
    }
    if (step.kind === "remove") {
      return this.#until(({ members }) => {
        operators.report("replace", indexOf(this.#cluster, step.node), 0);
        return !members.includes(step.node);
      });
    }
    // The command only warns if the count stays lowered.
    if (step.kind === "awaitCount") this.#until((view) => !view.reduced && !view.readOnly);
    if (step.kind !== "add") return true;
    const leader = servers[indexOf(this.#cluster, gather(this.#cluster).view.id)]!;
    if (!agents[index]!.isWitness && leader.alive && !leader.canServe(servers[index]!)) {
      throw new Violation("predicted", `${local} cannot be added: it lacks purged transactions`);
    }
    return this.#until(({ members }) => {
      operators.report(agents[index]!.isWitness ? "addWitness" : "add", index, 0);
      return members.includes(local);
    });
  }

  #copy(index: number): boolean {
    const { servers, hosts } = this.#cluster;
    const isCopied = this.#until((view) => {
      const primary = servers[indexOf(this.#cluster, view.id)]!;
      const replica = [...primary.downstream].map((one) => one.replica)
        .find((one) => one.index !== index && view.voters.includes(this.#idOf(one.index)));
      // A copy waits for its donor's commits.
      if (!primary.alive || !replica && primary.writable && primary.commitsWait) return false;
      servers[index]!.damage = null;
      hosts.rebuild(index, replica ?? primary);
      return true;
    });
    return isCopied &&
      this.#until(() => servers[index]!.alive && this.#cluster.agents[index]!.alive);
  }

  #idOf(index: number): string {
    return this.#cluster.agents[index]!.config.id;
  }

  /** Repeats `attempt` with the leader's status until it returns true. */
  #until(attempt: (view: NodeStatus) => boolean): boolean {
    const { clock } = this.#cluster;
    for (let ms = 0; ms < limitMs; ms += pauseMs) {
      const { view } = gather(this.#cluster);
      if (view.role === "LEADER" && attempt(view)) return true;
      clock.run(clock.now + pauseMs);
    }
    return false;
  }
}
