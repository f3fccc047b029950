import assert from "node:assert/strict";
import { Timers } from "./timers.ts";

/** Time that passes when a test says so, and a bell that counts how often it was set. */
class Host {
  nowMs = 0;
  rings = 0;
  #bell: { readonly at: number; readonly call: () => void } | null = null;

  readonly now = () => this.nowMs;

  readonly ring = (ms: number, call: () => void) => {
    const bell = { at: this.nowMs + ms, call };
    this.#bell = bell;
    return () => {
      if (this.#bell === bell) this.#bell = null;
    };
  };

  /** By hand: `chime` calls it. */
  readonly repeat = (ms: number, call: () => void) => {
    const repeat = { ms, call };
    this.repeats.add(repeat);
    return () => this.repeats.delete(repeat);
  };

  readonly repeats = new Set<{ readonly ms: number; readonly call: () => void }>();

  get silent(): boolean {
    return this.#bell === null;
  }

  advance(ms: number): void {
    const until = this.nowMs + ms;
    while (this.#bell !== null && this.#bell.at <= until) {
      const { at, call } = this.#bell;
      this.#bell = null;
      this.nowMs = Math.max(at, this.nowMs);
      this.rings++;
      call();
    }
    this.nowMs = until;
  }
}

Deno.test("Timers call back in the order of their times, and equal ones in the order of their begin", () => {
  const host = new Host();
  const timers = new Timers(host);
  const called: string[] = [];
  timers.after(30, () => called.push("third"));
  timers.after(10, () => called.push("first"));
  timers.after(10, () => called.push("second"));
  host.advance(9);
  assert.deepEqual(called, []);
  host.advance(21);
  assert.deepEqual(called, ["first", "second", "third"]);
  assert.ok(host.silent);
});

Deno.test("Limits that are canceled in time wake the agent once for all of them", () => {
  const host = new Host();
  const timers = new Timers(host);
  let ended = false;
  timers.after(10_000, () => ended = true);
  for (let round = 0; round < 900; round++) {
    const cancel = timers.after(2_000 + round % 7, () => assert.fail("it was canceled"));
    host.advance(10);
    cancel();
  }
  assert.ok(host.rings <= 5, `${host.rings} rings`);
  host.advance(1_000);
  assert.ok(ended);
});

Deno.test("What is called together can cancel one another, and begin to wait again", () => {
  const host = new Host();
  const timers = new Timers(host);
  const called: string[] = [];
  let cancel = () => {};
  timers.after(10, () => {
    called.push("first");
    cancel();
    timers.after(0, () => called.push("again"));
  });
  cancel = timers.after(10, () => called.push("canceled"));
  host.advance(12);
  assert.deepEqual(called, ["first", "again"]);
});

Deno.test("every() wakes once for all who want the same time between two calls", () => {
  const host = new Host();
  const timers = new Timers(host);
  const called: string[] = [];
  const first = timers.every(200, () => {
    called.push("first");
    last();
  });
  const second = timers.every(200, () => called.push("second"));
  const last = timers.every(200, () => assert.fail("it was canceled"));
  const other = timers.every(20, () => called.push("other"));
  assert.deepEqual([...host.repeats].map(({ ms }) => ms), [200, 20]);
  for (const { call } of host.repeats) call();
  assert.deepEqual(called, ["first", "second", "other"]);
  for (const cancel of [first, other, second, second]) cancel();
  assert.equal(host.repeats.size, 0);
});

Deno.test("An error in what is called back leaves the others their turn", () => {
  const host = new Host();
  const timers = new Timers(host);
  let called = false;
  timers.after(5, () => {
    throw new Error("broken");
  });
  timers.after(5, () => called = true);
  assert.throws(() => host.advance(10), /broken/);
  host.advance(10);
  assert.ok(called);
});

Deno.test("A wait may be longer than the runtime can count", () => {
  const host = new Host();
  const timers = new Timers(host);
  let called = 0;
  timers.after(2 ** 32, () => called++);
  host.advance(2 ** 32 - 10);
  assert.deepEqual([called, host.rings], [0, 1]);
  host.advance(10);
  assert.equal(called, 1);
});
