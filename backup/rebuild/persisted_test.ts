import assert from "node:assert/strict";
import { parseVersion } from "../../mysql/version.ts";
import { persistedSettings, whyWritable } from "./persisted.ts";

function settings(version: string, before: unknown = null): unknown {
  const read = parseVersion(version);
  assert.ok(read.ok);
  const old = before === null ? null : JSON.stringify(before);
  const text = persistedSettings(old, { version: read.version, timestampMs: 5 });
  return text === null ? null : JSON.parse(text);
}

const on = { Value: "ON", Metadata: { Host: "localhost", User: "xenon", Timestamp: 5_000 } };
const theirs = { Value: "9", Metadata: { Host: "", User: "ann", Timestamp: 1 } };

Deno.test("persistedSettings() closes the first start of every version that reads the file", () => {
  assert.equal(settings("5.7.44"), null);
  // Nothing but my.cnf keeps these from replicating; an unknown setting would keep them from starting.
  assert.deepEqual(settings("8.0.23"), { Version: 1, mysql_server: { super_read_only: on } });
  for (
    const [version, skip] of [["8.0.24", "skip_slave_start"], ["8.0.29", "skip_replica_start"]]
  ) {
    assert.deepEqual(settings(version ?? ""), {
      Version: 1,
      mysql_server: {
        super_read_only: on,
        mysql_server_static_options: { [skip ?? ""]: on },
      },
    });
  }
  for (const version of ["8.0.30", "8.4.3", "9.7.4"]) {
    assert.deepEqual(settings(version), {
      Version: 2,
      mysql_static_variables: { skip_replica_start: on },
      mysql_dynamic_variables: { super_read_only: on },
    });
  }
});

Deno.test("persistedSettings() keeps what an operator persisted, in the form that it has", () => {
  const first = {
    Version: 1,
    mysql_server: { max_connections: theirs, mysql_server_static_options: { back_log: theirs } },
  };
  for (const version of ["8.0.28", "8.0.36"]) {
    assert.deepEqual(settings(version, first), {
      Version: 1,
      mysql_server: {
        max_connections: theirs,
        super_read_only: on,
        mysql_server_static_options: { back_log: theirs, skip_replica_start: on },
      },
    });
  }
  const second = { Version: 2, mysql_dynamic_variables: { max_connections: theirs } };
  assert.deepEqual(settings("8.4.3", second), {
    Version: 2,
    mysql_static_variables: { skip_replica_start: on },
    mysql_dynamic_variables: { max_connections: theirs, super_read_only: on },
  });
});

Deno.test("persistedSettings() begins anew where the old file cannot be read", () => {
  assert.deepEqual(settings("8.4.3", "torn"), settings("8.4.3"));
});

Deno.test("whyOpen() refuses a copy on which MySQL 5.7 would take writes at once", () => {
  const set = (value: string) => new Map([["super_read_only", value]]);
  assert.match(
    whyWritable("5.7.44-log", set("FALSE")) ?? "",
    /^MySQL 5\.7\.44-log would .*: write super_read/,
  );
  assert.match(whyWritable("5.7.44", new Map()) ?? "", /skip_slave_start into the option file/);
  assert.equal(whyWritable("5.7.44", set("TRUE")), null);
  assert.equal(whyWritable("8.0.11", set("FALSE")), null);
});
