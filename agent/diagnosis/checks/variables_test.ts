import assert from "node:assert/strict";
import { followerWith } from "../../../tests/fakes/mysql_server.ts";
import { configOf, ownFile, placeWith, serverWith } from "../../../tests/fakes/host_facts.ts";
import type { ServerSettingFacts } from "./host_facts.ts";
import { checkVariables, isSameValue, recommendations, remedyFor } from "./variables.ts";
import { ownFileText, readOwnLines } from "../../../mysql/server/option_files.ts";

const { durability } = followerWith({});
const old = { major: 5, minor: 7, patch: 44, text: "5.7.44" };
const local = { port: 3306, bindAddress: "127.0.0.1,::1", skipNetworking: false, files: {} };

/** The variables to change, as "severity name = value". */
function unfulfilled(server: ServerSettingFacts): readonly string[] {
  return recommendations(server).filter(({ problem }) => problem !== null)
    .map(({ severity = "warning", name, value }) => `${severity} ${name} = ${value}`);
}

const cases: readonly (readonly [string, ServerSettingFacts, readonly string[]])[] = [
  ["a server with the documented settings", serverWith(), []],
  ["no GTIDs", serverWith({ gtidMode: "OFF", enforceGtidConsistency: "OFF" }), [
    "error gtid_mode = ON",
    "error enforce_gtid_consistency = ON",
  ]],
  ["no binary log", serverWith({ logBin: false }), ["error log_bin = binlog"]],
  ["the default server_id", serverWith({}, { untouched: new Set(["server_id"]) }), [
    "warning server_id = 167772161",
  ]],
  ["the package's bind-address", serverWith({}, { listenAddress: local }), [
    "error bind_address = *",
  ]],
  [
    "the same on a loopback node",
    serverWith({}, { listenAddress: local, address: null }),
    [],
  ],
  [
    "no network",
    serverWith({}, { listenAddress: { ...local, bindAddress: "*", skipNetworking: true } }),
    [
      "error skip_networking = OFF",
    ],
  ],
  [
    "settings that are not crash-safe",
    serverWith({
      durability: {
        ...durability,
        syncBinlog: 0,
        flushLogAtTrxCommit: 2,
        relayLogRecovery: true,
      },
    }),
    [
      "warning innodb_flush_log_at_trx_commit = 1",
      "warning sync_binlog = 1",
      "warning relay_log_recovery = OFF",
    ],
  ],
  [
    "settings that lose data in a crash, with both spellings of a name",
    serverWith({ variables: { binlog_error_action: "IGNORE_ERROR", innodb_log_checksums: "0" } }, {
      variables: new Map([
        ["innodb_doublewrite", "OFF"],
        ["replica_sql_verify_checksum", "OFF"],
        ["slave_sql_verify_checksum", "OFF"],
      ]),
    }),
    [
      "warning binlog_error_action = ABORT_SERVER",
      "warning innodb_log_checksums = ON",
      "warning innodb_doublewrite = ON",
      "warning replica_sql_verify_checksum = ON",
    ],
  ],
  ["an error log without warnings", serverWith({ logErrorVerbosity: 1 }), [
    "warning log_error_verbosity = 2",
  ]],
  [
    "a sync_binlog that the operator relaxed for replicas",
    serverWith({ durability: { ...durability, syncBinlog: 1000 } }, {
      followerSets: new Set(["sync_binlog"]),
    }),
    [],
  ],
  [
    "settings that make replicas lag or diverge",
    serverWith({}, {
      variables: new Map([
        ["binlog_format", "STATEMENT"],
        ["replica_parallel_workers", "4"],
        ["skip_name_resolve", "OFF"],
      ]),
    }),
    [
      "note replica_parallel_workers = 16",
      "warning binlog_format = ROW",
      "warning skip_name_resolve = ON",
    ],
  ],
  [
    "a member whose read-only start depends on its other persisted variables",
    serverWith({}, {
      startsReadOnly: false,
      persisted: new Set(["slow_query_log_file", "super_read_only"]),
    }),
    ["note super_read_only = ON"],
  ],
  [
    "a server with persisted variables that is not a member yet",
    serverWith({}, { startsReadOnly: false, persisted: new Set(["slow_query_log_file"]) }),
    [],
  ],
  [
    "MySQL 5.7, which has older names and no SET PERSIST",
    serverWith({ version: old }, {
      startsReadOnly: false,
      variables: new Map([
        ["skip_name_resolve", "ON"],
        ["slave_parallel_workers", "0"],
        ["slave_parallel_type", "DATABASE"],
        ["slave_preserve_commit_order", "OFF"],
      ]),
    }),
    [
      "note slave_parallel_workers = 16",
      "warning slave_parallel_type = LOGICAL_CLOCK",
      "warning slave_preserve_commit_order = ON",
      "warning super_read_only = ON",
    ],
  ],
];

