/**
 * The primary returns to a snapshot of its disk, or of its disk and memory; see raft/data/reverted.ts.
 * GTIDs may then be reused, so these runs compare rows.
 */
import { checkData } from "../../agent/diagnosis/checks/data.ts";
import { isLowered } from "../../raft/model/quorum.ts";
import { isLeading } from "../../raft/model/state.ts";
import type { SimAgent } from "./agent.ts";
import { Violation } from "./checkers.ts";
import type { FakeServer } from "./fake_mysql.ts";
import type { SimCluster } from "./forced_quorum.ts";
import { followAdvice, followSetting, writesAfterSettling } from "./prediction.ts";
import type { Random } from "./random.ts";
import { threeVoters } from "./shape.ts";
import type { Transaction } from "./transactions.ts";
import { nameOf } from "./view.ts";
import type { RunOptions } from "./world.ts";
import { zoneShape } from "./zones.ts";

const layouts = {
  three: threeVoters,
  pair: zoneShape(1),
  pairWaiting: { ...zoneShape(1), minAcknowledgements: 1 },
  zones: zoneShape(2),
};

/** What happens to the replicas. Without a witness or a replica that has heard of them, writes can be lost. */
const fates = [
  "reachable",
  /** One replica misses the writes since the snapshot, and is back for the revert. */
  "oneBehind",
  /** All of them do. With a minimum of 0, only the primary has those writes. */
  "allBehind",
  /** The others miss the writes, and the replica that has them is down during the revert. */
  "returnsLater",
] as const;

export interface RevertPlan {
  readonly memory: boolean;
  readonly paused: boolean;
  readonly fate: typeof fates[number];
  /** The agents of the other members restart during the revert, so only their disks count. */
  readonly restarts: boolean;
  /** The lost writes are too recent for the heard records on disk. */
  readonly recent: boolean;
  /** The primary changes again before a replica that was down returns. */
  readonly changesAgain: boolean;
  /** The hosts of the other members restart too. */
  readonly losesPower: boolean;
}

/** The parts of the plan that are not given are drawn. */
export function revertRun(
  layout: keyof typeof layouts,
  given: Partial<RevertPlan> = {},
): RunOptions {
  let revert: Revert;
  return {
    shape: layouts[layout],
    ...{ priorities: false, forcesFailover: false, rebuilds: false, lossless: true },
    ...{ faults: [], faultsEndMs: 1_000, ignoresLeases: true },
    extend({ cluster, random }) {
      const fate = random.pick(fates);
      // Without a witness, nothing tells such a primary in time; see docs/snapshots.md.
      const isUndetectable = layout === "three" && fate === "returnsLater";
      const plan = {
        fate,
        memory: random.chance(0.5) && !isUndetectable,
        paused: random.chance(0.6),
        restarts: random.chance(0.3),
        ...{ recent: false, changesAgain: false, losesPower: false },
        ...given,
      };
      revert = new Revert(cluster, random, plan);
    },
    afterRecovery: () => revert.run(),
  };
}

/** Without a revert: a replica receives commits that wait for a second one, and then loses its connection. */
const replicaHasWaitingCommits: RunOptions = {
  ...{ shape: { hosts: 5, founders: 5, idle: [] }, faults: [], lossless: true, faultsEndMs: 1_000 },
  ...{ priorities: false, forcesFailover: false },
  afterRecovery({ servers, hosts, network, clock }) {
    const primary = servers.find(({ writable }) => writable)!;
    const [replica, ...others] = servers.filter((server) => server !== primary);
    hosts.operators.keepsPause = true;
    hosts.operators.report("pause", primary.index, 600_000);
    for (const { index } of others) hosts.lose(index);
    clock.run(clock.now + 1_000);
    network.firewalls.add("cutMysqlPort", { client: replica!.index, host: primary.index });
    clock.run(clock.now + 5_000);
  },
};

/** Without a revert: an empty transaction waits on a fenced primary, and a voter has received it. */
const candidateHasWaitingCommit: RunOptions = {
  ...{ shape: { hosts: 5, founders: 5, idle: [] }, faults: [], lossless: true, faultsEndMs: 1_000 },
  ...{ priorities: false, forcesFailover: false, rewinds: false },
  afterRecovery({ servers, hosts, clock }) {
    const primary = servers.find(({ writable }) => writable)!;
    const [, ...others] = servers.filter((server) => server !== primary);
    for (const { index } of others) hosts.lose(index);
    clock.run(clock.now + 5_000);
    primary.setSemiSync(true, 2);
    primary.commitEmpty();
    clock.run(clock.now + 5_000);
  },
};

