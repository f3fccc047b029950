import assert from "node:assert/strict";
import { requireVersion } from "../version.ts";
import {
  initFileEffects,
  isSafelyPersisted,
  missingOptions,
  parsePersisted,
} from "./next_start.ts";
import { readServerOptions } from "./option_files.ts";
import { readOnlyStartOptions, withoutStartOptions } from "./start_options.ts";

Deno.test("persisted variables are safe only if super_read_only has the last word", () => {
  const isSafe = (version: string, ...settings: string[]) => {
    const entries = settings.map((setting, Timestamp) => {
      const [name, Value] = setting.split("=");
      return [name, { Value, Metadata: { Timestamp } }];
    });
    const text = JSON.stringify({ Version: 1, mysql_server: Object.fromEntries(entries) });
    return isSafelyPersisted(parsePersisted(text)!, requireVersion(version));
  };
  const own = ["skip_replica_start=ON", "super_read_only=ON"];
  assert.ok(isSafe("8.4.0", ...own));
  assert.ok(isSafe("8.4.0", "read_only=OFF", ...own));
  assert.ok(isSafe("8.0.20", "super_read_only=1"));
  for (const later of ["read_only=0", "super_read_only=OFF", "skip_slave_start=OFF"]) {
    assert.ok(!isSafe("8.4.0", ...own, later), later);
  }
  for (const one of own) assert.ok(!isSafe("8.4.0", one), one);
  assert.equal(parsePersisted("{"), null);
});

Deno.test("options must make a start safe where persisted variables do not", () => {
  const missing = (version: string, ...args: string[]) => {
    const options = readServerOptions({ args, series: null }, { text: () => "", names: () => [] });
    return missingOptions(options, requireVersion(version)).join();
  };
  const both = ["--super-read-only", "--skip-slave-start"];
  assert.equal(missing("8.4.0", "--super-read-only=OFF"), "");
  assert.equal(missing("8.0.20"), "skip_slave_start");
  assert.equal(missing("5.7.44", ...both, "--read-only=OFF"), "");
  assert.equal(missing("5.7.44", ...both, "--skip-super-read-only"), "super_read_only");
  assert.equal(missing("5.7.44", ...both, "--loose-skip_slave_start=0"), "skip_slave_start");
  for (
    const off of ["--persisted-globals-load=0", "--skip-persisted-globals-load", "--no-defaults"]
  ) {
    assert.equal(missing("8.4.0", off), "super_read_only,skip_replica_start");
    assert.equal(missing("8.4.0", off, ...both), "");
  }
});

Deno.test("the agent's options are told from the same ones of a unit", () => {
  const own = ["--defaults-file=f", "--super-read-only=ON"];
  const added = readOnlyStartOptions(requireVersion("8.4.0"));
  assert.deepEqual(withoutStartOptions([...own, ...added]), own);
  assert.deepEqual(withoutStartOptions(own), own);
});

Deno.test("an init_file is unsafe if any statement turns read-only off", () => {
  const writable = [
    "set global read_only=0",
    "SET @@GLOBAL.super_read_only := 'OFF';",
    "SET GLOBAL max_connections = 9, read_only = DEFAULT;",
    "/*!80011 SET PERSIST read_only = OFF */;",
    "SET GLOBAL read_only = OFF;\nSET GLOBAL read_only = ON; -- not super_read_only",
    "SET GLOBAL super_read_only = 0;\nCREATE USER may_exist;\nSET GLOBAL super_read_only = 1;",
    "--\nSET GLOBAL read_only = 0;",
    "DO 1 AS `#`; SET GLOBAL `read_only` = 0;",
  ];
  for (const text of writable) assert.ok(initFileEffects(text).writable, text);
  const harmless = [
    "",
    "-- SET GLOBAL read_only = 0;\n# START REPLICA;\n/* SET GLOBAL read_only = 0; */",
    "SET GLOBAL super_read_only = 1, read_only := 'on';",
    "UPDATE ops.flags SET a = 1, read_only = 0;",
    "SET @read_only = 0, @was = @@GLOBAL.read_only, @sql = '; START REPLICA';",
    "SET GLOBAL transaction_read_only = OFF;",
  ];
  for (const text of harmless) {
    assert.deepEqual(initFileEffects(text), { writable: false, replicates: false }, text);
  }
  assert.ok(initFileEffects("start slave;").replicates);
});
