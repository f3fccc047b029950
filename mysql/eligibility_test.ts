import assert from "node:assert/strict";
import type { ServerFacts } from "./facts/facts.ts";
import { followerFacts, followerWith } from "../tests/fakes/mysql_server.ts";
import { type Purpose, whyIneligible } from "./eligibility.ts";

const loose = { ...followerFacts.durability, syncBinlog: 1000, flushLogAtTrxCommit: 2 };

/** Received, and not applied. */
const waiting = { received: followerFacts.executed.replace("-10", "-11") };

const old = { major: 5, minor: 7, patch: 44, text: "5.7.44" };

const cases: readonly (readonly [Purpose, ServerFacts, readonly RegExp[]])[] = [
  ["lead", followerFacts, []],
  ["manage", followerWith({ gtidMode: "OFF" }), [/gtid_mode is OFF and must be ON/]],
  ["manage", followerWith({ enforceGtidConsistency: "WARN" }), [
    /enforce_gtid_consistency is WARN/,
  ]],
  ["manage", followerWith({ logBin: false }), [/log_bin is OFF/]],
  ["manage", followerWith({ logReplicaUpdates: false }), [/log_replica_updates is OFF/]],
  ["manage", followerWith({ version: old, logReplicaUpdates: false }), [
    /log_slave_updates is OFF.*set log_slave_updates=ON/,
  ]],
  ["manage", followerWith({ serverId: 0 }), [/server_id is 0/]],
  ["manage", followerWith({ filters: ["Replicate_Do_DB"] }), [/Replicate_Do_DB/]],
  ["manage", followerWith({ otherChannels: ["b"] }), [/channels other than.*"b"/]],
  ["manage", followerWith({ performanceSchema: false, connectAttributesBytes: 0 }), [
    /performance_schema is OFF.*set performance_schema=ON in my\.cnf/,
  ]],
  ["manage", followerWith({ connectAttributesBytes: 0 }), [
    /attrs_size is 0.*set performance_schema_session_connect_attrs_size=512 in my\.cnf/,
  ]],
  ["manage", followerWith({ connectAttributesBytes: -1 }), []],
  ["manage", followerWith({ privileges: { account: "`x`@`%`", missing: ["PROCESS"] } }), [
    /lacks PROCESS.*GRANT PROCESS ON \*\.\* TO `x`@`%`/,
  ]],
  ["manage", followerWith({ durability: loose }), []],
  ["stand", followerWith({ durability: loose }), []],
  ["lead", followerWith({ durability: loose }), [
    /sync_binlog is 1000 and must be 1/,
    /innodb_flush_log_at_trx_commit is 2 and must be 1/,
  ]],
  [
    "lead",
    followerWith({
      semiSyncSource: { ...followerFacts.semiSyncSource, waitPoint: "AFTER_COMMIT" },
    }),
    [/wait point is AFTER_COMMIT and must be AFTER_SYNC/],
  ],
  ["manage", followerWith({ replication: { applier: "stopped", applierErrorNumber: 1062 } }), []],
  [
    "stand",
    followerWith({ ...waiting, replication: { applier: "stopped", applierErrorNumber: 1062 } }),
    [
      /error 1062/,
    ],
  ],
  // The state after a KILL of an applier that was waiting for the rest of a transaction.
  ["stand", followerWith({ replication: { applier: "stopped", applierErrorNumber: 13121 } }), []],
  ["stand", followerWith({ replication: { delaySeconds: 3600 } }), [
    /delayed replica \(SOURCE_DELAY = 3600/,
  ]],
  ["stand", followerWith({ version: old, replication: { delaySeconds: 1 } }), [/MASTER_DELAY = 1/]],
];

for (const [purpose, facts, wanted] of cases) {
  Deno.test(`whyIneligible() for "${purpose}" answers ${wanted.join(" and ") || "nothing"}`, () => {
    const reasons = whyIneligible(facts, purpose);
    assert.equal(reasons.length, wanted.length, reasons.join("; "));
    wanted.forEach((pattern, at) => assert.match(reasons[at] ?? "", pattern));
  });
}

Deno.test("a GTID set above the limit prevents joining, but not the election of a member", () => {
  const uuid = (n: number) => `${n.toString(16).padStart(8, "0")}-0000-4000-8000-000000000000`;
  const withHistory = (uuids: number) => {
    const history = Array.from({ length: uuids }, (_, n) => `${uuid(n)}:1-1234567`);
    return { ...followerFacts, executed: [...history, followerFacts.executed].join(",\n") };
  };
  assert.deepEqual(whyIneligible(withHistory(10_000), "manage"), []);
  assert.match(whyIneligible(withHistory(12_000), "manage").join(), /xenon supports 524288/);
  assert.deepEqual(whyIneligible(withHistory(12_000), "stand"), []);
});
