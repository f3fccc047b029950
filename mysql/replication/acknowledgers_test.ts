import assert from "node:assert/strict";
import { acknowledgerReader, acknowledgersQuery, missingAcknowledgers } from "./acknowledgers.ts";

const enough: readonly (readonly [boolean, number, number])[] = [
  [true, 1, 1],
  [true, 3, 2],
  // Without semi-sync nothing waits.
  [false, 0, 1],
];

const tooFew: readonly (readonly [number, number, string])[] = [
  [
    0,
    1,
    "writes wait for 1 acknowledgement and 0 replicas are connected: bring a replica back first",
  ],
  [
    1,
    2,
    "writes wait for 2 acknowledgements and 1 replica is connected: bring a replica back first",
  ],
  [
    0,
    2,
    "writes wait for 2 acknowledgements and 0 replicas are connected: bring 2 replicas back first",
  ],
];

Deno.test("missingAcknowledgers() is null if a commit would not wait", () => {
  for (const [enabled, clients, waitForCount] of enough) {
    assert.equal(missingAcknowledgers({ enabled, clients, waitForCount }), null);
  }
});

Deno.test("missingAcknowledgers() gives the required and connected counts, and the remedy", () => {
  for (const [clients, waitForCount, reason] of tooFew) {
    assert.equal(missingAcknowledgers({ enabled: true, clients, waitForCount }), reason);
  }
});

Deno.test("the variables of the dump sessions are read again only for an unknown session", async () => {
  let dumps = [{ id: 1, state: "sending" }, { id: 2, state: "" }];
  let semiSync = [1];
  let readings = 0;
  const read = acknowledgerReader((sql) => {
    if (sql !== acknowledgersQuery) return Promise.resolve(dumps);
    readings++;
    const found = dumps.filter(({ id }) => semiSync.includes(id));
    return Promise.resolve(found.map((dump) => ({ ...dump, uuid: `u${dump.id}` })));
  });
  await read(1);
  dumps = [{ id: 1, state: "idle" }, { id: 2, state: "" }];
  assert.deepEqual([await read(1), readings], [[{ id: 1, state: "idle", uuid: "u1" }], 1]);
  // Another session has replaced the first between two polls.
  [dumps, semiSync] = [[{ id: 2, state: "" }, { id: 3, state: "" }], [3]];
  assert.deepEqual([await read(1), readings], [[{ id: 3, state: "", uuid: "u3" }], 2]);
  // The last reading has missed a session that the server counts.
  semiSync = [2, 3];
  assert.equal((await read(2)).length, 2);
  dumps = [{ id: 2, state: "" }];
  assert.deepEqual([await read(1), readings], [[{ id: 2, state: "", uuid: "u2" }], 3]);
});
