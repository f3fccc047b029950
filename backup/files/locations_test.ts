import assert from "node:assert/strict";
import type { ServerDirectories } from "../../mysql/server/server_variables.ts";
import {
  belongs,
  contentProblem,
  locationFor,
  locationsOf,
  mayHoldData,
  pathProblem,
  separateLocations,
} from "./locations.ts";

const data = "/var/lib/mysql";
const plain: ServerDirectories = {
  data,
  redo: data,
  undo: data,
  system: data,
  systemFiles: ["ibdata1"],
  binaryLog: { directory: data, base: "binlog", index: `${data}/binlog.index` },
  relayLog: { directory: data, base: "relay", index: `${data}/relay.index` },
};

Deno.test("locationsOf() returns one location if everything is in the data directory", () => {
  const locations = locationsOf(plain);
  assert.deepEqual(locations.map(({ role }) => role), ["data"]);
  assert.equal(locationFor(locations, "undo_001").directory, data);
});

Deno.test("locationFor() sends each copied file to the directory that the server reads it from", () => {
  const locations = locationsOf({
    ...plain,
    redo: "/fast/redo",
    undo: `${data}/undo`,
    binaryLog: { directory: "/logs", base: "bin.log", index: "/index/bin.index" },
  });
  assert.equal(locationFor(locations, "#innodb_redo").directory, "/fast/redo");
  assert.equal(locationFor(locations, "undo_002").directory, `${data}/undo`);
  assert.equal(locationFor(locations, "undo001").directory, `${data}/undo`, "MySQL 5.7");
  assert.equal(locationFor(locations, "bin.log.000042").directory, "/logs");
  assert.equal(locationFor(locations, "bin.index").directory, "/index");
  assert.equal(locationFor(locations, "mysql.ibd").directory, data);
  assert.deepEqual(separateLocations(locations).map(({ directory }) => directory), [
    data,
    "/fast/redo",
    "/logs",
    "/index",
  ]);
});

Deno.test("belongs() excludes unrelated files in a shared directory, and job directories", () => {
  const logs = locationsOf({
    ...plain,
    binaryLog: { directory: "/logs", base: "bin", index: "/logs/bin.index" },
  }).find(({ role }) => role === "binaryLog");
  assert.ok(logs !== undefined);
  const names = ["bin.000001", "bin.index", "bin.000001.gz", "xbin.000001", "syslog", "bin.1"];
  assert.deepEqual(names.filter((name) => belongs(logs, name)), ["bin.000001", "bin.index"]);
  const [all] = locationsOf(plain);
  assert.ok(all !== undefined);
  assert.equal(belongs(all, "shop"), true);
  assert.equal(belongs(all, ".xenon-old-3"), false);
  assert.equal(belongs(all, "lost+found"), false);
});

Deno.test("pathProblem() refuses paths that may not belong to the server", () => {
  for (
    const path of ["/", "/var", "var/lib/mysql", "/var/../etc/x", "/usr/lib/mysql", "/a//b", ""]
  ) {
    assert.notEqual(pathProblem(path), null, path);
  }
  for (
    const path of [data, "/usr/local/mysql/data", "/srv/mysql/data", "/tmp/xenon-1/mysql1/data"]
  ) {
    assert.equal(pathProblem(path), null, path);
  }
  assert.equal(pathProblem("/binlogs", "binaryLog"), null);
});

Deno.test("contentProblem() accepts only a MySQL data directory or an empty one", () => {
  assert.equal(contentProblem(data, []), null);
  assert.equal(contentProblem(data, ["lost+found", ".xenon-old-1"]), null);
  assert.equal(contentProblem(data, ["ibdata1", "shop"]), null);
  assert.equal(contentProblem(data, ["undo001"]), null, "undo logs of MySQL 5.7");
  assert.equal(contentProblem(data, ["#clone", "#ib_16384_0.dblwr"]), null, "a half made copy");
  assert.match(contentProblem("/home/ann", ["letters", "photos"]) ?? "", /no MySQL data/);
});

Deno.test("contentProblem() accepts what a running replica writes after its data was deleted", () => {
  const relayLogs = ["db1-relay-bin.000001", "db1-relay-bin.index"];
  const binaryLogs = ["binlog.000007", "binlog.index"];
  assert.equal(contentProblem(data, [...relayLogs, "master.info", "relay-log.info"]), null);
  assert.equal(contentProblem(data, [...binaryLogs, "ib_buffer_pool"]), null);
  assert.match(contentProblem(data, [...relayLogs, "letters"]) ?? "", /no MySQL data/);
  assert.match(contentProblem("/backup/logs", binaryLogs) ?? "", /no MySQL data/);
});

Deno.test("what a running primary writes after its data was deleted does not prevent a rebuild", () => {
  const location = { role: "data", directory: data, names: null } as const;
  for (
    const name of [
      "mysqld-auto.cnf.backup",
      "ib_buffer_pool",
      "ib_buffer_pool.incomplete",
      "ibtmp1",
      "undo_1_trunc.log",
      "binlog.index_crash_safe",
      "binlog.~rec~",
    ]
  ) {
    assert.equal(contentProblem(data, [name]), null, name);
    assert.equal(mayHoldData(location, name), false, name);
  }
  const logs = ["binlog.000001", "binlog.index"];
  assert.equal(contentProblem(data, logs, `${data}/binlog.index`), null);
  assert.match(contentProblem(data, logs, "/logs/binlog.index") ?? "", /no MySQL data/);
  assert.match(
    contentProblem(data, [...logs, "letters"], `${data}/binlog.index`) ?? "",
    /no MySQL/,
  );
});
