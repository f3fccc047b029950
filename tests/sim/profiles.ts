/**
 * Fault profiles for the rules that the general mix does not reach. The unmodified core must pass each
 * one, and injected_profiles.ts shows that it does so because of the rule.
 */
import { drawFaults, type Fault, type FaultKind } from "./faults.ts";
import { drawPortAndClockFaults } from "./firewalls.ts";
import { fault, passing } from "./injected_faults.ts";
import { linkProfiles } from "./links.ts";
import { isolatedAmongFaster, mixedTimings } from "./mixed_timings.ts";
import type { Random } from "./random.ts";
import type { Shape } from "./shape.ts";
import type { RunOptions } from "./world.ts";
import { Violation } from "./checkers.ts";
import { changeAccess } from "./read_only.ts";
import { forcePromotion, type SitesRun, switchOverStandby, switchSites } from "./site_operators.ts";
import { Sites, type SitesOptions } from "./sites.ts";
import { PlainUpstream } from "./plain_upstream.ts";
import { unloggedProfiles } from "./unlogged.ts";
import { zoneProfiles } from "./zone_profiles.ts";
import { countProfiles } from "./count_profiles.ts";
import { lossProfiles } from "./loss_profiles.ts";
import { replacementProfiles } from "./replacements.ts";
import { revertProfiles } from "./reverts.ts";
import { readProfiles } from "./read_profiles.ts";

type Draw = (random: Random) => readonly Fault[];

// The indexes of the hosts.
const a = 0;
const b = 1;
const c = 2;
const d = 3;
const e = 4;
/** Longer than any run. */
const forever = 3_600_000;

/** The same fault on several hosts, during `[from, until)`. */
function on(
  nodes: readonly number[],
  kind: FaultKind,
  [at, until = at]: readonly [number, number?],
): Fault[] {
  return nodes.map((node) => fault(kind, { at, node, forMs: until - at }));
}

/** The other agents start late, so host a is the primary from 3.5 s on. Nothing else fails except as drawn. */
function scripted(draw: Draw, shape: Partial<Shape> = {}): RunOptions {
  return {
    shape: { hosts: 3, founders: 3, idle: [], careful: true, ...shape },
    lossless: true,
    priorities: false,
    forcesFailover: false,
    aim: (
      random,
    ) => [
      ...on([b, c, d, e].slice(0, (shape.hosts ?? 3) - 1), "agentCrash", [210, 580]),
      ...draw(random),
    ],
  };
}

/** The general mix of faults on any cluster, with more of these kinds. They end with the fault phase. */
function mixed(kinds: readonly FaultKind[]): RunOptions {
  return {
    forcesFailover: false,
    moreFaults: (random) =>
      Array.from({ length: 2 + random.below(5) }, () => {
        const at = random.between(1500, 10_000);
        return on([random.below(7)], random.pick(kinds), [at, random.between(at, 12_000)]);
      }).flat(),
  };
}

/** Both replicas are reverted, and then the primary's server is down for several election timeouts. */
function revertedReplicas(more: Draw): RunOptions {
  return scripted((random) => [
    ...on([b, c], "revertSnapshot", [random.between(3500, 4000), 6000]),
    ...on([a], "serverCrash", [6300, 11_500]),
    ...more(random),
  ]);
}

/** A release is interrupted after the primary's agent has left, and operators resume failovers. */
function interruptedRelease(more: Draw, shape?: Partial<Shape>): RunOptions {
  const when = { at: 0, on: "releaseStep", count: 1 } as const;
  const draw: Draw = (random) => [
    ...on([a], "release", [4000]),
    ...on([b, c], "agentCrash", [0, 1000]).map((crash) => ({ ...crash, when })),
    ...on([a], "pause", [5500]),
    ...more(random),
  ];
  return { ...scripted(draw, shape), dissolves: true };
}

function adoption(aim: Draw, hosts = 3): RunOptions {
  const shape = { hosts, founders: hosts, idle: [], fresh: true };
  return { shape, aim, adopts: true, priorities: false, forcesFailover: false };
}

/** Clusters of three, each under its own mix of faults. */
function sites(
  options: SitesOptions,
  operate = (run: SitesRun) => run.sites.demandLife,
): RunOptions {
  return {
    ...mixed(["isolate", "serverCrash", "takeover"]),
    shape: { hosts: 3, founders: 3, idle: [], careful: true },
    priorities: false,
    extend: (run) => operate({ ...run, sites: new Sites(run, options) }),
  };
}