const awayFromDisk = { memory: false, fate: "returnsLater" } as const;
const inPowerFailure = { memory: false, fate: "oneBehind", losesPower: true } as const;

export const revertProfiles = {
  candidateHasWaitingCommit,
  replicaHasWaitingCommits,
  revertedPrimary: revertRun("three"),
  revertedUnheard: revertRun("three", { ...awayFromDisk, recent: true }),
  revertedInPowerFailure: revertRun("three", { ...inPowerFailure, recent: true, restarts: false }),
  revertedTwoTermsAgo: revertRun("three", { ...awayFromDisk, changesAgain: true, paused: false }),
  revertedPair: revertRun("pair"),
  revertedWaitingPair: revertRun("pairWaiting"),
  revertedZones: revertRun("zones"),
} satisfies Record<string, RunOptions>;

/** A heard record is this much older than the last commit, including its way to the witness's disk. */
const unheardMs = 1_500;

class Revert {
  readonly #cluster: SimCluster;
  readonly #random: Random;
  readonly #plan: RevertPlan;
  /** When each row was acknowledged. */
  readonly #acknowledged = new Map<Transaction, number>();
  #revertedAt = Infinity;

  constructor(cluster: SimCluster, random: Random, plan: RevertPlan) {
    this.#cluster = cluster;
    this.#random = random;
    this.#plan = plan;
    let rows = 0;
    for (const server of cluster.servers) {
      const { onAcknowledged } = server;
      server.onNumbered = (transaction) => Object.assign(transaction, { row: ++rows });
      server.onAcknowledged = (session) => {
        onAcknowledged(session);
        if (session.transaction) this.#acknowledged.set(session.transaction, cluster.clock.now);
      };
    }
  }

  run(): void {
    try {
      this.#run();
    } catch (error) {
      if (error instanceof Violation) error.message += ` (${JSON.stringify(this.#plan)})`;
      throw error;
    }
  }

  #run(): void {
    const { clock, hosts, agents, servers, checkers } = this.#cluster;
    const { memory, paused, fate, restarts, recent, changesAgain, losesPower } = this.#plan;
    const wait = (min: number, max: number) =>
      clock.run(clock.now + this.#random.between(min, max));
    const primary = agents.find(({ state }) => state !== null && isLeading(state))!;
    const server = servers[primary.index]!;
    const replicas = agents.filter((agent) => agent !== primary && !agent.isWitness);
    const [first, ...rest] = replicas.map(({ index }) => index) as [number, ...number[]];
    const keeps = rest.length > 1 ? [first, rest[0]!] : [first];
    const behind = {
      reachable: [],
      oneBehind: rest.slice(-1),
      allBehind: [first, ...rest],
      returnsLater: rest.slice(-1),
    }[fate];
    hosts.operators.keepsPause = true;
    if (paused) hosts.operators.report("pause", primary.index, 600_000);
    wait(500, 1_500);
    const cut = (action: "cut" | "restore") => {
      for (const index of behind) this.#cluster.network[action](primary.index, index, "all");
    };
    const cutsFirst = fate !== "allBehind" || primary.config.minAcknowledgements > 0 ||
      this.#random.chance(0.5);
    if (!cutsFirst) cut("cut");
    wait(0, 2_000);
    while (server.commitsWait || primary.isBusy) wait(0.1, 1);
    const restoreServer = server.snapshot();
    const restoreAgent = primary.snapshot();
    const restoreMemory = server.snapshotMemory();
    if (cutsFirst) cut("cut");
    if (recent) wait(50, 400);
    else wait(3_000, 5_000);

    const term = primary.disk.term;
    hosts.lose(primary.index);
    this.#revertedAt = clock.now;
    cut("restore");
    if (fate === "returnsLater") { for (const index of keeps) hosts.lose(index); }
    const others = agents.filter((agent) => agent !== primary && agent.alive);
    if (losesPower) { for (const { index } of others) hosts.powerLoss(index, 30); }
    if (restarts) { for (const agent of others) agent.crash(); }
    wait(50, this.#random.pick([300, 3_000]));
    if (restarts) { for (const agent of others) agent.boot(); }
    // A member whose server has not been polled yet is as good as down.
    if (losesPower) wait(2_000, 3_000);
    restoreServer();
    checkers.reverted(primary.index);
    if (memory) restoreMemory();
    restoreAgent(memory);
    hosts.returnLost([primary.index]);
    if (fate === "returnsLater") {
      wait(2_000, 8_000);
      if (changesAgain) this.#restartPrimary();
      hosts.returnLost();
    }
    this.#demandOutcome(primary, term);
  }

  /** The primary first reuses all lost GTIDs. */
  #restartPrimary(): void {
    const { clock, hosts, servers } = this.#cluster;
    clock.run(clock.now + 10_000);
    const primary = servers.find(({ writable }) => writable);
    if (primary !== undefined) hosts.crashServer(primary.index, 300);
    clock.run(clock.now + 8_000);
  }

