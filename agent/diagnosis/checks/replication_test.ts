import assert from "node:assert/strict";
import type { ReplicationFacts, ServerFacts } from "../../../mysql/facts/facts.ts";
import { followerFacts, followerWith } from "../../../tests/fakes/mysql_server.ts";
import { describe } from "../registry/finding.ts";
import { ReplicationChecks } from "./replication.ts";
import { checkServer } from "./server.ts";

const replication = followerFacts.replication!;

/** The findings after each of these polls, a second apart. */
const source = "3e11fa47-71ca-11e1-9e33-c80aa9429562";

function findingsAfter(
  polls: readonly Partial<ReplicationFacts & Pick<ServerFacts, "executed" | "received">>[],
  follows = true,
): readonly string[] {
  const checks = new ReplicationChecks();
  return polls.map((poll, second) => {
    const { executed = `${source}:1-5`, received = executed, ...changes } = poll;
    const facts = followerWith({ executed, received, replication: { ...replication, ...changes } });
    return [...checks.threads(facts, second * 1_000, follows ? "b:1" : null)].map(({ name }) =>
      name
    ).join();
  });
}

const well = { receiver: "running", receiverErrorNumber: 0, receiverError: "" } as const;

function failing(receiverErrorNumber: number, receiverError: string) {
  return { receiver: "stopped", receiverErrorNumber, receiverError } as const;
}

Deno.test("a receiver that reconnects briefly is not reported, but one that stays down is", () => {
  const out = { ...well, receiver: "connecting" } as const;
  assert.deepEqual(findingsAfter([well, out, out, well, well]), ["", "", "", "", ""]);
  assert.deepEqual(findingsAfter([out, out, out, out, out, well]), [
    "",
    "",
    "",
    "receiver_stopped",
    "receiver_stopped",
    "",
  ]);
});

Deno.test("a stopped receiver is not reported on a node without a primary", () => {
  const stopped = { ...well, receiver: "stopped" } as const;
  assert.deepEqual(findingsAfter(Array(5).fill(stopped), false), ["", "", "", "", ""]);
});

const equalIds =
  "Fatal error: The replica I/O thread stops because source and replica have equal " +
  "MySQL server ids; these ids must be different for replication to work";
const denied =
  "Error connecting to source 'repl_1@b:3306'. This was attempt 4/0, with a delay of 1 " +
  "seconds between attempts. Message: Access denied for user 'repl_1'@'a' (using password: YES)";
const unanswered =
  "Error reconnecting to source 'repl_1@b:3306'. This was attempt 1/86400, with a delay of 1 seconds " +
  "between attempts. Message: Lost connection to MySQL server at 'waiting for initial communication " +
  "packet', system error: 110";
const worker = "Worker 1 failed executing transaction 'u:11' at source log binlog.000001, " +
  "end_log_pos 4281; Error executing row event: 'Unknown database 'shop''";
const stoppedApplier = {
  applier: "stopped",
  applierErrorNumber: 1049,
  applierError: "Coordinator stopped because there were error(s) in the worker(s).",
  workerError: worker,
} as const;

