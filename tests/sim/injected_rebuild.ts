/** Injected bugs in the rules for rebuilt and other uncertain voters. */
import { EMPTY_POSITION } from "../../raft/model/types.ts";
import { Violation } from "./checkers.ts";
import type { InjectedBug } from "./injected.ts";
import { withEvents, withState } from "./injected_core.ts";
import { writesAfterSettling } from "./prediction.ts";
import { rebuild } from "./rebuild.ts";
import { threeVoters } from "./shape.ts";
import type { RunOptions } from "./world.ts";

/** The primary's host is lost during a copy. If the donor is `behind`, it lacks the last writes. */
function lostInRebuild(behind: boolean): RunOptions {
  return {
    ...{ shape: { ...threeVoters, careful: true }, faults: [], lossless: true },
    afterRecovery(cluster) {
      const { servers, network, hosts, clock } = cluster;
      const primary = servers.find(({ writable }) => writable)!;
      const [rebuilt, donor] = servers.filter((server) => server !== primary);
      rebuild(cluster, rebuilt!.index, 1_600);
      clock.run(clock.now + 100);
      if (behind) network.cut(primary.index, donor!.index, "all");
      clock.run(clock.now + 800);
      hosts.lose(primary.index);
      if (writesAfterSettling(cluster) || behind) return;
      throw new Violation("liveness", "the replica with every acknowledged write was not promoted");
    },
  };
}

/** Of four voters, one is lost and one is uncertain. Its vote counts only for the last leader. */
const onlyLastLeader: RunOptions = {
  ...{ shape: { hosts: 4, founders: 4, idle: [], careful: true }, faults: [], lossless: true },
  afterRecovery(cluster) {
    const { servers, hosts, clock } = cluster;
    const primary = servers.find(({ writable }) => writable)!;
    const [lost, uncertain] = servers.filter((server) => server !== primary);
    hosts.lose(lost!.index);
    uncertain!.relayLog.renames = true;
    for (const { index } of [uncertain!, primary]) hosts.stopServer(index, "killed");
    clock.run(clock.now + 7_000);
    if (!writesAfterSettling(cluster)) throw new Violation("liveness", "no leader was elected");
  },
};

export const rebuildBugs: readonly InjectedBug[] = [
  {
    name: "a candidate with conditional votes keeps the last leader from campaigning",
    options: {
      ...onlyLastLeader,
      // The timer is also restarted by the step that sets the flag.
      core: withState((state) =>
        state.role === "follower" && state.defersToLastLeader
          ? { ...state, defersToLastLeader: false, electionAt: 0 }
          : state
      ),
    },
    foundBy: ["liveness"],
    seedsMax: 30,
  },
  {
    name: "a rebuild records no bound",
    options: {
      ...lostInRebuild(false),
      core: withEvents((event) => event.kind === "rebuilding" ? { ...event, kind: "tick" } : event),
    },
    foundBy: ["liveness"],
    seedsMax: 10,
  },
  {
    name: "the bound of a rebuilt voter is empty",
    options: {
      ...lostInRebuild(true),
      core: withEvents((event) =>
        event.kind === "rebuilding" ? { ...event, bound: EMPTY_POSITION } : event
      ),
    },
    foundBy: ["acknowledgedIsKept"],
    seedsMax: 20,
  },
];
