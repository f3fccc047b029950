/** The primary has rows that are in no binary log; see raft/data/unlogged.ts. */
import { nextLosses } from "../../agent/diagnosis/cluster/prediction.ts";
import { requiredUnlogged } from "../../raft/data/unlogged.ts";
import type { Event } from "../../raft/model/event.ts";
import { memberOf, otherVoters, quorum } from "../../raft/model/quorum.ts";
import { hasStored } from "../../raft/roles/peer_status.ts";
import type { SimAgent } from "./agent.ts";
import { Violation } from "./checkers.ts";
import type { FakeServer } from "./fake_mysql.ts";
import type { SimCluster } from "./forced_quorum.ts";
import type { InjectedBug } from "./injected.ts";
import { withDisk, withEvents } from "./injected_core.ts";
import { followAdvice, gather, writesAfterSettling } from "./prediction.ts";
import { threeVoters } from "./shape.ts";
import type { RunOptions } from "./world.ts";

const rows = { firstAt: 1, changedAt: 1, tables: ["shop.item"] };
const checkEveryMs = 5;

/** Whether this leader knows that every later election sees its record. */
function hasConfirmed({ config, state }: SimAgent): boolean {
  const list = state?.durable.membership ?? null;
  if (state?.role !== "leader" || list === null || requiredUnlogged(list) === null) return false;
  const stored = otherVoters(list, config.id).filter((id) =>
    state.replies[id]?.refused === null && hasStored(config, state, id, list)
  );
  return !list.unsettled && stored.length >= quorum(list).k;
}

/** Checks the rule until the result is called. */
function watch({ clock, agents, servers }: SimCluster): () => void {
  let confirmedTerm = Infinity;
  let isOver = false;
  const check = () => {
    if (isOver) return;
    for (const agent of agents) {
      const term = agent.state?.durable.term ?? 0;
      if (hasConfirmed(agent)) confirmedTerm = Math.min(confirmedTerm, term);
      const list = agent.state?.durable.membership ?? null;
      // A host that joins after the end of the record is a copy of a member.
      for (const { config, index } of list?.unlogged?.ended ? agents : []) {
        if (memberOf(list, config.id) === undefined) servers[index]!.unlogged = rows;
      }
      const lacks = servers[agent.index]?.unlogged === null;
      if (agent.state?.role === "leader" && term > confirmedTerm && lacks) {
        throw new Violation("unloggedKept", `${agent.config.id} leads without the unlogged rows`);
      }
    }
    clock.after(checkEveryMs, check);
  };
  check();
  return () => isOver = true;
}

/** Any faults. Writes may stay down, because no operator copies the rows. */
const amongFaults: RunOptions = {
  forcesFailover: false,
  dissolves: true,
  extend({ cluster, random, faultsEndMs }) {
    const { clock, servers } = cluster;
    const write = () => {
      const primary = servers.find(({ writable }) => writable);
      if (primary === undefined) return void clock.after(100, write);
      for (const server of servers) {
        if (server === primary || random.chance(0.3)) server.unlogged = rows;
      }
    };
    clock.after(random.between(1_500, faultsEndMs / 2), write);
    watch(cluster);
  },
};

type Steps = (
  cluster: SimCluster,
  scene: { primary: FakeServer; replica: FakeServer; endRule: () => void },
) => void;

/** Runs the steps in a calm cluster, whose primary alone has the rows. */
function afterDump(steps: Steps): RunOptions {
  return {
    ...{ shape: { ...threeVoters, careful: true }, faults: [], lossless: true },
    ...{ priorities: false, forcesFailover: false },
    afterRecovery(cluster) {
      const { servers, clock } = cluster;
      const primary = servers.find(({ writable }) => writable)!;
      const replica = servers.find((server) => server !== primary)!;
      const endRule = watch(cluster);
      primary.unlogged = rows;
      clock.run(clock.now + 1_000);
      steps(cluster, { primary, replica, endRule });
    },
  };
}

function demandPrimary(cluster: SimCluster, server: FakeServer): void {
  if (writesAfterSettling(cluster) && server.writable) return;
  throw new Violation("liveness", "the server with the unlogged rows is not the primary");
}

function demandPrediction(cluster: SimCluster, { index }: FakeServer, then: string): void {
  const id = cluster.agents[index]?.config.id;
  const loss = nextLosses(gather(cluster)).find(({ node }) => node === id);
  if (loss?.then !== then) throw new Violation("predicted", `${loss?.then} instead of ${then}`);
}

const crash = afterDump((cluster, { primary, replica }) => {
  cluster.hosts.operators.report("takeover", replica.index, 0);
  demandPrimary(cluster, primary);
  cluster.hosts.stopServer(primary.index, "killed");
  demandPrimary(cluster, primary);
});

const lostHost = afterDump((cluster, { primary, endRule }) => {
  demandPrediction(cluster, primary, "writes_down");
  cluster.hosts.lose(primary.index);
  writesAfterSettling(cluster);
  endRule();
  followAdvice(cluster);
});

/** The replica without the rows has the last writes. */
const oneCopy = afterDump((cluster, { primary, replica }) => {
  const { clock, network, hosts } = cluster;
  replica.unlogged = rows;
  clock.run(clock.now + 1_000);
  demandPrediction(cluster, primary, "another_leads");
  network.cut(primary.index, replica.index, "all");
  clock.run(clock.now + 300);
  hosts.lose(primary.index);
  writesAfterSettling(cluster);
  followAdvice(cluster);
  demandPrimary(cluster, replica);
});

export const unloggedProfiles = {
  unloggedAmongFaults: amongFaults,
  unloggedCrash: crash,
  unloggedLostHost: lostHost,
  unloggedOneCopy: oneCopy,
} satisfies Record<string, RunOptions>;

function withView(event: Event, unlogged: typeof rows): Event {
  return event.kind === "server" ? { ...event, view: { ...event.view, unlogged } } : event;
}

export const unloggedBugs: readonly InjectedBug[] = [
  {
    name: "every server claims the unlogged rows that the member list names",
    options: {
      ...lostHost,
      core: withEvents((event, { durable }) =>
        durable.membership?.unlogged ? withView(event, rows) : event
      ),
    },
    foundBy: ["unloggedKept", "predicted"],
    seedsMax: 5,
  },
  {
    name: "a restart forgets the unlogged rows in the member list",
    options: {
      ...amongFaults,
      core: withDisk((durable) => {
        if (durable.membership === null) return durable;
        const { unlogged: _, ...membership } = durable.membership;
        return { ...durable, membership };
      }),
    },
    foundBy: ["unloggedKept"],
    seedsMax: 300,
  },
  {
    name: "a server that has copied the unlogged rows does not report them",
    options: {
      ...oneCopy,
      core: withEvents((event, { role }) =>
        role === "leader" ? event : withView(event, { ...rows, firstAt: 0 })
      ),
    },
    foundBy: ["predicted"],
    seedsMax: 5,
  },
];
