/** Injected bugs in the rules that keep a primary through disturbances and agent restarts. */
import { realCore } from "./core.ts";
import {
  lateRenewal,
  shortDisturbances,
  slowRestart,
  stableRun,
  totalOutage,
} from "./disturbances.ts";
import type { Fault } from "./faults.ts";
import type { InjectedBug } from "./injected.ts";
import { withDisk, withState } from "./injected_core.ts";
import { fault, passing } from "./injected_faults.ts";
import type { Random } from "./random.ts";
import { threeVoters } from "./shape.ts";

const needless = { foundBy: ["primaryStays"], seedsMax: 100 } as const;

export const disturbanceBugs: readonly InjectedBug[] = [
  {
    name: "a primary is fenced as soon as its lease ends",
    options: { ...stableRun(totalOutage), configure: (config) => ({ ...config, graceMs: 0 }) },
    ...needless,
  },
  {
    name: "voters elect as soon as they hear each other again",
    options: {
      ...stableRun(totalOutage),
      core: withState((state) => ({ ...state, awaitsLeaderUntil: -Infinity })),
    },
    ...needless,
  },
  {
    name: "a restarted agent never resumes",
    options: {
      ...stableRun(shortDisturbances),
      core: withDisk(({ resumable: _, ...disk }) => disk),
    },
    ...needless,
  },
  {
    name: "a restarting agent gets no extra time",
    options: { ...stableRun(slowRestart), configure: (config) => ({ ...config, restartMs: 0 }) },
    ...needless,
  },
  {
    name: "a closed agent port starts an election although the primary runs",
    options: {
      ...stableRun(shortDisturbances),
      core: withState((state) =>
        state.role === "follower" && state.leader !== null
          ? { ...state, leader: { ...state.leader, writable: false } }
          : state
      ),
    },
    ...needless,
  },
  {
    name: "the virtual IP is not added again when the quorum returns",
    options: { ...stableRun(lateRenewal), flaws: { addressNotRestored: true } },
    foundBy: ["liveness"],
    seedsMax: 100,
  },
  {
    name: "the grace period never ends",
    options: {
      core: {
        ...realCore,
        step: (config, state, event) =>
          realCore.step({ ...config, graceMs: Infinity }, state, event),
      },
    },
    foundBy: ["fencedInTime"],
    seedsMax: 100,
  },
  {
    name: "a primary with an unmanaged semi-sync replica gets the grace period",
    options: {
      unmanagedAcknowledger: true,
      core: withState((state) => ({
        ...state,
        server: { ...state.server, unmanagedAcknowledger: false },
      })),
    },
    foundBy: ["fencedInTime"],
    seedsMax: 100,
  },
  {
    name: "a resumed leader counts as confirmed",
    options: {
      core: withState((state) => {
        if (state.role !== "leader" || !state.resumed) return state;
        const acks = state.durable.membership?.members.map(({ id }) => [id, state.since]) ?? [];
        return { ...state, acks: { ...Object.fromEntries(acks), ...state.acks } };
      }),
      aim: resumeInPartition,
      shape: threeVoters,
    },
    foundBy: ["oneAddress"],
    seedsMax: 100,
  },
  {
    name: "an unfinished promotion is resumed",
    options: {
      core: withDisk((disk) => ({ ...disk, resumable: { term: disk.term, attempts: 0 } })),
      aim: crashInPromotion,
      shape: threeVoters,
    },
    foundBy: ["oneAddress"],
    seedsMax: 600,
  },
];

/** The leader's agent returns after an election of which it cannot learn. */
function resumeInPartition(): readonly Fault[] {
  return [
    fault("isolate", { at: 4000, node: "leader", forMs: 6000 }),
    fault("agentCrash", { at: 4001, node: "leader", forMs: 4000 }),
  ];
}

/** The winner's agent crashes while its server is writable and the old host has the virtual IP. */
function crashInPromotion(random: Random): readonly Fault[] {
  const when = { on: "promoteStep", at: 4000, count: 1, afterMs: random.between(0, 200) } as const;
  return [
    fault("bothCrash", { at: 4000, node: "leader", forMs: 6000 }),
    passing("agentCrash", when, 10),
  ];
}
