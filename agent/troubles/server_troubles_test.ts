import assert from "node:assert/strict";
import type { ReplicationFacts, ServerFacts } from "../../mysql/facts/facts.ts";
import { followerFacts, followerWith } from "../../tests/fakes/mysql_server.ts";
import { noReceiverMemory, serverTroubles } from "./server_troubles.ts";

const replication = followerFacts.replication!;

/** What is said after each of these looks, a second apart. */
function saidAfter(looks: readonly Partial<ReplicationFacts>[], follows = true): readonly string[] {
  let memory = noReceiverMemory;
  return looks.map((changes, second) => {
    const facts = followerWith({ replication: { ...replication, ...changes } });
    const duty = { at: second * 1_000, leader: "b:1", follows, acknowledges: true };
    const seen = serverTroubles(memory, facts, duty);
    memory = seen.memory;
    return seen.troubles.map(({ name }) => name).join();
  });
}

const well = { receiver: "running", receiverErrorNumber: 0, receiverError: "" } as const;

function failing(receiverErrorNumber: number, receiverError: string) {
  return { receiver: "stopped", receiverErrorNumber, receiverError } as const;
}

Deno.test("a receiver that connects anew for a moment is no trouble, one that stays out is", () => {
  const out = { ...well, receiver: "connecting" } as const;
  assert.deepEqual(saidAfter([well, out, out, well, well]), ["", "", "", "", ""]);
  assert.deepEqual(saidAfter([out, out, out, out, out, well]), [
    "",
    "",
    "",
    "receiver_stopped",
    "receiver_stopped",
    "",
  ]);
});

Deno.test("a node that is told to follow nobody has no trouble with its receiver", () => {
  const stopped = { ...well, receiver: "stopped" } as const;
  assert.deepEqual(saidAfter(Array(5).fill(stopped), false), ["", "", "", "", ""]);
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

/** What a follower says of which facts, as they last. */
const sentences: readonly (readonly [string, Partial<ServerFacts>, RegExp])[] = [
  [
    "receiver_refused",
    { replication: { ...replication, ...failing(1045, denied) } },
    /refuses .* \(1045: Access denied for user 'repl_1'@'a' \(using password: YES\)\): correct repl/,
  ],
  [
    "server_id_twice",
    { replication: { ...replication, ...failing(13117, equalIds) } },
    /\(13117: .*equal MySQL server ids.*own server_id in my\.cnf/,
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
    "receiver_unconnected",
    { replication: { ...replication, ...failing(2013, unanswered) } },
    /\(2013: Lost connection.*set skip_name_resolve=ON in my\.cnf there/,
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
    /\(1396: Error 'Operation CREATE USER failed' on query\): /,
  ],
  ["replica_filtered", { filters: ["Replicate_Do_DB"] }, /Replicate_Do_DB.*my\.cnf/],
  [
    "semi_sync_missing",
    { semiSyncReplica: { installed: false, enabled: false, status: false } },
    /\(replica half\)/,
  ],
  ["server_unfit", { gtidMode: "OFF" }, /gtid_mode is OFF/],
  [
    "privilege_missing",
    { privileges: { account: "`x`@`%`", missing: [], sparesSystemUsers: true } },
    /GRANT SYSTEM_USER ON \*\.\* TO `x`@`%`/,
  ],
];

for (const [wanted, changes, pattern] of sentences) {
  Deno.test(`a follower with ${wanted} says ${pattern.source.slice(0, 30)}`, () => {
    const facts: ServerFacts = { ...followerFacts, ...changes };
    const duty = { leader: "b:1", follows: true, acknowledges: true };
    const { memory } = serverTroubles(noReceiverMemory, facts, { ...duty, at: 0 });
    const { troubles } = serverTroubles(memory, facts, { ...duty, at: 5_000 });
    assert.deepEqual(troubles.map(({ name }) => name), [wanted]);
    assert.match(troubles[0]?.sentence ?? "", pattern);
    assert.doesNotMatch(troubles[0]?.sentence ?? "", /secret/);
  });
}

Deno.test("two replicas that throw each other out are told so while they run in between", () => {
  const out = failing(13114, "A replica with the same server_uuid/server_id has connected");
  const said = saidAfter([out, well, out, well, out, well, ...Array(15).fill(well)]);
  assert.deepEqual(said.slice(3, 6), Array(3).fill("server_id_twice"));
  assert.equal(said.at(-1), "");
});
