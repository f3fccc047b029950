/** What the advised commands do to a simulated cluster. A command that would be refused is a violation. */
import type { Advice } from "../../agent/diagnosis/cluster/advice.ts";
import type { Gathered } from "../../agent/diagnosis/cluster/gather.ts";
import type { JoinGoal } from "../../agent/diagnosis/cluster/join_facts.ts";
import type { FailoverInventory } from "../../agent/schemas/cluster.ts";
import { decideFailover, leaderObstacle } from "../../procedures/failover/plan.ts";
import { fetchSources } from "../../raft/data/fetch.ts";
import { assess } from "../../raft/membership/forced_quorum.ts";
import { memberOf, reducedCount, waitCount } from "../../raft/model/quorum.ts";
import type { SimAgent } from "./agent.ts";
import { Violation } from "./checkers.ts";
import type { FakeServer } from "./fake_mysql.ts";
import { Fetchers } from "./fetch.ts";
import type { SimCluster } from "./forced_quorum.ts";
import { JoinCommand } from "./join_command.ts";
import { loseBoth } from "./losses.ts";
import { failOver, indexOf } from "./prediction.ts";
import { compactPositions, type Transaction } from "./transactions.ts";

const failover = /^xenon cluster failover --to (\w+)( --allow-data-loss)?$/;
const retryMs = 250;
const limitMs = 12_000;

function goalOf(fix: string): JoinGoal {
  return { replace: fix.split(" ")[3], discardData: fix.includes("--discard-data") };
}

export class Commands {
  /** The server on which a new cluster was started, or that a backup has to be restored. */
  outcome: FakeServer | "restore" | null = null;
  /** The rows of servers whose advice was to apply their transactions to the primary. */
  readonly copiedByHand = new Set<Transaction>();
  readonly join: JoinCommand;
  /** Unused hosts, which are down. Without one, a new host gets the address of a lost one. */
  spares: number[] = [];
  /** Each join that succeeds is repeated, and must then change nothing. */
  runsTwice = false;
  /** Whether a fault has struck since the operator read the advice. */
  isDisturbed = false;
  readonly log: string[] = [];
  readonly #cluster: SimCluster;
  readonly #fetchers: Fetchers;

  constructor(cluster: SimCluster) {
    this.#cluster = cluster;
    this.join = new JoinCommand(cluster);
    this.#fetchers = new Fetchers(cluster);
    this.#fetchers.start();
  }

