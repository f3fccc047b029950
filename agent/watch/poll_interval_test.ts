import assert from "node:assert/strict";
import { type ServerView, UNSEEN_SERVER } from "../../raft/types.ts";
import { PollInterval } from "./poll_interval.ts";

const settled: ServerView = { ...UNSEEN_SERVER, health: "alive", inStep: true, unfit: null };
const end = (logEnd: string | null) => ({ logEnd, heardAt: 0 });

Deno.test("a follower that has everything is looked at once a second until its leader writes", () => {
  const rest = new PollInterval(200);
  assert.equal(rest.everyMs, 200);
  rest.seen(settled, end("b.1:400"));
  assert.equal(rest.everyMs, 1_000);
  assert.equal(rest.ends(end("b.1:400")), false);
  assert.equal(rest.ends(end("b.1:500")), true);
  assert.equal(rest.ends(end(null)), true);
  assert.equal(rest.ends(null), true);
});

Deno.test("a server that leads, lags or cannot lead never rests", () => {
  const rest = new PollInterval(200);
  const restless: readonly (readonly [ServerView, ReturnType<typeof end> | null])[] = [
    [settled, null],
    [settled, end(null)],
    [{ ...settled, inStep: false }, end("b.1:400")],
    [{ ...settled, unapplied: 1 }, end("b.1:400")],
    [{ ...settled, unfit: "its disk is full" }, end("b.1:400")],
    [{ ...settled, health: "blocked" }, end("b.1:400")],
  ];
  for (const [view, heard] of restless) {
    rest.seen(view, heard);
    assert.equal(rest.everyMs, 200);
    assert.equal(rest.ends(end("b.1:500")), false);
  }
});

Deno.test("a silent server is given as much time after a rest as it is without one", () => {
  const rest = new PollInterval(200);
  rest.looked(5_000);
  assert.equal(rest.unaskedUntil, -Infinity);
  rest.seen(settled, end("b.1:400"));
  rest.looked(6_000);
  assert.equal(rest.unaskedUntil, 5_800);
  rest.looked(6_200);
  assert.equal(rest.unaskedUntil, 5_800);
});
