import assert from "node:assert/strict";
import { FakeClock } from "../../../../tests/fakes/clock.ts";
import { changesOf } from "../../../diagnosis/cluster/changes.ts";
import { History } from "./history.ts";
import type { LeadershipRecord } from "../../../schemas/history.ts";

const path = "/meta/history.json";

/** A file as the first release wrote it. Every later release must read it. */
const firstVersion = `{"version":1,"parts":[{"kind":"won","cluster":"c","term":5,"node":"b","at":` +
  `"2026-07-31T15:58:00.000Z","revision":2,"before":{"id":"a","term":4},"stood":"named",` +
  `"silentMs":40,"votes":[{"node":"c","granted":"yes","held":null}],"steps":[{"name":"elected",` +
  `"sentence":"elected by b, c","ms":20}],"openMs":180},{"kind":"lost","cluster":"c","term":4,` +
  `"node":"a","at":"2026-07-31T15:57:59.900Z","revision":2,"reasons":[{"name":` +
  `"server_unavailable","health":"dead"}],"sentence":"my server is dead","opened":true,` +
  `"awayMs":250,"givenUp":"","wish":null}]}\n`;

function disk(text: string | null) {
  const texts = new Map<string, string>(text === null ? [] : [[path, text]]);
  const warnings: string[] = [];
  const clock = new FakeClock();
  const open = () =>
    History.open({
      path,
      clock,
      log: { write: (_level, message) => void warnings.push(message) },
      files: {
        read: (_call, name) => Promise.resolve(texts.get(name) ?? null),
        writeDurably: (_call, name, written) => {
          texts.set(name, written);
          return Promise.resolve();
        },
      },
    });
  return { texts, warnings, open };
}

function won(term: number, more: Partial<LeadershipRecord> = {}): LeadershipRecord {
  const at = new Date(Date.UTC(2026, 7, 1) + term * 1_000).toISOString();
  const told = {
    kind: "won",
    cluster: "c",
    term,
    node: "b",
    at,
    revision: 1,
    before: null,
  } as const;
  const rest = { stood: "silence", unreachableMs: null, votes: [], steps: [], openMs: 1 } as const;
  return { ...told, ...rest, ...more } as LeadershipRecord;
}

Deno.test("a history file of the first release is read and written back unchanged", async () => {
  const { texts, open, warnings } = disk(firstVersion);
  const history = await open();
  assert.deepEqual(history.parts.map(({ kind }) => kind), ["won", "lost"]);
  history.add([won(6)]);
  await history.save();
  const again = await open();
  assert.equal(again.parts.length, 3);
  assert.deepEqual(
    JSON.parse(texts.get(path) ?? "").parts.slice(1),
    JSON.parse(firstVersion).parts,
  );
  assert.deepEqual(warnings, []);
});

Deno.test("a damaged history is set aside, and one from a later release is never written", async () => {
  const damaged = disk(firstVersion.slice(0, 200));
  const history = await damaged.open();
  history.add([won(6)]);
  await history.save();
  assert.equal(damaged.texts.get(`${path}.damaged`), firstVersion.slice(0, 200));
  assert.equal((await damaged.open()).parts.length, 1);
  const later = disk('{"version":2,"parts":[]}');
  const kept = await later.open();
  kept.add([won(6)]);
  await kept.save();
  assert.equal(later.texts.get(path), '{"version":2,"parts":[]}');
  assert.equal(kept.parts.length, 1);
  assert.match(later.warnings.join(), /from a later version and will not be updated/);
});

Deno.test("the history is bounded, and keeps the latest revision of the newest records", async () => {
  const history = await disk(null).open();
  history.add(Array.from({ length: 500 }, (_, term) => won(term + 1)));
  assert.equal(history.parts.length, 200);
  assert.equal(history.parts[0]?.term, 500);
  history.add([won(500, { revision: 3 }), won(500, { revision: 2 })]);
  assert.equal(history.parts[0]?.revision, 3);
  const steps = [{ name: "open", message: "x".repeat(300_000), ms: 1 }];
  history.add([won(501, { steps }), won(502, { steps })]);
  assert.ok(JSON.stringify(history.parts).length < 420_000);
  assert.equal(history.parts[0]?.term, 502);
});

