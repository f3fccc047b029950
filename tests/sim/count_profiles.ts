/** Fault profiles for the wait count of a pair, and for semi-sync sessions that are not a voter's. */
import {
  type Dump,
  firstOutsiders,
  type Outsiders,
  surplusOf,
  withDumps,
  withPoll,
} from "../../raft/data/outsiders.ts";
import { waitCount } from "../../raft/model/quorum.ts";
import type { NodeId } from "../../raft/model/types.ts";
import type { SimAgent } from "./agent.ts";
import { Violation } from "./checkers.ts";
import type { SimCluster } from "./forced_quorum.ts";
import { onClientCommit } from "./read_only.ts";
import type { ServerFaults } from "./server_faults.ts";
import { plainShape } from "./shape.ts";
import { nameOf } from "./view.ts";
import type { ExtendedRun, RunOptions } from "./world.ts";
import { demandWrites, within } from "./zone_profiles.ts";

/** Runs `then` on a healthy cluster of so many servers. */
function healthy(
  founders: number,
  then: (cluster: SimCluster, leader: SimAgent, run: ExtendedRun) => void,
): RunOptions {
  let extended: ExtendedRun;
  return {
    shape: { ...plainShape, hosts: founders, founders, idle: [], careful: true },
    ...{ priorities: false, forcesFailover: false, lateWitnesses: false, rewinds: true },
    ...{ faults: [], lossless: true, faultsEndMs: 1000 },
    extend: (run) => void (extended = run),
    afterRecovery: (cluster) =>
      then(cluster, cluster.agents.find(({ state }) => state?.role === "leader")!, extended),
  };
}

function demandSemiSync(cluster: SimCluster): void {
  onClientCommit(cluster, ({ index, semiSync }) => {
    if (semiSync.on || cluster.agents[index]!.config.minAcknowledgements === 0) return;
    throw new Violation("countKept", `${nameOf(index)} committed without semi-sync`);
  });
}

function shrinksToPair(cluster: SimCluster, leader: SimAgent): void {
  const { hosts, clock } = cluster;
  const replica = (leader.index + 1) % 3;
  const third = (leader.index + 2) % 3;
  demandSemiSync(cluster);
  hosts.lose(third);
  hosts.operators.report("remove", third, 0);
  within(cluster, 10, "the removal", () => leader.disk.membership?.members.length === 2);
  clock.run(clock.now + 2000);
  hosts.operators.report("takeover", replica, 0);
  within(cluster, 10, "the switchover", () => cluster.servers[replica]!.writable);
  demandWrites(cluster);
}

/** The minimum falls while the replica is lost, and rises again before it is back. */
function minimumChanges(cluster: SimCluster, leader: SimAgent, { random }: ExtendedRun): void {
  const { hosts, clock } = cluster;
  const setMinimum = (minAcknowledgements: number) =>
    Object.assign(leader.config, { minAcknowledgements });
  const waits = () => waitCount(leader.disk) === 1;
  within(cluster, 10, "the first wait", waits);
  for (let round = 0; round < 3; round++) {
    hosts.lose(1 - leader.index);
    clock.run(clock.now + random.between(0, 2000));
    setMinimum(0);
    demandWrites(cluster);
    clock.run(clock.now + 1000);
    setMinimum(1);
    clock.run(clock.now + 2000);
    demandWrites(cluster);
    hosts.returnLost();
    // The next loss may interrupt the commit that verifies the count.
    const raises = () => leader.state?.role === "leader" && leader.state.change !== null;
    within(cluster, 10, "the higher count", () => waits() || round === 0 && raises());
  }
}

/** A replica of the leader's server that is no member, and what the agent does about it. */
class Outsider {
  condition: "acknowledges" | "hangs" | "gone" = "acknowledges";
  /** The polls after which commits waited for more than the voters' acknowledgements. */
  raises = 0;

  constructor({ cluster, flaws }: ExtendedRun, leader: SimAgent, identity: Partial<Dump> = {}) {
    const server = cluster.servers[leader.index]!;
    const { clock } = cluster;
    const login = { user: "", host: "", isBehind: false };
    const own = { ...login, id: 99, serverUuid: "outsider", accountOf: null, ...identity };
    let memory: Outsiders | null = null;
    const acknowledge = () => {
      if (this.condition === "acknowledges") server.acknowledge(own.id, server.binlog.length);
      clock.after(5, acknowledge);
    };
    const poll = () => {
      const { state, config } = leader;
      if (state?.role !== "leader") return;
      const seen = {
        begunAt: leader.localNow(),
        k: waitCount(state.durable),
        waitForCount: server.semiSync.k,
        executed: server.executed.text(),
        owned: server.owned,
        commitsWait: server.commitsWait,
      };
      const before = memory ?? firstOutsiders(seen);
      const [next, ended] = withPoll(config, state, flaws.outsiders?.(before) ?? before, seen);
      if (ended.length > 0) this.condition = "gone";
      const dumps: Dump[] = [...server.downstream].map(({ replica: { index, origin } }) => (
        { ...login, id: index, serverUuid: origin, accountOf: nameOf(index) as NodeId }
      ));
      if (this.condition !== "gone") dumps.push(own);
      memory = withDumps(config, state, next, { dumps, at: leader.localNow() });
      const surplus = surplusOf(flaws.outsiders?.(memory) ?? memory);
      if (surplus > 0) this.raises++;
      server.setSurplus(surplus);
      clock.after(50, poll);
    };
    acknowledge();
    poll();
  }
}

