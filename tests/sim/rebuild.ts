/** A rebuild in progress, as `backup/rebuild/steps.ts` runs it. The agent keeps running without a server. */
import { confirmedBound } from "../../raft/data/rebuild.ts";
import type { Position } from "../../raft/model/types.ts";
import type { SimAgent } from "./agent.ts";
import type { FakeServer } from "./fake_mysql.ts";
import type { Fault, FaultWorld } from "./faults.ts";
import type { SimCluster } from "./forced_quorum.ts";
import type { Random } from "./random.ts";
import { compactPositions, TransactionSet } from "./transactions.ts";

type World = Pick<SimCluster, "clock" | "network" | "agents" | "servers" | "hosts">;

const rebuildPart = 0.15;
const confirmEveryMs = 50;

/** Rebuilds, often with a failure of the primary during or just after the copy. */
export function drawRebuilds(random: Random, world: FaultWorld): readonly Fault[] {
  if (!random.chance(rebuildPart)) return [];
  return Array.from({ length: 1 + random.below(3) }).flatMap((): Fault[] => {
    const at = random.between(2_000, world.untilMs - 3_000);
    const forMs = random.between(100, 2_500);
    const when = { at, on: null, count: 1 };
    const rebuild: Fault = { kind: "rebuild", when, node: random.below(7), other: 0, forMs };
    const failure: Fault = {
      kind: random.pick(["powerLoss", "isolate", "serverCrash"]),
      when: { ...when, at: at + random.between(0, 1.5 * forMs) },
      node: "leader",
      other: 0,
      forMs: random.between(1_000, 5_000),
    };
    return random.chance(0.7) ? [rebuild, failure] : [rebuild];
  });
}

/** Checks, stops a replica's server, and starts a copy or the old data after `copyMs`. */
export function rebuild(world: World, index: number, copyMs: number): void {
  const leader = leaderOf(world, index);
  if (leader === undefined) return;
  const wanted = (world.servers[leader.index] as FakeServer).executed.text();
  world.clock.after(copyMs / 4, () => replace(world, index, { wanted, copyMs }));
}

function leaderOf({ agents }: World, index: number): SimAgent | undefined {
  const { state, isWitness } = agents[index] as SimAgent;
  const known = state?.role === "follower" && !isWitness ? state.leader : null;
  return agents.find(({ config }) => config.id === known?.id);
}

function replace(
  world: World,
  index: number,
  { wanted, copyMs }: { readonly wanted: Position; readonly copyMs: number },
): void {
  const { clock, agents, servers, hosts } = world;
  const agent = agents[index] as SimAgent;
  const server = servers[index] as FakeServer;
  const { run } = agent;
  const leader = leaderOf(world, index);
  if (leader === undefined || servers.some(({ damage }) => damage !== null)) return;
  // As for a broken server, nothing starts it.
  server.damage = "broken";
  hosts.stopServer(index, "killed");
  const end = (donor?: FakeServer) => {
    if (donor !== undefined && agent.run === run) server.rebuildFrom(donor);
    server.damage = null;
    hosts.startServer(index);
  };
  askBound(world, { index, leader }, (bound) => {
    if (bound === "failed" || agent.run !== run) return end();
    if (bound !== null) agent.handle({ kind: "rebuilding", bound });
    clock.after(copyMs, () => end(donorOf(world, wanted)));
  });
}

/** A replica is preferred, as by `backup/physical/donor.ts`. */
function donorOf({ agents, servers }: World, wanted: Position): FakeServer | undefined {
  const donors = servers.filter(({ index, alive, hung, executed }) =>
    alive && !hung && !agents[index]?.isWitness &&
    compactPositions.contains(executed.text(), wanted)
  );
  return donors.find(({ openedFor }) => openedFor === null) ?? donors[0];
}

/** As the call `copy.position` does. */
function askBound(
  { clock, network, servers }: World,
  { index, leader }: { readonly index: number; readonly leader: SimAgent },
  then: (bound: Position | null | "failed") => void,
): void {
  clock.after(network.delay(index, leader.index), () => {
    const { alive, hung, binlog } = servers[leader.index] as FakeServer;
    if (!alive || hung) return then("failed");
    const read = { logged: TransactionSet.of(binlog).text(), since: leader.localNow() };
    const { config, run } = leader;
    const confirm = () => {
      const cut = network.isCut(index, leader.index) || network.isCut(leader.index, index);
      if (cut || leader.run !== run || leader.state === null) return then("failed");
      const bound = confirmedBound(config, leader.state, read);
      const late = leader.localNow() - read.since >= config.electionMs;
      if (bound !== null || late) return then(bound);
      clock.after(confirmEveryMs, confirm);
    };
    confirm();
  });
}