  #demandOutcome(reverted: SimAgent, term: number): void {
    const cluster = this.#cluster;
    const { agents, servers, hosts } = cluster;
    const isSaved = this.#plan.fate === "reachable" || this.#plan.fate === "oneBehind";
    const leader = () => agents.find(({ state }) => state?.role === "leader");
    const hasLeader = () => (writesAfterSettling(cluster), leader() !== undefined);
    const forced = !hasLeader();
    if (isSaved && isLowered(reverted.disk) && reverted.disk.term > term) {
      throw new Violation("rowsKept", "the reverted server has lowered its wait count");
    }
    // After a power failure, no copy may be complete.
    if (forced && isSaved && !this.#plan.losesPower) {
      throw new Violation("liveness", "the complete copy was not elected");
    }
    if (forced) followAdvice(cluster, undefined, hasLeader);
    const primary = servers[leader()!.index]!;
    this.#demandRows(primary, { isSaved, forced });
    // That advice also asks for a comparison, which finds the replicas that got a reused GTID.
    const verifies = reverted.disk.reverted?.wasWritable === true;
    // A rebuild needs a donor that can commit.
    if (!writesAfterSettling(cluster)) followSetting(cluster);
    for (const { index, state } of agents) {
      const differs = verifies && foreignRow(primary, servers[index]!) !== undefined;
      if (state?.role === "follower" && (state.invalid || differs)) hosts.rebuild(index, primary);
    }
    if (!writesAfterSettling(cluster)) throw new Violation("liveness", "writes did not return");
    for (const server of servers) {
      const row = foreignRow(servers[leader()!.index]!, server);
      if (row === undefined) continue;
      const who = nameOf(server.index);
      throw new Violation("rowsKept", `${who} has another row for ${row.origin}${row.number}`);
    }
  }

  /** A row that the primary lacks must be reported by a server that has it, or by a forced failover. */
  #demandRows(
    primary: FakeServer,
    { isSaved, forced }: Record<"isSaved" | "forced", boolean>,
  ): void {
    const { agents, servers } = this.#cluster;
    const keepsRows = (agent: SimAgent) =>
      [...checkData(agent.config, agent.state!, "")].some(({ name }) => name === "only_copy");
    for (const [row, at] of this.#acknowledged) {
      if (hasRow(primary, row)) continue;
      const holders = agents.filter(({ index }) => hasRow(servers[index]!, row));
      const isUnheard = at > this.#revertedAt - unheardMs;
      const isInvalid = ({ state }: SimAgent) => state?.role === "follower" && !!state.invalid;
      // Without a copy, the row was only in a relay log that a power failure has shortened.
      const mayBeGone = this.#plan.losesPower && holders.length === 0;
      const mustBeSaved = isSaved && at <= this.#revertedAt && !mayBeGone;
      // Under another primary, unheard rows look like unacknowledged ones, which a rebuild saves.
      const isUnknown = holders.length === 0 && forced || isUnheard && holders.every(isInvalid);
      if (!mustBeSaved && (isUnknown || holders.some(keepsRows))) continue;
      const lost = `the primary lacks the acknowledged row of ${row.origin}${row.number}`;
      throw new Violation("rowsKept", mustBeSaved ? lost : `${lost}, and no member reports it`);
    }
  }
}

const rowsByLog = new WeakMap<readonly Transaction[], { length: number; rows: Set<unknown> }>();

/** A server also has what its relay log holds. */
function hasRow({ binlog, relay }: FakeServer, { row }: Transaction): boolean {
  if (rowsByLog.get(binlog)?.length !== binlog.length) {
    rowsByLog.set(binlog, { length: binlog.length, rows: new Set(binlog.map((one) => one.row)) });
  }
  return rowsByLog.get(binlog)!.rows.has(row) || relay.some((one) => one.row === row);
}

function foreignRow(primary: FakeServer, replica: FakeServer): Transaction | undefined {
  return replica.binlog.find((transaction) => !hasRow(primary, transaction));
}