/** The voters elect another primary, which must have every write that the first one confirms. */
function cutOff({ agents, network, clock }: SimCluster, leader: SimAgent, meanwhile = () => {}) {
  for (const { index } of agents) {
    network.cut(leader.index, index, "all");
    network.cut(index, leader.index, "all");
  }
  clock.run(clock.now + 100);
  meanwhile();
  clock.run(clock.now + 8000);
}

function partition(later: Outsider["condition"]): RunOptions {
  return healthy(3, (cluster, leader, run) => {
    const outsider = new Outsider(run, leader);
    demandWrites(cluster);
    cutOff(cluster, leader, () => void (outsider.condition = later));
  });
}

/** A clone takes over the session of a voter, which still answers heartbeats. */
function clonedVoter(when: "poll is current" | "poll is late" | "source is another"): RunOptions {
  return healthy(3, (cluster, leader, run) => {
    const original = (leader.index + 1) % 3;
    const server = cluster.servers[original]!;
    const { network, clock } = cluster;
    const isLate = when === "poll is late";
    server.pollIsLate = isLate;
    if (when === "source is another") server.polledAs = { receivingFrom: "elsewhere:3306" };
    const open = network.firewalls.add("cutMysqlPort", { client: original, host: leader.index });
    clock.run(clock.now + (isLate ? 200 : 4000));
    new Outsider(run, leader, { serverUuid: server.origin, accountOf: nameOf(original) as NodeId });
    if (isLate) clock.run(clock.now + run.random.between(2200, 2800));
    server.pollIsLate = false;
    clock.run(clock.now + 2000);
    server.polledAs = null;
    open();
    cutOff(cluster, leader);
  });
}

/** A voter reconnects, while `fault` keeps its agent from seeing that. */
function reconnectsUnseen(fault: Partial<ServerFaults>): RunOptions {
  return healthy(3, (cluster, leader, run) => {
    const voter = cluster.servers[(leader.index + 1) % 3]!;
    const { network, clock } = cluster;
    const outsider = new Outsider(run, leader);
    outsider.condition = "gone";
    const open = network.firewalls.add("cutMysqlPort", { client: voter.index, host: leader.index });
    clock.run(clock.now + 4000);
    Object.assign(voter, fault);
    outsider.raises = 0;
    open();
    within(cluster, 10, "the voter's new session", () => voter.upstream !== null);
    clock.run(clock.now + run.random.between(2200, 2800));
    if (outsider.raises > 0) {
      throw new Violation(
        "countKept",
        `the session of ${nameOf(voter.index)} raised the wait count`,
      );
    }
    Object.assign(voter, { pollIsLate: false, polledAs: null });
    demandWrites(cluster);
  });
}

export const countProfiles = {
  shrinksToPair: healthy(3, shrinksToPair),
  minimumChanges: healthy(2, minimumChanges),
  pairs: { shape: { ...plainShape, hosts: 3, founders: 2, idle: [], changes: true } },
  asynchronousPairs: {
    shape: {
      ...plainShape,
      hosts: 3,
      founders: 2,
      idle: [],
      changes: true,
      minAcknowledgements: 0,
    },
  },
  outsiderStays: partition("acknowledges"),
  outsiderLeaves: partition("gone"),
  outsiderHangs: healthy(2, (cluster, leader, run) => {
    const outsider = new Outsider(run, leader);
    demandWrites(cluster);
    outsider.condition = run.random.pick(["hangs", "hangs", "gone"] as const);
    demandWrites(cluster);
  }),
  clonedVoter: clonedVoter("poll is current"),
  clonedInLatePoll: clonedVoter("poll is late"),
  clonedBesideOtherSource: clonedVoter("source is another"),
  reconnectsInLatePoll: reconnectsUnseen({ pollIsLate: true }),
  reconnectsWithoutLogin: reconnectsUnseen({
    polledAs: { health: "unknown", receivingFrom: null },
  }),
} satisfies Record<string, RunOptions>;
