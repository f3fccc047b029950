/** A bug that is found proves that some seed reaches its rule, and that a checker depends on it. */
import assert from "node:assert/strict";
import { basename } from "node:path";
import { listFiles } from "../../tidy_lists.ts";
import { realCore } from "../core.ts";
import { withoutHeardRecord } from "../injected_core.ts";
import { basicBugs, type InjectedBug } from "../injected.ts";
import { disturbanceBugs } from "../injected_disturbances.ts";
import { electionBugs } from "../injected_elections.ts";
import { errantBugs } from "../injected_errant.ts";
import { forcedFailoverBugs } from "../injected_forced_quorum.ts";
import { linkBugs } from "../injected_links.ts";
import { ruleBugs } from "../injected_rules.ts";
import { divergenceBugs } from "../injected_diverged.ts";
import { timingBugs } from "../injected_time.ts";
import { profileBugs } from "../injected_profiles.ts";
import { rebuildBugs } from "../injected_rebuild.ts";
import { revertBugs } from "../injected_reverts.ts";
import { slownessBugs } from "../injected_slowness.ts";
import { profiles } from "../profiles.ts";
import { shortTrace } from "../trace.ts";
import { run } from "../world.ts";
import { replacementBugs } from "../injected_replacements.ts";
import { countBugs } from "../injected_counts.ts";
import { unloggedBugs } from "../unlogged.ts";
import { zoneBugs } from "../injected_zones.ts";

const bugs = [
  ...basicBugs,
  ...ruleBugs,
  ...timingBugs,
  ...forcedFailoverBugs,
  ...divergenceBugs,
  ...electionBugs,
  ...errantBugs,
  ...disturbanceBugs,
  ...linkBugs,
  ...profileBugs,
  ...slownessBugs,
  ...rebuildBugs,
  ...zoneBugs,
  ...countBugs,
  ...replacementBugs,
  ...revertBugs,
  ...unloggedBugs,
];

/** The seed that last found each bug. REWRITE=1 updates the file after a change of the core or the model. */
const seedsFile = new URL("../injected_seeds.json", import.meta.url);
const knownSeeds: Record<string, number> = JSON.parse(Deno.readTextFileSync(seedsFile));

for (const bug of bugs) {
  Deno.test(`the simulator finds the injected bug: ${bug.name}`, async (test) => {
    const all = Array.from({ length: bug.seedsMax }, (_, index) => index + 1);
    for (const seed of new Set([knownSeeds[bug.name] ?? 1, ...all])) {
      const found = withBug(bug, seed);
      if (found === null) continue;
      assert.ok(found.expected, `seed ${seed}: ${found.message}`);
      await test.step(`seed ${seed} passes without it`, () =>
        assert.equal(withoutBug(bug, seed), null));
      if (Deno.env.has("REWRITE")) storeSeed(bug, seed);
      return;
    }
    assert.fail(`none of ${bug.seedsMax} seeds reaches the rule`);
  });
}

const profileSeeds = 50;
const longProfiles = ["slowForMinutes", "readHolderFails", "readAddressStays"];

for (const [name, options] of Object.entries(profiles)) {
  Deno.test(`the fault profile ${name} violates no property`, () => {
    const seeds = longProfiles.includes(name) ? profileSeeds / 5 : profileSeeds;
    for (let seed = 1; seed <= seeds; seed++) {
      if (run(seed, options).violation !== null) assert.fail(shortTrace(seed, options).join("\n"));
    }
  });
}