Deno.test("the successor's record explains a leader that only learned of its replacement", () => {
  const reasons = [{ name: "later_leader", node: "b", term: 3 }];
  const lost = { ...won(2), kind: "lost", node: "a", reasons, opened: true, downtimeMs: 1_000 };
  const steps = [{ name: "elected", message: "", ms: 0 }];
  const next = won(3, { before: { id: "a", term: 2 }, unreachableMs: 6_000, steps, openMs: 200 });
  const [change] = changesOf([next, lost as unknown as LeadershipRecord], "c");
  assert.equal(change?.cause.name, "silence");
  assert.deepEqual(change?.downtime, { ms: 6_200, atMost: true });
});

Deno.test("a leader that left no record is reconstructed from its predecessor and successor", () => {
  const handedOver = {
    kind: "lost",
    cluster: "c",
    term: 2,
    node: "b",
    at: "2026-08-01T00:00:02.500Z",
    revision: 1,
    reasons: [{ name: "handed_over", node: "a" }],
    message: "handed over to a",
    opened: true,
    downtimeMs: 120,
    givenUp: "",
    pendingRequest: null,
  } as const;
  const later = won(4, { node: "c", before: { id: "a", term: 3 } });
  const changes = changesOf([later, handedOver, won(2)], "c");
  assert.deepEqual(changes.map(({ term, leader }) => `${term} ${leader}`), ["4 c", "3 a", "2 b"]);
  const { before, cause, downtime, opened, at } = changes[1] ?? {};
  assert.deepEqual([before, cause?.name, downtime, opened, at], [
    "b",
    "handed_over",
    { ms: 120, atMost: false },
    true,
    handedOver.at,
  ]);
  // Terms older than all retained records are not reconstructed.
  assert.deepEqual(changesOf([later], "c").map(({ term }) => term), [4]);
});

Deno.test("write downtime lasts until the successor of an interim leader is writable", () => {
  const rest = {
    cluster: "c",
    at: "2026-08-01T00:00:02.500Z",
    revision: 1,
    givenUp: "",
    pendingRequest: null,
  };
  const died = {
    ...rest,
    ...{ term: 2, node: "a", opened: true, downtimeMs: 900 },
    kind: "lost",
    reasons: [{ name: "server_unavailable", health: "dead" }],
    message: "my server is dead",
  } as const;
  const handedOver = {
    ...rest,
    ...{ term: 3, node: "b", opened: false, downtimeMs: 90 },
    kind: "lost",
    reasons: [{ name: "handed_over", node: "c" }],
    message: "handed over to c",
  } as const;
  const interim = won(3, { node: "b", before: { id: "a", term: 2 }, openMs: null });
  const next = won(4, { node: "c", before: { id: "b", term: 3 } });
  const changes = changesOf([next, handedOver, interim, died], "c");
  assert.deepEqual(changes.map(({ term, opened, downtime }) => [term, opened, downtime?.ms]), [
    [4, true, undefined],
    [3, false, 900],
  ]);
});

Deno.test("another member's events are stored once, in order of time", async () => {
  const { open, texts } = disk(null);
  const event = (node: string, at: string) => ({ at, node, kind: "read_only", message: "cutover" });
  const own = event("a", "2026-08-02T00:00:00Z");
  const other = event("b", "2026-08-01T00:00:00Z");
  const history = await open();
  history.addEvents([own]);
  history.addEvents([other, { ...own }]);
  await history.save();
  assert.deepEqual((await open()).encode().events, [own, other]);
  texts.clear();
  history.addEvents([{ ...other }]);
  await history.save();
  assert.equal(texts.size, 0, "known events cause no write");
});
