import assert from "node:assert/strict";
import { parseVersion } from "../../mysql/version.ts";
import { persistedSettings, whyWritable } from "./first_start.ts";

function settings(version: string, before: unknown = null): unknown {
  const read = parseVersion(version);
  assert.ok(read.ok);
  const old = before === null ? null : JSON.stringify(before);
  const text = persistedSettings(old, { version: read.version, timestampMs: 5 });
  return text === null ? null : JSON.parse(text);
}

const on = { Value: "ON", Metadata: { Host: "localhost", User: "xenon", Timestamp: 5_000 } };
const theirs = { Value: "9", Metadata: { Host: "", User: "ann", Timestamp: 1 } };

Deno.test("persistedSettings() makes the first start read-only on every version that reads the file", () => {
  assert.equal(settings("5.7.44"), null);
  // Only my.cnf can stop replication on these versions; an unknown setting would prevent startup.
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

Deno.test("persistedSettings() keeps an operator's settings and the file's format", () => {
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

Deno.test("persistedSettings() replaces an unreadable file", () => {
  assert.deepEqual(settings("8.4.3", "torn"), settings("8.4.3"));
});

Deno.test("whyWritable() reports that MySQL 5.7 would start writable", () => {
  const set = (value: string) => new Map([["super_read_only", value]]);
  assert.match(
    whyWritable("5.7.44-log", set("FALSE")) ?? "",
    /^MySQL 5\.7\.44-log would .*: add super_read/,
  );
  assert.match(whyWritable("5.7.44", new Map()) ?? "", /skip_slave_start to the option file/);
  assert.equal(whyWritable("5.7.44", set("TRUE")), null);
  assert.equal(whyWritable("8.0.11", set("FALSE")), null);
});

Deno.test("a persisted event scheduler starts only after super_read_only is applied", () => {
  const withScheduler = (Value: string) =>
    settings("8.0.23", { Version: 1, mysql_server: { event_scheduler: { ...theirs, Value } } });
  const later = { ...on, Metadata: { ...on.Metadata, Timestamp: 5_001 } };
  const file = (event_scheduler: unknown) => ({
    Version: 1,
    mysql_server: { event_scheduler, super_read_only: on },
  });
  assert.deepEqual(withScheduler("ON"), file(later));
  assert.deepEqual(withScheduler("OFF"), file({ ...theirs, Value: "OFF" }));
});