/** One of the injected bugs for each file of raft/ that has rules. */
const bugByFile = {
  access: "read-only is confirmed before other voters have stored it",
  adoption: "replicas campaign before they have heard the adopted primary",
  bootstrap: "a node is reserved for two bootstraps",
  candidate: "a conditional vote counts fully",
  change: "the vote changes before the verifying commit",
  committed: "a candidate ignores the commit record",
  common: "an idle node acknowledges",
  diverged: "a relayed term marker counts like a checked one",
  downtime: "a stalled leader ignores the backlog of its successors",
  eligibility: "a candidate forgets a commit record that it lacks",
  errant: "a diverged node is made writable",
  evidence: "a reverted candidate ignores what a voter has of its own transactions",
  fetch: "a candidate keeps the position from before its fetch",
  followable: "a primary with purged logs does not yield to a member that has them",
  follower: "a transfer grant counts as a vote",
  forced_quorum: "a failover can be forced while a leader is heard",
  gtid_reset: "a reset of the primary's GTID history goes unnoticed",
  heard: "heartbeats carry no record",
  heartbeat: "extra transactions are judged again with every heartbeat",
  held: "a relay log is deleted before a leader is elected",
  interim: "a read-only node is made writable",
  leader: "a leader whose server was restarted keeps leading",
  lost: "a server that lost its own transactions follows as usual",
  operator: "a restart forgets that the node is disabled",
  outsiders: "an outsider does not raise the wait count",
  pair: "a pair stays asynchronous although its minimum is 1",
  pause: "a new leader forgets that the former leader was heard in a pause",
  quorum: "an election is won with one vote less than a majority",
  readmission: "a lone primary without its state file stays outside the cluster",
  rebuild: "the bound of a rebuilt voter is empty",
  reduction: "the wait count is lowered before the voters have stored the record",
  release: "the quorum of a release counts members instead of voters",
  resignation: "a stalled leader resigns during a pause",
  resigned: "a leader ignores that a member has seen its resignation",
  resume: "an unfinished promotion is resumed",
  reverted: "a pause waits for a reverted primary",
  seed: "voters demand the transactions that a seed discarded",
  shortage: "commits wait again for a replica that keeps failing",
  site_promotion: "a site that follows a third one accepts a demotion",
  standby: "a standby applies what the upstream has not committed",
  step: "the grace period never ends",
  succession: "a transfer grant always says that the virtual IP is free",
  suspension: "writes are suspended without a fence",
  term_marker: "term markers are ignored",
  term_starts: "heartbeats carry no term starts",
  timing: "the lease is longer than the election timeout",
  transfer: "a node does not report its errant transactions",
  uncertain: "a renamed relay log counts as the old one",
  unlogged: "every server claims the unlogged rows that the member list names",
  vote: "an uncertain voter grants freely",
  voting: "messages are sent before the state is on disk",
};

const withoutRules = {
  types: ["effect", "event", "message", "reason", "server_view", "state", "types"],
  texts: ["describe", "reason_messages"],
  helpers: [
    "dispatch",
    "election",
    "invariant",
    "leader_heartbeat",
    "peer_status",
    "priority",
    "prng",
  ],
};

Deno.test("every file of raft/ with rules has an injected bug", () => {
  const files = listFiles(new URL("../../../raft", import.meta.url).pathname)
    .map((path) => basename(path, ".ts")).filter((name) => !name.endsWith("_test"));
  const listed = [...Object.keys(bugByFile), ...Object.values(withoutRules).flat()];
  assert.deepEqual(files.sort(), listed.sort());
  const names = bugs.map(({ name }) => name);
  assert.deepEqual(Object.values(bugByFile).filter((name) => !names.includes(name)), []);
});

/** Turns off features that other runs draw and that would only hide the bug. */
const plain = {
  rewinds: false,
  copies: false,
  forcesFailover: false,
  priorities: false,
  lateWitnesses: false,
} as const;

interface Found {
  readonly expected: boolean;
  readonly message: string;
}

function storeSeed({ name }: InjectedBug, seed: number): void {
  knownSeeds[name] = seed;
  const current = Object.fromEntries(bugs.map(({ name }) => [name, knownSeeds[name]]));
  Deno.writeTextFileSync(seedsFile, `${JSON.stringify(current, null, 2)}\n`);
}

/** The violation that the bug causes with this seed, or null. */
function withBug(bug: InjectedBug, seed: number): Found | null {
  const { options, options: { core: given = realCore }, foundBy, leavesGap = false } = bug;
  const core = revertBugs.includes(bug) ? given : withoutHeardRecord(given);
  try {
    const allowsDeposing = !foundBy.includes("leaderStays");
    const { violation } = run(seed, { ...plain, allowsDeposing, ...options, core });
    if (violation === null) return null;
    return { expected: foundBy.includes(violation.checker), message: violation.message };
  } catch (error) {
    if (!leavesGap || !(error instanceof RangeError)) throw error;
    return { expected: true, message: error.message };
  }
}

/** The same seed and faults without the bug. */
function withoutBug(bug: InjectedBug, seed: number): string | null {
  const { core: _core, flaws: _flaws, configure: _configure, ...conditions } = bug.options;
  const { violation } = run(seed, { ...plain, ...conditions });
  return violation?.message ?? null;
}