for (const [name, server, wanted] of cases) {
  Deno.test(`unfulfilled settings of ${name}`, () => assert.deepEqual(unfulfilled(server), wanted));
}

Deno.test("skip_name_resolve is not set while accounts use host names", () => {
  const variables = new Map([["skip_name_resolve", "OFF"]]);
  const firstOf = (changes: Partial<ServerSettingFacts>) =>
    recommendations(serverWith({}, { variables, ...changes })).find(({ name }) =>
      name === "skip_name_resolve"
    )?.first ?? "";
  assert.equal(firstOf({}), "");
  assert.match(
    firstOf({ namedAccounts: ["'app'@'web1'"] }),
    /^change the host names of 'app'@'web1' to IP/,
  );
  assert.match(
    firstOf({ localhostAccounts: ["'app'@'localhost'"] }),
    /^check that the clients of 'app'@'localhost' use the socket, or .* at 127\.0\.0\.1/,
  );
  assert.match(firstOf({ knownByName: true }), /^set \[mysql\] socket/);
});

Deno.test("isSameValue() accepts all spellings of a boolean", () => {
  for (const on of ["ON", "on", "1", "true", null]) assert.ok(isSameValue(on, "ON"));
  for (const off of ["OFF", "0", "FALSE"]) assert.ok(!isSameValue(off, "ON"));
  assert.ok(isSameValue("logical_clock", "LOGICAL_CLOCK"));
});

Deno.test("sync_relay_log = 1 gets a note, and only the operator may relax it", () => {
  const server = serverWith({ durability: { ...durability, syncRelayLog: 1 } });
  assert.deepEqual(unfulfilled(server), ["note sync_relay_log = 10000"]);
  const note = recommendations(server).find(({ problem }) => problem !== null);
  assert.match(note?.first ?? "", /power supply/);
});

function findings(server: ServerSettingFacts, written: Record<string, string | null>, config = "") {
  const options = placeWith({ written: new Map(Object.entries(written)) });
  return checkVariables(server, options, configOf(`[mysql]\n${config}`))
    .filter(({ severity }) => severity !== "good");
}

Deno.test("options that no variable shows are reported", () => {
  const written = { "skip-grant-tables": null, "maximum-max-join-size": "9", "skip-new": null };
  assert.deepEqual(findings(serverWith(), written).map(({ about }) => about), [
    "skip_grant_tables",
    "maximum_max_join_size",
  ]);
});

Deno.test("an unsafe value that only the option file has is reported", () => {
  const running = {
    protocol_compression_algorithms: "uncompressed",
    max_allowed_packet: "9999999",
  };
  const variables = new Map(Object.entries({ ...running, innodb_doublewrite: "ON" }));
  const written = {
    "protocol-compression-algorithms": "zstd",
    "sync-binlog": "0",
    "max-allowed-packet": "16M",
    "innodb-doublewrite": "0",
  };
  const server = serverWith({}, { variables, persisted: new Set(["innodb_doublewrite"]) });
  assert.deepEqual(findings(server, written).map(({ severity, about }) => `${severity} ${about}`), [
    "warning protocol_compression_algorithms",
    "note sync_binlog",
  ]);
});

Deno.test("the advice changes a variable where the configuration sets it", () => {
  const variables = { replica_parallel_workers: "4", sync_relay_log: "1", log_raw: "ON" };
  const server = serverWith({ durability: { ...durability, syncRelayLog: 1 } }, {
    variables: new Map(Object.entries(variables)),
  });
  const config = 'variables = ["slave_parallel_workers=4", "log_raw=ON"]\n' +
    'slave-sysvars = "sync_relay_log=1"';
  assert.deepEqual(findings(server, {}, config).map(({ fix, autoFix }) => autoFix ?? fix), [
    "run xenon cluster set slave_parallel_workers=16",
    "change sync_relay_log in mysql.slave-sysvars",
    "run xenon cluster set --reset log_raw",
  ]);
});

