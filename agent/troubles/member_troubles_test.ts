import assert from "node:assert/strict";
import type { Traits } from "../members/compatibility.ts";
import { noSince, releaseTroubles, unlikeTroubles } from "./member_troubles.ts";

const config = {
  vip: "10.0.0.100/24",
  heartbeatMs: 1_000,
  electionMs: 3_000,
  listensLocally: "",
  outdated: false,
};

function node(host: number, changes: Partial<typeof config> = {}, serverId = host): Traits {
  const server = {
    uuid: `uuid-${host}`,
    serverId,
    version: "8.4.3",
    dataFolder: "/var/lib/mysql",
    lowerCaseTableNames: 0,
  };
  return { id: `10.0.0.${host}:8801`, config: { ...config, ...changes }, server };
}

/** What the first of these nodes says of itself. */
function said(self: Traits, ...others: readonly Traits[]) {
  return unlikeTroubles(self, others, { since: noSince, at: 1_000 }).troubles;
}

Deno.test("of three nodes only the one without the virtual address is told so, once for each other", () => {
  const without = node(3, { vip: "" });
  assert.deepEqual(said(node(1), node(2), without), []);
  const found = said(without, node(1), node(2));
  assert.deepEqual(found.map(({ name }) => name), ["settings_differ", "settings_differ"]);
  assert.match(found[0]?.sentence ?? "", /10\.0\.0\.3:8801 has no virtual address/);
});

Deno.test("a setting that is being changed node by node counts minutes later, timing never", () => {
  const others = [node(1), node(2)];
  const [vip] = said(node(3, { vip: "" }), ...others);
  const [timing] = said(node(3, { electionMs: 9_000 }), ...others);
  assert.deepEqual([vip?.countsAt, timing?.countsAt], [301_000, Infinity]);
  const first = unlikeTroubles(node(3, { vip: "" }), others, { since: noSince, at: 1_000 });
  const later = unlikeTroubles(node(3, { vip: "" }), others, { since: first.since, at: 200_000 });
  assert.equal(later.troubles[0]?.countsAt, 301_000);
});

Deno.test("one server_id twice is told to both, at once, and to nobody else", () => {
  const twin = node(3, {}, 1);
  for (const [self, ...others] of [[node(1), node(2), twin], [twin, node(1), node(2)]] as const) {
    assert.deepEqual(said(self, ...others).map(({ name }) => name), ["server_id_twice"]);
  }
  assert.deepEqual(said(node(2), node(1), twin), []);
});

Deno.test("an agent that says nothing of its settings stands against nobody", () => {
  assert.deepEqual(said(node(1), { id: "10.0.0.2:8801" }, { id: "10.0.0.3:8801" }), []);
});

function withRelease(id: string, version: string): Traits {
  const place = { dataFolder: "/var/lib/mysql", lowerCaseTableNames: 0 };
  return { id, server: { uuid: id, serverId: Number(id), version, ...place } };
}

/** What each of three nodes with these versions says, the first of which leads. */
function saidOfReleases(...versions: readonly string[]): readonly string[] {
  const nodes = versions.map((version, index) => withRelease(String(index + 1), version));
  return nodes.map((self) => {
    const others = nodes.filter((one) => one !== self);
    return releaseTroubles(self, others, "1").map(({ name }) => name).join();
  });
}

Deno.test("an upgrade says at each of its steps who is next", () => {
  assert.deepEqual(saidOfReleases("8.0.40", "8.0.40", "8.0.40"), ["", "", ""]);
  assert.deepEqual(saidOfReleases("8.0.40", "8.4.7", "8.0.40"), ["", "newer_than_others", ""]);
  assert.deepEqual(
    saidOfReleases("8.0.40", "8.4.7", "8.4.7"),
    ["", "", ""],
    "now it may hand over",
  );
  assert.deepEqual(saidOfReleases("8.4.7", "8.0.40", "8.4.7"), ["", "older_than_leader", ""]);
  assert.deepEqual(saidOfReleases("8.4.7", "8.4.7", "8.4.7"), ["", "", ""]);
});

Deno.test("releases of one series follow each other in both directions", () => {
  assert.deepEqual(saidOfReleases("8.0.40", "8.0.41", "8.0.39"), ["", "", ""]);
  assert.deepEqual(saidOfReleases("9.7.4", "9.1.0", "9.7.4"), ["", "", ""]);
});

Deno.test("the sentence names who is older, and nothing is said while nobody leads", () => {
  const [self, old] = [withRelease("1", "8.4.7"), withRelease("2", "8.0.40")];
  const [trouble] = releaseTroubles(self, [old, withRelease("3", "8.0.40")], "3");
  assert.match(
    trouble?.sentence ?? "",
    /older ones would follow MySQL 8\.4\.7.*upgrade 2 \(8\.0\.40\) first$/,
  );
  assert.deepEqual(releaseTroubles(self, [old], ""), []);
  assert.deepEqual(releaseTroubles({ id: "1" }, [old], "2"), [], "nothing is known of its server");
});