function anyHold(random: Random): FaultKind {
  return random.pick(["holdApplier", "delayApplier"]);
}

/** Both replicas apply one transaction from 4 s on. */
function duringAlter(more: Draw, untilMs = forever): RunOptions {
  return {
    ...scripted((random) => [...on([b, c], "applierBusy", [4000, untilMs]), ...more(random)]),
    rewinds: true,
  };
}

/** At the end of the faults, the number of elected leaders is in this range. */
function elects(min: number, max = min): Pick<RunOptions, "extend"> {
  return {
    extend: ({ cluster: { clock, checkers }, faultsEndMs }) =>
      clock.after(faultsEndMs - 1, () => {
        const count = checkers.leaderCount;
        if (count >= min && count <= max) return;
        throw new Violation(count < min ? "liveness" : "primaryStays", `${count} leaders`);
      }),
  };
}

function stall(): Fault[] {
  return on([a], "serverHang", [6000, 10_000]);
}

/** Slow servers under the general mix, and more faults that cause a fence. */
function slowServers(faultsEndMs: number): RunOptions {
  const slow = [
    "longOperations",
    "longOperations",
    "rollsBack",
    "overloaded",
    "applierBusy",
  ] as const;
  const fences = ["isolateAgent", "agentCrash", "serverCrash", "serverHang", "leave"] as const;
  const draw: Draw = (random) => {
    const at = random.between(1500, faultsEndMs * 0.7);
    const node = random.pick(["leader", random.below(7)] as const);
    return [
      fault(random.pick(slow), { at, node, forMs: random.between(0, faultsEndMs - at) }),
      fault(random.pick(fences), { at: at + 500, node, forMs: random.between(100, 3000) }),
    ];
  };
  const moreFaults: Draw = (random) => Array.from({ length: 5 }, () => draw(random)).flat();
  return { forcesFailover: false, faultsEndMs, moreFaults };
}

