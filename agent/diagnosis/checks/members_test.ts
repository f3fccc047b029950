import assert from "node:assert/strict";
import type { Fingerprint } from "../../schemas/cluster.ts";
import { Durations } from "./durations.ts";
import { checkUpgrade, ownConflicts } from "./members.ts";
import { describe } from "../registry/finding.ts";

const config = {
  vip: "10.0.0.100/24",
  heartbeatMs: 1_000,
  electionMs: 3_000,
  listensLocally: "",
  outdated: false,
  hostName: "",
};

function node(host: number, changes: Partial<typeof config> = {}, serverId = host): Fingerprint {
  const server = {
    uuid: `uuid-${host}`,
    serverId,
    version: "8.4.3",
    dataFolder: "/var/lib/mysql",
    lowerCaseTableNames: 0,
  };
  return { id: `10.0.0.${host}:8801`, config: { ...config, ...changes }, server };
}

/** The conflicts that the first node reports. */
function reported(self: Fingerprint, ...others: readonly Fingerprint[]) {
  return ownConflicts(self, others, { durations: new Durations(), at: 1_000 });
}

Deno.test("only the node without the virtual IP reports it, once for each other node", () => {
  const without = node(3, { vip: "" });
  assert.deepEqual(reported(node(1), node(2), without), []);
  const found = reported(without, node(1), node(2));
  assert.deepEqual(found.map(({ name }) => name), ["settings_differ", "settings_differ"]);
  assert.match(found[0]?.message ?? "", /10\.0\.0\.3:8801 has no virtual IP/);
});

Deno.test("members compare their configured timings, if both report them", () => {
  const configured = (host: number, electionMs: number): Fingerprint => ({
    ...node(host),
    config: { ...config, configured: { heartbeatMs: 1_000, electionMs } },
  });
  assert.deepEqual(reported(configured(1, 9_000), node(2)), []);
  assert.match(reported(configured(1, 9_000), configured(2, 3_000))[0]?.message ?? "", /9000 ms/);
});

Deno.test("a setting that is being changed node by node counts minutes later, timing never", () => {
  const others = [node(1), node(2)];
  const [vip] = reported(node(3, { vip: "" }), ...others);
  const [timing] = reported(node(3, { electionMs: 9_000 }), ...others);
  assert.deepEqual([vip?.countsAt, timing?.countsAt], [301_000, Infinity]);
  const durations = new Durations<string>();
  ownConflicts(node(3, { vip: "" }), others, { durations, at: 1_000 });
  const later = ownConflicts(node(3, { vip: "" }), others, { durations, at: 200_000 });
  assert.equal(later[0]?.countsAt, 301_000);
});

Deno.test("a duplicate server_id is reported by both nodes, and by no other", () => {
  const twin = node(3, {}, 1);
  for (const [self, ...others] of [[node(1), node(2), twin], [twin, node(1), node(2)]] as const) {
    assert.deepEqual(reported(self, ...others).map(({ name }) => name), ["server_id_twice"]);
  }
  assert.deepEqual(reported(node(2), node(1), twin), []);
});

function withRelease(id: string, version: string): Fingerprint {
  const place = { dataFolder: "/var/lib/mysql", lowerCaseTableNames: 0 };
  return { id, config, server: { uuid: id, serverId: Number(id), version, ...place } };
}

/** The findings of three nodes with these versions. The first is the primary. */
function upgradeFindings(...versions: readonly string[]): readonly string[] {
  const nodes = versions.map((version, index) => withRelease(String(index + 1), version));
  return nodes.map((self) => {
    const others = nodes.filter((one) => one !== self);
    return checkUpgrade(self, others, "1").map(({ name }) => name).join();
  });
}

Deno.test("each step of a rolling upgrade names the next server", () => {
  assert.deepEqual(upgradeFindings("8.0.40", "8.0.40", "8.0.40"), ["", "", ""]);
  assert.deepEqual(upgradeFindings("8.0.40", "8.4.7", "8.0.40"), ["", "newer_than_others", ""]);
  assert.deepEqual(
    upgradeFindings("8.0.40", "8.4.7", "8.4.7"),
    ["", "", ""],
    "a switchover is now possible",
  );
  assert.deepEqual(upgradeFindings("8.4.7", "8.0.40", "8.4.7"), ["", "older_than_leader", ""]);
  assert.deepEqual(upgradeFindings("8.4.7", "8.4.7", "8.4.7"), ["", "", ""]);
});

Deno.test("releases of one series replicate in both directions", () => {
  assert.deepEqual(upgradeFindings("8.0.40", "8.0.41", "8.0.39"), ["", "", ""]);
  assert.deepEqual(upgradeFindings("9.7.4", "9.1.0", "9.7.4"), ["", "", ""]);
});

Deno.test("the finding names the older servers, and needs a primary", () => {
  const self = withRelease("1", "8.4.7");
  const old = withRelease("2", "8.0.40");
  const [warning] = checkUpgrade(self, [old, withRelease("3", "8.0.40")], "3");
  assert.match(
    describe(warning!),
    /older servers would replicate from MySQL 8\.4\.7.*upgrade 2 \(8\.0\.40\) first$/,
  );
  assert.deepEqual(checkUpgrade(self, [old], ""), []);
  assert.deepEqual(
    checkUpgrade({ id: "1", config }, [old], "2"),
    [],
    "nothing is known of its server",
  );
});
