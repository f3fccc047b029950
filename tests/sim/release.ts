/**
 * "cluster release --force", in the order of procedures/release.ts. Once the primary's agent has left,
 * only the agents' checks apply, because they must suffice without those of the command.
 */
import { voters } from "../../raft/model/quorum.ts";
import { memberBlocker, type PlannedRelease } from "../../raft/membership/release.ts";
import { freshDurable } from "../../raft/model/types.ts";
import type { SimAgent } from "./agent.ts";
import type { Core } from "./core.ts";
import type { SimCluster } from "./forced_quorum.ts";

const stepMs = 40;
const pauseMs = 86_400_000;

export class Release {
  readonly #cluster: SimCluster;
  readonly #core: Core;

  constructor(cluster: SimCluster, core: Core) {
    this.#cluster = cluster;
    this.#core = core;
  }

  /** Runs the command once on this node. */
  run(at: number): void {
    const { clock, hosts } = this.#cluster;
    const begun = this.#reachable(at).find(({ departure }) => departure !== null)?.departure;
    if (begun) return this.#finish(at, begun.plan);
    if (this.#plan(at) === null) return;
    hosts.operators.report("pause", at, pauseMs);
    clock.after(stepMs, () => {
      const plan = this.#plan(at);
      if (plan === null) return;
      clock.after(stepMs, () => {
        const primary = this.#primary(at, plan);
        if (primary === undefined || !this.#detach(primary, plan)) return;
        hosts.hook("releaseStep", primary.index);
        clock.after(stepMs, () => this.#finish(at, plan));
      });
    });
  }

  /** Null unless all members are reachable and follow one primary. */
  #plan(at: number): PlannedRelease | null {
    const reachable = this.#reachable(at);
    const leader = reachable.find(({ state }) => state?.role === "leader");
    if (!leader?.disk.membership) return null;
    const { term, membership } = leader.disk;
    const members = membership.members.map(({ id }) => id);
    const ready = reachable.filter(({ state }) =>
      state?.durable.term === term && memberBlocker(state) === null &&
      (state.role !== "follower" || state.leader?.term === term)
    ).map(({ config }) => config.id);
    if (!members.every((id) => ready.includes(id))) return null;
    return { cluster: membership.cluster, term, members, primary: leader.config.id };
  }

  #finish(at: number, plan: PlannedRelease): void {
    const { clock, servers } = this.#cluster;
    for (const agent of this.#reachable(at)) this.#detach(agent, plan);
    clock.after(stepMs, () => {
      const primary = this.#primary(at, plan);
      if (!primary?.departure) return;
      const released = this.#reachable(primary.index).filter(({ disk }) =>
        disk.membership === null
      );
      const ids = released.map(({ config }) => config.id);
      if (this.#core.quorumRefusal(primary.departure, ids) !== null) return;
      servers[primary.index]?.setSemiSync(false, 0);
      for (const agent of released) agent.departure &&= { ...agent.departure, finished: true };
    });
  }

  /** The protocol starts again with a new state, and the server is not touched. */
  #detach(agent: SimAgent, plan: PlannedRelease): boolean {
    const { state, config } = agent;
    if (!state?.durable.membership) return false;
    if (this.#core.detachRefusal(config.id, state, plan) !== null) return false;
    const ids = voters(state.durable.membership).map(({ id }) => id);
    agent.crash();
    agent.departure = { plan, voters: ids, finished: false };
    agent.stateFile.reset(freshDurable(`${state.durable.member}-released`));
    agent.boot();
    return true;
  }

  #primary(at: number, { primary }: PlannedRelease): SimAgent | undefined {
    return this.#reachable(at).find(({ config }) => config.id === primary);
  }

  #reachable(at: number): readonly SimAgent[] {
    const { agents, network, clock } = this.#cluster;
    return agents.filter(({ index, alive, pausedUntil }) =>
      alive && pausedUntil <= clock.now &&
      network.arrivals(at, index).length > 0 && network.arrivals(index, at).length > 0
    );
  }
}
