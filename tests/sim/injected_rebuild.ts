/** Injected bugs in the bound of a rebuilt voter. */
import { EMPTY_POSITION } from "../../raft/types.ts";
import { Violation } from "./checkers.ts";
import type { InjectedBug } from "./injected.ts";
import { withEvents } from "./injected_core.ts";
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

export const rebuildBugs: readonly InjectedBug[] = [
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
