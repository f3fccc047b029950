import assert from "node:assert/strict";
import { readOnlyStartOptions } from "./start_options.ts";
import { parseVersion, type Version } from "../version.ts";

function version(text: string): Version {
  const read = parseVersion(text);
  assert.ok(read.ok);
  return read.version;
}

Deno.test("readOnlyStartOptions() sets super_read_only and loads semi-sync disabled", () => {
  assert.deepEqual(readOnlyStartOptions(version("9.7.4")), [
    "--super-read-only=ON",
    "--skip-replica-start=ON",
    "--plugin-load-add=semisync_source.so",
    "--plugin-load-add=semisync_replica.so",
    "--loose-rpl-semi-sync-source-enabled=OFF",
    "--loose-rpl-semi-sync-replica-enabled=OFF",
    "--loose-rpl-semi-sync-source-timeout=4294967295",
  ]);
});

Deno.test("readOnlyStartOptions() uses the master/slave names before 8.0.26", () => {
  for (const text of ["5.7.44", "8.0.25"]) {
    const options = readOnlyStartOptions(version(text)).join(" ");
    assert.match(options, /^--super-read-only=ON --skip-slave-start --plugin-load-add=semisync_m/);
    assert.doesNotMatch(options, /replica|source/);
  }
  assert.match(readOnlyStartOptions(version("8.0.26")).join(" "), /semisync_source/);
});

/** The semi-sync libraries that are added, and the variable names that are used. */
function semiSync(libraries: string, of = "8.0.40"): readonly string[] {
  return readOnlyStartOptions(version(of), libraries).flatMap((option) =>
    /semisync_\w+|semi-sync-\w+-enabled/.exec(option)?.[0] ?? []
  );
}

Deno.test("readOnlyStartOptions() adds no library for a plugin that the option file loads", () => {
  const older = ["semi-sync-master-enabled", "semi-sync-slave-enabled"];
  assert.deepEqual(semiSync("semisync_master.so;semisync_slave.so"), older);
  assert.deepEqual(semiSync("rpl_semi_sync_master=semisync_master.so"), [
    "semisync_slave",
    ...older,
  ]);
  assert.deepEqual(semiSync("semisync_master.so;semisync_replica.so"), [
    "semi-sync-master-enabled",
    "semi-sync-replica-enabled",
  ]);
  const newer = ["semi-sync-source-enabled", "semi-sync-replica-enabled"];
  assert.deepEqual(semiSync("semisync_source.so;semisync_replica.so"), newer);
  const gone = semiSync("semisync_master.so;semisync_slave.so", "9.7.4");
  assert.deepEqual(gone, ["semisync_source", "semisync_replica", ...newer], "no such libraries");
  assert.deepEqual(semiSync("mysql_clone.so"), ["semisync_source", "semisync_replica", ...newer]);
});