export const profiles = {
  /** Switchovers leave the virtual IP behind, while a pause begins and agents restart. */
  stuckAddress: {
    ...scripted((random) => [
      ...on([b], "takeover", [random.between(3600, 5000)]),
      ...on([a], "pause", [random.between(3600, 9000), 11_000]),
      ...on([c], "takeover", [random.between(5000, 9000)]),
      ...[a, b, c].flatMap((node) => {
        const at = random.between(3600, 11_000);
        return on([node], "agentCrash", [at, at + random.between(50, 1000)]);
      }),
    ]),
    flaws: { addressRemovalFails: true },
  },
  slowServers: slowServers(12_000),
  slowForMinutes: slowServers(240_000),
  /** A statement of a canceled promotion takes effect during the fence. */
  lateStatement: scripted((random) => {
    const when = { at: 0, on: "promoteStep", count: 2 + random.below(3) } as const;
    return [passing("longOperations", when, 2500), passing("isolateAgent", when, 4000)];
  }),
  restartInOverload: {
    ...scripted(
      () => [...on([a], "agentCrash", [6000, 6100]), ...on([a], "overloaded", [6010, 9000])],
    ),
    ...elects(1),
  },
  /** The agent of a healthy primary stops, and no replica is eligible. */
  stopWithoutSuccessor: {
    ...scripted(
      () => [...on([b, c], "holdApplier", [4000, 9000]), ...on([a], "leave", [6000, 8000])],
    ),
    rewinds: true,
    extend: ({ cluster: { clock, servers: [server] } }) =>
      clock.after(9000, () => {
        if (server?.alive && server.process === 1) return;
        throw new Violation("killNeeded", "a was killed although its replicas acknowledged");
      }),
  },
  stallInAlter: { ...duringAlter(stall), ...elects(1) },
  stallInPause: {
    ...scripted(() => [...on([a], "pause", [4000, 11_500]), ...stall()]),
    ...elects(1),
  },
  stallOfTwo: { ...scripted(stall, { hosts: 2, founders: 2 }), ...elects(1) },
  stallWithoutQuorum: {
    ...scripted(() => [...on([c], "serverCrash", [4000, 11_500]), ...stall()]),
    ...elects(1),
  },
  /** The backlog ends during the stall. */
  stallAfterAlter: { ...duringAlter(stall, 7000), ...elects(2) },
  frozenInAlter: {
    ...duringAlter(() => on([a], "serverHang", [6000, forever])),
    ...elects(3),
    faultsEndMs: 40_000,
  },
  /** A shutdown would confirm waiting commits, so it is not waited for. */
  shutdownInAlter: { ...duringAlter(() => on([a], "serverShutdown", [6000])), ...elects(3) },
  crashInAlter: { ...duringAlter(() => on([a], "serverCrash", [6000, 7000])), ...elects(3) },
  /** The former primary returns as an uncertain voter. */
  rebootInAlter: {
    ...duringAlter(
      () => [...on([a], "looseRelayLog", [4000, 6500]), ...on([a], "powerLoss", [6000, 9000])],
    ),
    faultsEndMs: 15_000,
  },
  unrewoundInAlter: {
    ...duringAlter(
      () => [...on([a], "isolate", [5800, 6000]), ...on([a], "serverCrash", [5999, 12_000])],
    ),
    ...elects(3),
    faultsEndMs: 16_000,
    rewinds: false,
  },
  /** Both replicas have applied everything, and roll back a partly received transaction. */
  crashInRollback: {
    ...scripted(() => [
      ...on([a], "isolate", [5800, 6000]),
      ...on([b, c], "applierBusy", [5990, forever]),
      ...on([a], "serverCrash", [5999, 9500]),
    ]),
    ...elects(3),
    rewinds: true,
    faultsEndMs: 15_000,
  },
  /** The former primary crashes again in each promotion. Each replica may yield to it once. */
  successorFails: {
    ...duringAlter(() => [
      ...on([a], "serverCrash", [6000, 7000]),
      ...[1, 2, 3].map((count) =>
        passing("serverCrash", { at: 6000, on: "promoteStep", count }, 500)
      ),
    ], 18_000),
    ...elects(4, 6),
    faultsEndMs: 18_000,
  },
  slowRepoints: {
    ...scripted(() => [
      ...on([a, b, c], "slowRepoint", [4000, 14_000]),
      ...on([a], "serverCrash", [4500, 5000]),
    ]),
    ...elects(2),
    rewinds: true,
    faultsEndMs: 17_000,
  },

  /**
   * All hosts lose power and their unsynced relay logs. The primary and one replica return in any order,
   * with slow statements or disks.
   */
  powerFailure: scripted((random) => [
    ...on(random.pick([[a, b, c], [b, c]]), "looseRelayLog", [3500, 4500]),
    ...on([c], "powerLoss", [4500, forever]),
    ...[a, b].flatMap((node) => [
      ...on([node], "powerLoss", [4500, random.between(5000, 8000)]),
      ...on([node], random.pick(["slowStatements", "slowDisk"]), [4600, 11_000]),
    ]),
  ], { lost: [c] }),

  reverted: revertedReplicas(() => []),
  /** The record must come from the state file. */
  revertedAndRestarted: revertedReplicas(() => on([a], "agentCrash", [6250, 6400])),
  /** The former leader's agent answers the first pre-votes only. */
  revertedAndUnreachable: revertedReplicas(() => on([a], "agentCrash", [9000, 11_500])),
  /** A former primary is reverted to a time before its last writes. */
  revertedFormerPrimary: scripted((random) => [
    ...on([a], "revertSnapshot", [3500, random.between(6000, 7000)]),
    ...on([b], "takeover", [4500]),
  ]),

  holds: mixed(["holdApplier", "delayApplier"]),
  /** The primary is lost just after only the held replica could receive. The hold never ends. */
  heldAhead: scripted((random) => [
    ...on([b], anyHold(random), [3500, forever]),
    ...on([c], "isolate", [9000, 9200]),
    ...on([a], "powerLoss", [9150, forever]),
  ], { lost: [a] }),
  /** As `heldAhead`, with a failed applier. Writes must return without a rebuild. */
  failedAhead: {
    ...scripted(() => [
      ...on([b], "failApplier", [3500, forever]),
      ...on([c], "isolate", [9000, 9200]),
      ...on([a], "powerLoss", [9150, forever]),
    ], { lost: [a] }),
    rebuilds: false,
  },
  /** The primary fails while the held replica acknowledges, or is about to. */
  heldAcknowledges: scripted((random) => {
    const failsAt = random.between(7050, 8000);
    return [
      ...on([b], anyHold(random), [3500, 11_000]),
      ...on([c], "serverCrash", [7000, failsAt - 40]),
      ...on([a], random.pick(["serverCrash", "bothCrash"]), [failsAt, 11_500]),
    ];
  }),
  /** The only acknowledging replica is held. The other one is known to be ineligible. */
  heldAlone: {
    ...scripted((random) => [
      ...on([c], "holdApplier", [3500, 11_000]),
      ...on([c], "isolate", [5000, 11_000]),
      ...on([b], anyHold(random), [random.between(7500, 8000), 11_000]),
    ]),
    extend: ({ cluster: { clock, checkers } }) => {
      const { onStepped } = checkers;
      checkers.onStepped = (agent) => {
        onStepped(agent);
        const isAlone = agent.index === b && clock.now >= 7500 && clock.now < 11_000;
        if (!isAlone || agent.state?.following?.acknowledge !== false) return;
        throw new Violation("liveness", "b stops acknowledging although commits need it");
      };
    },
  },
  /** The next primary has purged what the held replica has not applied. */
  heldAndPurged: scripted(() => [
    ...on([b], "holdApplier", [3500, 11_500]),
    ...on([c], "purgeLogs", [4500]),
    ...on([a], "powerLoss", [5000, 11_500]),
  ]),
  /** A forced failover gives up writes that are in the relay log of a replica, which is added again. */
  heldAndEvicted: scripted(() => [
    ...on([b], "holdApplier", [3500, forever]),
    ...on([c], "isolate", [3500, 5500]),
    ...on([a], "powerLoss", [5400, forever]),
    ...on([b], "powerLoss", [5400, 8500]),
    ...on([c], "giveUp", [7000]),
    ...on([b], "add", [10_000]),
  ], { lost: [a] }),

  purges: mixed(["purgeLogs"]),
  /** Commits need host c, which can replicate from b but not from the primary. */
  purgedPrimary: {
    ...scripted(() => [
      ...on([c], "powerLoss", [3500, 5500]),
      ...on([a], "purgeLogs", [5000]),
      ...on([d, e], "powerLoss", [7000, forever]),
    ], { hosts: 5, founders: 5, lost: [d, e] }),
    rebuilds: false,
  },

  /** The general mix, moved into the time of the adoption. */
  adoptions: adoption(
    (random) => drawFaults(random, { nodes: 5, changes: false, untilMs: 3000 }),
    5,
  ),
  /** The replicas stall before the last step of an adoption, and the primary fails after it. */
  adoptionWithLag: adoption((random) => {
    const when = { at: 0, on: "adoptStep", count: 1 } as const;
    const afterMs = random.between(150, 400);
    return [
      ...on([b, c], "serverHang", [0, 450]).map((hang) => ({ ...hang, when })),
      ...on([a], "powerLoss", [0, 6000]).map((loss) => ({ ...loss, when: { ...when, afterMs } })),
    ];
  }),

  releases: { ...mixed(["release", "release", "pause"]), dissolves: true },
  /** Only an idle member leaves with the primary. */
  releaseWithIdle: interruptedRelease(() => [], { hosts: 4, idle: [d] }),
  /** The command is repeated after an election, and reaches one of its voters. */
  releaseAfterElection: interruptedRelease((random) => [
    ...on([random.pick([b, c])], "cutOneWay", [4500, forever]).map((cut) => ({ ...cut, other: a })),
    ...on([a], "release", [random.between(6000, 11_000)]),
  ]),

  slowDisks: mixed(["slowDisk", "takeover", "restart"]),
  /** Every disk stalls for longer than the lease. */
  stalledDisks: {
    ...scripted(() => on([a, b, c], "stalledDisk", [6000, 11_000])),
    stableFromMs: 6000,
  },

  /** A primary without replicas is shut down, and they return without it. */
  shutdown: scripted((random) => {
    const at = random.between(4150, 5000);
    return [
      ...on([b, c], "serverCrash", [4000, 7000]),
      ...on([a], "serverShutdown", [at]),
      ...on([a], "powerLoss", [at + 1500, 11_500]),
    ];
  }),

  /** A primary is shut down at some time after its agent has died. */
  shutdownWithoutAgent: {
    ...scripted((random) => {
      const at = random.between(4500, 18_000);
      return [
        ...on([a], "agentCrash", [4000, 20_000]),
        ...on([a], "serverShutdown", [at]),
        ...on([a], "powerLoss", [at + 1500, 20_000]),
      ];
    }),
    faultsEndMs: 20_000,
  },

  /** The same, just as the election stops the receivers. */
  shutdownAtElection: scripted((random) => [
    ...on([a], "agentCrash", [4000, 11_500]),
    ...on([a], "serverShutdown", [0]).map((shutdown) => ({
      ...shutdown,
      when: { at: 4000, on: "promoteStep", count: 1, afterMs: random.between(5, 100) } as const,
    })),
    ...on([a], "powerLoss", [9000, 11_500]),
  ]),

  /** The primary's agent is restarted after its watcher has begun to poll. */
  agentRestart: {
    ...scripted((random) => on([a], "agentCrash", [6000, random.between(6400, 6600)])),
    stableFromMs: 6000,
  },

  readOnly: { ...mixed(["takeover", "restart", "serverCrash", "isolate"]), extend: changeAccess },
  /** The primary is cut off while it stops writes. */
  readOnlyIsolated: {
    ...scripted(() =>
      on([a], "isolate", [0, 4000]).map((cut) => ({
        ...cut,
        when: { at: 0, on: "closeStep", count: 1 },
      }))
    ),
    extend: changeAccess,
  },
  /** The election needs a replica whose super_read_only waits for its applier. */
  fenceBehindApplier: {
    ...scripted(() => [
      ...on([c], "applierLocks", [4000, 12_000]),
      ...on([c], "applierBusy", [4000, 12_000]),
      ...on([a], "powerLoss", [6000, 12_000]),
    ]),
    ...elects(2, 3),
  },
  /** A primary with waiting commits is cut off, restarts without a rewind, and returns during the election. */
  returnInElection: {
    ...scripted((random) => [
      ...on([a], "isolate", [4000, random.between(4400, 5600)]),
      ...on([a], "serverCrash", [4100, 4200]),
      ...on([a], random.pick(["slowStatements", "slowDisk", "slowNetwork"]), [4300, 7000]),
    ]),
    rewinds: false,
  },
  standby: sites({ standbys: ["B"] }),
  /** A forced failover of the upstream gives up writes that the standby has. */
  standbyAhead: {
    ...sites({ standbys: ["B"], lossy: true }),
    ...scripted(() => [
      ...on([c], "isolate", [3500, 5500]),
      ...on([a, b], "powerLoss", [5400, forever]),
      ...on([c], "giveUp", [8000]),
    ], { lost: [a, b] }),
  },
  plainUpstream: {
    ...sites({ standbys: [] }),
    rewinds: false,
    extend: (run) => new PlainUpstream(run).demandLife,
  },
  standbySwitchovers: sites({ standbys: ["B"] }, switchOverStandby),
  siteSwitches: sites({ standbys: ["B"] }, switchSites),
  threeSites: sites({ standbys: ["B", "C"] }, switchSites),
  forcedPromotion: sites({ standbys: ["B", "C"], forced: true }, forcePromotion),
  mixedTimings,
  isolatedAmongFaster,
  ...linkProfiles,
  ...zoneProfiles,
  ...countProfiles,
  ...replacementProfiles,
  ...revertProfiles,
  ...lossProfiles,
  ...unloggedProfiles,
  ...readProfiles(),
} satisfies Record<string, RunOptions>;

/** The general mix, which adds zones, lost files, and faults of ports and clocks to the default faults. */
export const generalMix: RunOptions = {
  zonesPart: 0.3,
  lossPart: 0.4,
  moreFaults: (random) =>
    random.chance(0.5) ? drawPortAndClockFaults(random, { nodes: 7, untilMs: 12_000 }) : [],
};

/** The profile of `make sim FAULTS=NAME`, or the general mix. */
export function profileNamed(name: string): RunOptions {
  if (name === "") return generalMix;
  if (Object.hasOwn(profiles, name)) return profiles[name as keyof typeof profiles];
  throw new RangeError(`Cannot run FAULTS=${name}: use one of ${Object.keys(profiles).join(", ")}`);
}
