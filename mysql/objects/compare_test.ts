import assert from "node:assert/strict";
import { compareKind, type Pair } from "./compare.ts";

/** Checksums by name. Each object has a bucket of its own. */
type Objects = Readonly<Record<string, number>>;

/** A server that cycles through these states, one for each reading. */
function server(name: string, states: readonly Objects[], waits: string[] = []): Pair["primary"] {
  let readings = 0;
  return ({ buckets, after }) => {
    waits.push(after);
    const entries = Object.entries(states[readings++ % states.length]!)
      .map(([id, checksum]) => ({ id, checksum, bucket: id.charCodeAt(0), count: 800 }))
      .filter(({ bucket }) => buckets?.includes(bucket) ?? true);
    return Promise.resolve({ entries, executed: `${name}${readings}` });
  };
}

function pairOf(primary: readonly Objects[], replica: readonly Objects[], waits?: string[]): Pair {
  return { primary: server("p", primary, waits), replica: server("r", replica, waits) };
}

Deno.test("a difference has a direction", async () => {
  const pair = pairOf([{ "a\0t": 1, b: 1, d: 1 }], [{ b: 2, c: 1, d: 1 }]);
  assert.deepEqual((await compareKind(pair, "table")).differences, [
    { key: ["a", "t"], state: "missing" },
    { key: ["b"], state: "changed" },
    { key: ["c"], state: "extra" },
  ]);
});

Deno.test("an object that keeps changing is not reported, and hides no other", async () => {
  const both = { a: 1, b: 1 };
  const { differences } = await compareKind(pairOf([both, both, both, { b: 1 }], [{}]), "table");
  assert.deepEqual(differences, [{ key: ["b"], state: "missing" }]);
});

Deno.test("each listing of a replicated kind waits for the other server's transactions", async () => {
  for (const [kind, expected] of [["table", ",,,p2,r2"], ["plugin", ",,,,"]] as const) {
    const waits: string[] = [];
    await compareKind(pairOf([{ a: 1 }], [{}], waits), kind, [{ key: ["a"], state: "missing" }]);
    assert.equal(waits.join(), expected);
  }
});

Deno.test("the number of listed objects is limited", async () => {
  const result = await compareKind(pairOf([{ a: 1, b: 1, c: 1, d: 1 }], [{}]), "table");
  assert.equal(result.differences.length, 3);
  assert.ok(result.partial);
});