  /** As the checks of `join` and `cluster failover`. A stopped server that can start leaves a plan open. */
  demandAccepted({ node, fix = "" }: Advice, gathered: Gathered): void {
    const refuse = (why: unknown) =>
      new Violation("predicted", `${fix} is refused: ${JSON.stringify(why)}`);
    if (fix.startsWith("xenon join")) {
      const index = indexOf(this.#cluster, node);
      // The dry run needs the host.
      const last = this.#cluster.agents[index]!.alive && this.join.plan(index, goalOf(fix)).at(-1);
      if (last && last.kind === "refuse" && last.obstacle.name !== "data_foreign") {
        throw refuse(last);
      }
      if (node === gathered.view.witness && !fix.endsWith("--witness")) throw refuse("a witness");
    }
    const [, to, forced] = failover.exec(fix) ?? [];
    if (to === undefined) return;
    const { agents, servers } = this.#cluster;
    const led = leaderObstacle(gathered, to);
    if (led?.kind === "led") throw refuse(led.state);
    if (servers.some(({ index, alive, damage }) => !alive && !damage && agents[index]!.alive)) {
      return;
    }
    const agent = agents[indexOf(this.#cluster, to)]!;
    const replies = this.#fetchers.inventory(agent);
    const assessment = assess(agent.config, agent.config.id, replies);
    if (assessment === null) throw refuse("it knows no cluster");
    const { electable, refused } = assessment;
    const sources = fetchSources(agent.config, { replies, assessment }, true);
    if (!forced && sources.some(({ id }) => !servers[indexOf(this.#cluster, id)]!.damage)) return;
    const known = { electable, refused: refused && { message: "" }, silent: [], lost: "" };
    const inventory = known as unknown as FailoverInventory;
    const goal = { to, allowDataLoss: forced !== undefined };
    const decision = decideFailover(goal, { inventory, gathered, neededFetch: false });
    if ("obstacle" in decision) throw refuse([decision.obstacle.kind, refused]);
  }

  run({ node, name, fix = "", message }: Advice, { view }: Gathered): void {
    const { agents, servers, hosts } = this.#cluster;
    const index = indexOf(this.#cluster, node);
    const [, to, forced] = failover.exec(fix) ?? [];
    const [, minimum] = /raft.min-acknowledgements (\d)/.exec(fix) ?? [];
    if (to !== undefined) {
      const target = { index: indexOf(this.#cluster, to), forced: forced !== undefined };
      return failOver(this.#cluster, this.#fetchers, target);
    }
    if (minimum !== undefined) {
      for (const { config } of fix.includes("--cluster") ? agents : [agents[index]!]) {
        Object.assign(config, { minAcknowledgements: Number(minimum) });
      }
    } else if (fix === "xenon cluster resume") hosts.operators.report("pause", index, 0);
    else if (fix.endsWith("xenon mysql start")) this.#restart(index);
    else if (name === "cluster_lost") this.outcome = fix === "" ? "restore" : servers[index]!;
    else if (fix.startsWith("xenon join --replace")) this.#join(this.#hostFor(index), goalOf(fix));
    else if (fix.startsWith("xenon cluster add")) this.#add(index);
    else if (fix.startsWith("xenon cluster remove")) this.#remove(index);
    else if (name === "voters_few") {
      // A new server takes the address of an evicted one, and a witness comes last.
      const { index } = agents.find(({ config, isWitness }) =>
        !view.members.includes(config.id) && (!isWitness || view.voters.length > 1)
      )!;
      const begun = [...this.join.progress.keys()].find((one) =>
        agents[one]!.alive && !view.voters.includes(agents[one]!.config.id) &&
        this.join.plan(one, {}).at(-1)?.kind === "finish"
      );
      this.#join(begun ?? this.#hostFor(index), {});
    } else if (fix.includes("rebuildme") || name === "only_copy") {
      if (/apply|copy these/.test(message)) {
        const { binlog, relay } = servers[index]!;
        for (const row of [...binlog, ...relay]) this.copiedByHand.add(row);
      }
      this.#rebuild(index);
    } else throw new Violation("predicted", `the model lacks the command ${fix}`);
  }

  #restart(index: number): void {
    const { hosts } = this.#cluster;
    hosts.stopServer(index, "killed");
    hosts.startServer(index);
  }

  /** The member itself if it runs, else a host that has begun to replace it, else a new one. */
  #hostFor(member: number): number {
    const { hosts, agents, clock } = this.#cluster;
    const { config: { id }, isWitness, alive, disk } = agents[member]!;
    const isAlike = (one: number) => agents[one]!.isWitness === isWitness;
    const begun = [...this.join.progress].find(([one, { replace = id }]) =>
      agents[one]!.alive && isAlike(one) && replace === id
    );
    if (alive && memberOf(disk.membership, id)) return member;
    if (begun !== undefined) return begun[0];
    const index = alive ? member : this.spares.find(isAlike) ?? member;
    this.spares = this.spares.filter((spare) => spare !== index);
    if (!alive) {
      if (index === member) loseBoth(this.#cluster, index, 10);
      hosts.returnLost([index]);
      clock.run(clock.now + 500);
    }
    this.join.progress.set(index, { contacts: [], prepared: false });
    return index;
  }

  /** Without a further fault, an advised join must finish, at most with the option that it names. */
  #join(index: number, goal: JoinGoal): void {
    this.isDisturbed = false;
    let end = this.join.run(index, goal, this.log);
    if (typeof end === "object" && end.name === "data_foreign") {
      end = this.join.run(index, { ...goal, discardData: true }, this.log);
    }
    if (end !== "finished") {
      if (this.isDisturbed) return;
      throw new Violation("predicted", `join has not finished: ${JSON.stringify(end)}`);
    }
    if (!this.runsTwice) return;
    const again = this.join.plan(index, goal).map(({ kind }) => kind).join();
    if (again !== "startAgent,finish") throw new Violation("predicted", `join repeats ${again}`);
  }

  #remove(index: number): void {
    const { hosts, agents } = this.#cluster;
    this.#until("a removal", (leader) => {
      hosts.operators.report("remove", index, 0);
      return memberOf(leader.disk.membership, agents[index]!.config.id) === undefined;
    });
  }

  #add(index: number): void {
    const { hosts, agents, servers } = this.#cluster;
    const { config, isWitness } = agents[index]!;
    const primary = servers.find(({ writable }) => writable);
    if (!isWitness && primary && !primary.canServe(servers[index]!)) {
      throw new Violation(
        "predicted",
        `${config.id} cannot be added: it lacks purged transactions`,
      );
    }
    this.#until(`the addition of ${config.id}`, (leader) => {
      const { kind } = memberOf(leader.disk.membership, config.id) ?? {};
      // A witness gets its vote only once there are two servers.
      if (kind !== undefined) return kind !== "learner" || isWitness;
      const own = servers[index]!.position.text();
      if (!compactPositions.contains(servers[leader.index]!.position.text(), own)) {
        throw new Violation("predicted", `${config.id} cannot be added: it has other transactions`);
      }
      hosts.operators.report(isWitness ? "addWitness" : "add", index, 0);
      return false;
    });
  }

  #rebuild(index: number): void {
    const { hosts, servers } = this.#cluster;
    this.#suspendWrites();
    this.#until("a copy", (leader) => {
      const primary = servers[leader.index]!;
      const replica = [...primary.downstream].map((one) => one.replica)
        .find((one) => one.index !== index);
      // A copy waits for its donor's commits.
      if (replica === undefined && primary.writable && primary.commitsWait) return false;
      servers[index]!.damage = null;
      hosts.rebuild(index, replica ?? primary);
      return true;
    });
    this.#until("the start of the copy", () => servers[index]!.alive);
  }

  /** A command asks for this if commits wait only because of `min-acknowledgements`. */
  #suspendWrites(): void {
    const { hosts, servers } = this.#cluster;
    this.#until("a lower wait count", (leader) => {
      const { disk } = leader;
      const { semiSyncClients } = servers[leader.index]!;
      const mayHelp = semiSyncClients === reducedCount(disk, 0);
      if (!mayHelp || semiSyncClients >= waitCount(disk)) return true;
      hosts.operators.suspendWrites(leader);
      return false;
    });
  }

  /** Repeats `attempt` with the current leader until it returns true. */
  #until(what: string, attempt: (leader: SimAgent) => boolean): void {
    const { clock, agents } = this.#cluster;
    for (let ms = 0; ms < limitMs; ms += retryMs) {
      const leader = agents.filter(({ state }) => state?.role === "leader")
        .sort((one, other) => other.disk.term - one.disk.term)[0];
      if (leader !== undefined && attempt(leader)) return;
      clock.run(clock.now + retryMs);
    }
    throw new Violation("predicted", `the command does not get past ${what}`);
  }
}
