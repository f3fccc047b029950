/**
 * A standby of a plain server that falls behind it, by returning from a snapshot or by being replaced
 * with a lagging replica. After the faults, an operator runs `cluster follow --replace`. Each
 * transaction carries a row, so that the data is checked apart from the GTIDs.
 */
import { permanentlyLost } from "../../raft/sites/standby.ts";
import type { Access } from "../../raft/model/types.ts";
import type { SimAgent } from "./agent.ts";
import { Violation } from "./checkers.ts";
import type { FakeServer } from "./fake_mysql.ts";
import { primariesOf } from "./read_only.ts";
import { roundMs, standbyOf } from "./sites.ts";
import {
  compactPositions as positions,
  MARKER,
  SEED,
  type Transaction,
  TransactionSet,
} from "./transactions.ts";
import { incarnationOf } from "./procedures.ts";
import type { ExtendedRun } from "./world.ts";

const origin = "Plain";
/** An election and three rebuilds take longer than the usual recovery. */
const seedMs = 20_000;
const seedMarker = { origin: SEED, number: 1 };

export class PlainUpstream {
  readonly #run: ExtendedRun;
  readonly #log: Transaction[] = [];
  /** What a lagging replica has yet to apply. */
  #backlog: Transaction[] = [];
  #rows = 0;
  #downUntil = 0;
  #seeded = false;

  constructor(run: ExtendedRun) {
    const { cluster: { agents, clock }, random } = this.#run = run;
    for (const { disk, stateFile } of agents) {
      const access = { ...standbyOf(null), version: "0.1" };
      stateFile.reset({ ...disk, membership: disk.membership && { ...disk.membership, access } });
    }
    clock.after(random.between(6000, run.faultsEndMs), () => {
      const lost = this.#log.splice(random.below(this.#log.length));
      if (random.chance(0.5)) this.#backlog = lost;
      this.#downUntil = Math.min(clock.now + random.pick([0, 3000]), run.faultsEndMs);
    });
    this.#round();
  }

  readonly demandLife = (): void => {
    const { cluster } = this.#run;
    cluster.clock.run(this.#run.faultsEndMs + seedMs);
    // If another member wins the election, the seed is lost, and the divergence must stay known.
    const undone = this.#seeded &&
      !cluster.servers.some(({ executed }) => executed.has(seedMarker));
    if (undone && cluster.agents.every(({ disk }) => disk.membership?.access?.diverged)) return;
    const replicates = primariesOf(cluster).some(({ disk }) => !disk.membership?.access?.diverged);
    if (
      !replicates ||
      cluster.servers.some(({ executed }) =>
        Math.abs(this.#log.length - executed.count(origin)) > 10
      )
    ) {
      throw new Violation("liveness", "the standby does not replicate");
    }
    for (const server of cluster.servers) this.#demandRows(server);
  };

  #demandRows(server: FakeServer): void {
    const wrong = server.binlog.find((one) =>
      one.origin === origin && one.row !== this.#log[one.number - 1]?.row
    );
    if (wrong === undefined) return;
    throw new Violation(
      "standbyMatches",
      `${server.origin} has ${origin}${wrong.number} without its row`,
    );
  }

  #round(): void {
    const { cluster, core, faultsEndMs } = this.#run;
    const { clock, servers } = cluster;
    clock.after(roundMs, () => this.#round());
    this.#log.push(
      this.#backlog.shift() ?? { origin, number: this.#log.length + 1, row: ++this.#rows },
    );
    // A copy has no binary logs.
    for (const { executed, purged } of servers) {
      if (executed.has(seedMarker)) purged.add(seedMarker);
    }
    for (const agent of clock.now < this.#downUntil ? [] : primariesOf(cluster)) {
      const server = servers[agent.index] as FakeServer;
      const elected = agent.state?.durable.incarnation?.process === incarnationOf(server).process;
      if (!elected || !agent.state || !core.activeUpstream(agent.state)) continue;
      if (!server.alive || server.hung || server.commitsWait) continue;
      if (!agent.disk.membership?.access?.diverged) this.#replicate(agent, server);
      else if (server.executed.has(seedMarker)) this.#store(agent, {});
      else if (clock.now > faultsEndMs + 500 && !this.#seeded) this.#replace(agent, server);
    }
  }

  #replicate(agent: SimAgent, server: FakeServer): void {
    const logged = TransactionSet.of(this.#log).text();
    const lost = permanentlyLost({ positions }, server.executed.text(), {
      logged,
      origins: [origin],
    });
    const { number = 0, row } = server.binlog.findLast((one) => one.origin === origin) ?? {};
    const reused = row !== undefined && row !== this.#log[number - 1]?.row &&
      !this.#run.flaws.reuseUnnoticed;
    if (lost !== "" || reused) return this.#store(agent, { diverged: lost || "reused" });
    this.#demandRows(server);
    for (const transaction of this.#log.slice(number)) server.apply(transaction);
  }

  #store(agent: SimAgent, notes: Pick<Access, "diverged">): void {
    this.#run.cluster.hosts.operators.setAccess(
      agent,
      { access: { ...standbyOf(null), ...notes } },
      () => {},
    );
  }

  /** The state file stays. The other members are rebuilt once they cannot follow. */
  #replace(agent: SimAgent, server: FakeServer): void {
    const { cluster: { hosts, agents }, flaws } = this.#run;
    const { disk } = agent;
    if (agents.some((one) => one.disk.lastLeader?.term !== disk.term || one.disk.uncertain)) return;
    this.#seeded = true;
    hosts.operators.report("pause", 0, 60_000);
    // The recovery from the faults would end the pause.
    hosts.operators.enableAll = () => {};
    const kept = server.binlog.filter((one) =>
      one.origin === MARKER ||
      (flaws.seedKeepsGtids && one.origin === origin && one.number > this.#log.length)
    ).map(({ origin, number }) => ({ origin, number }));
    hosts.rebuild(agent.index, server);
    agent.stateFile.reset(disk);
    server.binlog = [...this.#log, ...kept, seedMarker];
    server.executed = TransactionSet.of(server.binlog);
  }
}
