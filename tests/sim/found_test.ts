/**
 * Regression tests for bugs that the simulator found, by seed. `tests/scenarios` documents those of
 * the core.
 */
import assert from "node:assert/strict";
import { twoFounders } from "./injected_faults.ts";
import { profileNamed, profiles } from "./profiles.ts";
import { threeVoters } from "./shape.ts";
import { shortTrace } from "./trace.ts";
import { restartedVoter } from "./injected_time_faults.ts";
import { run, type RunOptions } from "./world.ts";

/** Bugs in the core. */
const found: readonly (readonly [number, string])[] = [
  [32, "the second server beside a witness was removed, and writes stopped permanently"],
  [135, "the same, during a promotion"],
  [329, "a bootstrap list was stored on some nodes while another bootstrap was released"],
  [322, "an unfinished bootstrap was mixed with another list of the same nodes"],
  [7386, "the last step of a bootstrap was lost and never repeated"],
  [900, "two candidates of different member lists refused each other forever"],
  [2858, "a new voter did not know of its vote, and refused the candidate that brought the list"],
  [102_028, "a candidate never learned of the newer list, as only votes brought it"],
  [237_341, "a removed, partitioned voter returned and was the only one to acknowledge writes"],
  [229_122, "a node persisted an enable and lost power before it replied"],
  [231_563, "the same"],
  [
    827_040,
    "an uncertain node campaigned first, and took the full vote from the leader that needed it",
  ],
  [
    839_513,
    "a bootstrap was taken over while its coordinator cancelled it, and one node kept its list",
  ],
  [
    86_928,
    "a node was removed while a commit verified its vote, and that commit hung",
  ],
  [84_981, "the node with the newest data was always one term behind the candidate"],
  [100_804, "a follower with a list that no majority has did not acknowledge for its leader"],
];

/** Bugs in the model or a checker, which therefore have no scenario. */
const foundInModel: readonly (readonly [number, string])[] = [
  [310_142, "two operators on one node drew the same name for two clusters, which no UUID does"],
  [835_628, "a simulated agent was down during its rebuild, unlike a real one"],
  [874_182, "six nodes were rebuilt one after the other, and the time of the run was up"],
  [609_571, "the checker did not allow a promised set to shrink after catching up"],
  [837_068, "a leader partitioned during its promotion does not violate the lease"],
];

/** Found by targeted faults. */
const foundAimed: readonly (readonly [number, string, RunOptions])[] = [66, 123, 177, 292].map(
  (seed) => [
    seed,
    "the address was taken too early, as a restarted voter did not know of the old leader",
    { aim: restartedVoter, shape: threeVoters },
  ],
);

/** Found with two operators who bootstrap clusters concurrently. */
const foundFresh: readonly (readonly [number, string, RunOptions])[] = [
  [
    23_520,
    "a late reservation and release freed a node from the coordinator's next bootstrap",
    { aim: twoFounders, shape: { hosts: 5, founders: 5, idle: [], fresh: true } },
  ],
  [
    15_333,
    "two coordinators reserved each other's nodes, and one never retried",
    { shape: { hosts: 5, founders: 5, idle: [], fresh: true } },
  ],
  [
    3024,
    "a late reservation kept a node out of the coordinator's next list",
    { aim: twoFounders, shape: { hosts: 5, founders: 5, idle: [], fresh: true } },
  ],
];

const all = [
  ...[...found, ...foundInModel].map(([seed, story]) => [seed, story, {}] as const),
  ...foundAimed,
  ...foundFresh,
];

for (const [seed, story, options] of all) {
  Deno.test(`seed ${seed}: ${story}`, () => {
    const { violation } = run(seed, {
      backgroundWrites: false,
      rewinds: false,
      forcesFailover: false,
      lateWitnesses: false,
      ...options,
    });
    assert.equal(violation, null, violation === null ? "" : shortTrace(seed, options).join("\n"));
  });
}

Deno.test("seed 11075: an unfinished promotion ended the wait for the long lease of a pause", () => {
  assert.equal(run(11_075, { backgroundWrites: false }).violation, null);
});

for (const seed of [2063, 7663, 9820]) {
  Deno.test(`seed ${seed}: a replica kept rewound transactions and refused every vote`, () => {
    assert.equal(run(seed, { backgroundWrites: false }).violation, null);
  });
}

Deno.test("seed 86: the vote of a held replica omitted what it acknowledged since its last poll", () => {
  assert.equal(run(86, profiles.heldAcknowledges).violation, null);
});

for (const seed of [23, 62]) {
  Deno.test(`seed ${seed}: an agent restart in a pause ended the wait for the virtual IP`, () => {
    assert.equal(run(seed, profiles.stuckAddress).violation, null);
  });
}

Deno.test("seed 25777: the no-op commit of an unfinished promotion may return", () => {
  assert.equal(run(25_777, profileNamed("")).violation, null);
});

for (const seed of [74_811, 84_707]) {
  Deno.test(`seed ${seed}: no member stores a forced list that its target has refused`, () => {
    assert.equal(run(seed, profileNamed("")).violation, null);
  });
}

Deno.test("seed 83733: a rebuild may begin just before the time for recovery ends", () => {
  assert.equal(run(83_733, profileNamed("")).violation, null);
});

/** Found in the general mix with a member that loses files. */
const foundWithLosses: readonly (readonly [number, string])[] = [
  [
    10_922,
    "a reverted primary refuses the only replica, whose relay log no longer shows the revert",
  ],
  [12_745, "each campaign waited for the record of a voter without its state file"],
  [15_166, "the same, before an interim leader"],
  [15_194, "a leader that continues from a snapshot has the rest of its lease"],
  [22_694, "a row that a failed rewind left in the tables is not lost"],
  [24_087, "a revert brings back the server_uuid of rewound transactions"],
  [59_631, "a lone primary resigned, and continued that term from a snapshot of its memory"],
  [62_422, "a restarted voter that supports another candidate may report the later term"],
  [73_341, "a node kept deferring to a last leader that could not win"],
  [78_718, "only the marker of a failed term kept the node with the most writes from winning"],
];

for (const [seed, story] of foundWithLosses) {
  Deno.test(`seed ${seed}: ${story}`, () => {
    assert.equal(run(seed, profileNamed("")).violation, null);
  });
}

Deno.test("a primary that has forgotten its resignation stops, even with all lost GTIDs reused", () => {
  for (let seed = 1; seed <= 10; seed++) {
    assert.equal(run(seed, profiles.revertedAfterResignation).violation, null, `seed ${seed}`);
  }
});