Deno.test("performance_schema that nothing has turned off points to its sizes", () => {
  const server = serverWith({ performanceSchema: false, connectAttributesBytes: 0 });
  const fixes = (value: string) =>
    findings(server, { "performance-schema": value }, 'variables = ["performance_schema_x_size=9"]')
      .map(({ fix }) => fix).join("\n");
  assert.match(
    fixes("ON"),
    /^[^\n]*cluster set --reset performance_schema_x_size, and restart MySQL$/,
  );
  assert.match(fixes("OFF"), /^add "performance_schema = ON"/);
});

Deno.test("skip_slave_start must be in an option file if it cannot be persisted", () => {
  const about = (written: Record<string, string>) =>
    findings(serverWith({ version: old }), written).map(({ about }) => about);
  assert.ok(about({}).includes("skip_slave_start"));
  assert.ok(!about({ "skip-slave-start": "ON" }).includes("skip_slave_start"));
});

const nine = { major: 9, minor: 7, patch: 4, text: "9.7.4" };

const relay = { name: "relay_log_recovery", value: "OFF" };
const workers = { name: "replica_parallel_workers", value: "16", live: true };

Deno.test("a variable that needs a restart goes into xenon's option file", () => {
  const { fix, restart, autoFix } = remedyFor(relay, nine, placeWith());
  assert.equal(fix, `add "relay_log_recovery = OFF" to [mysqld] in ${ownFile}`);
  assert.equal(restart, true);
  assert.deepEqual(autoFix, { kind: "line", name: "relay_log_recovery", value: "OFF" });
});

Deno.test("no file is written if MySQL includes no directory", () => {
  const { fix, autoFix } = remedyFor(relay, nine, placeWith({ ownFile: null }));
  assert.match(fix, /in \/etc\/mysql\/my\.cnf$/);
  assert.equal(autoFix, null);
});

Deno.test("a dynamic variable is set with SET PERSIST if the server has it", () => {
  const sql = "SET PERSIST replica_parallel_workers = 16";
  const now = remedyFor(workers, nine, placeWith());
  assert.deepEqual([now.autoFix, now.restart], [{ kind: "statement", sql }, false]);
  assert.equal(remedyFor(workers, old, placeWith()).autoFix?.kind, "line");
});

Deno.test("a line that is written waits for a restart, and is not written again", () => {
  const written = new Map([["relay-log-recovery", "0"]]);
  const { fix, autoFix } = remedyFor(relay, nine, placeWith({ written }));
  assert.match(fix, /^the option file is already correct/);
  assert.equal(autoFix, null);
});

Deno.test("a line that another file overrides is left to the operator", () => {
  const ownLines = [{ name: "relay_log_recovery", value: "OFF" }];
  const written = new Map([["relay-log-recovery", "ON"]]);
  const { fix, autoFix } = remedyFor(relay, nine, placeWith({ ownLines, written }));
  assert.match(fix, /a later option file overrides it/);
  assert.equal(autoFix, null);
});

Deno.test("a persisted variable overrides every option file", () => {
  const persisted = new Set(["relay_log_recovery"]);
  const { fix, autoFix } = remedyFor(relay, nine, placeWith({ persisted }));
  assert.equal(fix, "run in MySQL: SET PERSIST_ONLY relay_log_recovery = OFF");
  assert.equal(autoFix, null);
});

Deno.test("nothing is written if a manual step must come first", () => {
  const careful = { name: "skip_name_resolve", value: "ON", first: "give 'app'@'web1' an address" };
  const { fix, autoFix } = remedyFor(careful, nine, placeWith());
  assert.match(fix, /^give 'app'@'web1' an address; then add "skip_name_resolve = ON"/);
  assert.equal(autoFix, null);
});

Deno.test("xenon's option file keeps its lines, and is written deterministically", () => {
  const relayLine = { name: "relay_log_recovery", value: "OFF" };
  const text = ownFileText([relayLine], [{ name: "bind_address", value: "*" }]);
  assert.match(text, /\n\[mysqld\]\nbind_address = \*\nrelay_log_recovery = OFF\n$/);
  const lines = readOwnLines(text) ?? [];
  assert.equal(ownFileText(lines, [relayLine]), text);
  assert.equal(readOwnLines("[mysqld]\nbind_address = *\n"), null, "not xenon's file");
});