/** The finding of a replica for facts that persist. */
const messages: readonly (readonly [string, Partial<ServerFacts>, RegExp])[] = [
  [
    "receiver_refused",
    { replication: { ...replication, ...failing(1045, denied) } },
    /refuses .* \(1045: Access denied for user 'repl_1'@'a' \(using password: YES\)\): .* otherwise set the same repl/,
  ],
  [
    "server_id_twice",
    { replication: { ...replication, ...failing(13117, equalIds) } },
    /\(13117: .*equal MySQL server ids.*unique server_id in my\.cnf/,
  ],
  [
    "transactions_out_of_reach",
    {
      replication: {
        ...replication,
        ...failing(13114, "Got fatal error 1236: the source has purged required binary logs"),
      },
    },
    /13114: .*xenon mysql rebuildme --from=b:1/,
  ],
  [
    "receiver_failed",
    { replication: { ...replication, ...failing(13114, "1236: 'bogus data in log event; the") } },
    /cannot read its own binary log: .*"xenon cluster switchover"/,
  ],
  [
    "receiver_failed",
    { replication: { ...replication, ...failing(13114, "1236: 'something new'") } },
    /something new'\): see the error logs of MySQL here and on b:1$/,
  ],
  [
    "receiver_refused",
    { replication: { ...replication, ...failing(1129, "Host 'a' is blocked") } },
    /is blocked\): unblock this host with TRUNCATE/,
  ],
  [
    "receiver_refused",
    { replication: { ...replication, ...failing(3118, "Account is locked") } },
    /locked\): .* on b:1, .* ACCOUNT UNLOCK$/,
  ],
  [
    "receiver_unconnected",
    { replication: { ...replication, ...failing(2013, unanswered) } },
    /\(2013: Lost connection.*check the load on b:1;.*set skip_name_resolve = ON in my\.cnf/,
  ],
  [
    "receiver_unconnected",
    { replication: { ...replication, ...failing(2003, "Can't connect to MySQL server on 'b'") } },
    /cannot reach .* \(2003: Can't connect.*bind_address/,
  ],
  [
    "applier_stopped",
    { replication: { ...replication, ...stoppedApplier } },
    /\(1049: Error executing row event: 'Unknown database 'shop''\): .*sql_log_bin=0/,
  ],
  [
    "applier_stopped",
    {
      replication: {
        ...replication,
        applier: "stopped",
        applierErrorNumber: 1396,
        applierError: "Error 'Operation CREATE USER failed' on query. Default database: ''. " +
          "Query: 'CREATE USER x IDENTIFIED BY 'secret''",
      },
    },
    /\(1396: Error 'Operation CREATE USER failed' on query\): the account exists here/,
  ],
  ["replica_filtered", { filters: ["Replicate_Do_DB"] }, /Replicate_Do_DB.*my\.cnf/],
  [
    "semi_sync_missing",
    { semiSyncReplica: { installed: false, enabled: false, status: false } },
    /\(replica plugin\)/,
  ],
  ["server_unfit", { gtidMode: "OFF" }, /gtid_mode is OFF/],
  [
    "privilege_missing",
    { privileges: { account: "`x`@`%`", missing: [], sparesSystemUsers: true } },
    /GRANT SYSTEM_USER ON \*\.\* TO `x`@`%`/,
  ],
];

for (const [wanted, changes, pattern] of messages) {
  Deno.test(`a replica with ${wanted} reports ${pattern.source.slice(0, 30)}`, () => {
    const facts: ServerFacts = { ...followerFacts, ...changes };
    const checks = new ReplicationChecks();
    const at = (ms: number) => [...checks.threads(facts, ms, "b:1"), ...checkServer(facts, true)];
    at(0);
    const findings = at(5_000);
    assert.deepEqual(findings.map(({ name }) => name), [wanted]);
    assert.match(findings.map(describe).join(), pattern);
    assert.doesNotMatch(findings.map(describe).join(), /secret/);
  });
}

Deno.test("two replicas that disconnect each other are reported even while they run", () => {
  const out = failing(13114, "A replica with the same server_uuid/server_id has connected");
  const names = findingsAfter([out, well, out, well, out, well, ...Array(15).fill(well)]);
  assert.deepEqual(names.slice(3, 6), Array(3).fill("server_id_twice"));
  assert.equal(names.at(-1), "");
});

Deno.test("a receiver that fails after each restart is reported until it receives something", () => {
  const checks = new ReplicationChecks();
  const failed = followerWith({ replication: { receiver: "stopped", receiverErrorNumber: 13125 } });
  const names = (facts: typeof failed, at: number) =>
    [...checks.threads(facts, at, "a:1")].map(({ name }) => name).join();
  const running = [0, 2_000, 4_000, 6_000].map((
    at,
  ) => (names(failed, at), names(followerWith({}), at + 1_500)));
  assert.deepEqual(running, ["", "", "receiver_failed", "receiver_failed"]);
  assert.equal(names(followerWith({ received: `${failed.received}:11` }), 8_000), "");
});

Deno.test("a receiver's error stays through every phase of a retry", () => {
  for (
    const error of [
      "binlog truncated in the middle of event",
      "the source has purged binary logs containing GTIDs",
    ]
  ) {
    const out = failing(13114, `Got fatal error 1236 from source: '${error}'`);
    const connecting = { ...well, receiver: "connecting" } as const;
    const emptied = { ...well, received: "" };
    const retry = [connecting, emptied, well, well, out];
    const names = findingsAfter([out, out, out, out, ...retry, ...retry, ...Array(16).fill(well)]);
    assert.equal(new Set(names.slice(3, 16)).size, 1);
    assert.notEqual(names[3], "");
    assert.equal(names.at(-1), "");
  }
});

Deno.test("one error of an idle receiver is not reported", () => {
  const names = findingsAfter([failing(13114, "error 1236"), ...Array(20).fill(well)]);
  assert.deepEqual(new Set(names), new Set([""]));
});

Deno.test("an applier's error stays until the agent's retry has applied something", () => {
  const received = `${source}:1-9`;
  const failed = { received, applier: "stopped", applierErrorNumber: 1205 } as const;
  const names = findingsAfter([failed, { received }, { received, executed: `${source}:1-6` }]);
  assert.deepEqual(names, ["applier_stopped", "applier_stopped", ""]);
});
