/** Delivery with failing receivers and agent restarts. */
import assert from "node:assert/strict";
import { FakeClock } from "../../../../tests/fakes/clock.ts";
import { fakeStore } from "../../../../tests/fakes/context.ts";
import type { LeadershipRecord } from "../../../schemas/history.ts";
import type { Outage, WebhookEvent } from "./webhook_event.ts";
import { Webhooks } from "./webhooks.ts";

const hour = 3_600_000;

/** A node that wins elections, its disk, and its receivers' responses. */
class Stage {
  readonly clock = new FakeClock();
  readonly posted: string[] = [];
  readonly events: WebhookEvent[] = [];
  readonly said: string[] = [];
  parts: readonly LeadershipRecord[] = [];
  urls = ["https://one.example/?token=s3cret"];
  answer: (url: string, id: string) => string | null = () => null;
  outage: Outage | null = null;
  disk: string | null = null;

  readonly date = () => this.clock.now() + 1_000 * hour;

  open(): Promise<Webhooks> {
    return Webhooks.open({
      self: "b:1",
      urls: () => this.urls,
      findOutage: () => Promise.resolve(this.outage),
      primaryStatus: () => Promise.resolve(null),
      config: { server: { clusterName: "orders" } },
      store: fakeStore(() => ({ hostNames: { "a:1": "db1", "b:1": "db2" } })),
      parts: () => this.parts,
      clock: this.clock,
      date: this.date,
      path: "webhooks.json",
      files: {
        read: () => Promise.resolve(this.disk),
        writeDurably: (_call, _path, text) => {
          this.disk = text;
          return Promise.resolve();
        },
      },
      log: { write: (_level, message) => void this.said.push(message) },
      post: (url, event) => {
        const { id } = event;
        this.events.push(event);
        this.posted.push(`${new URL(url).hostname} ${id}`);
        return Promise.resolve(this.answer(url, id));
      },
    });
  }

  win(term: number, webhooks?: Webhooks, before: string | null = null): void {
    const at = new Date(this.date()).toISOString();
    const more = {
      stood: "founding",
      unreachableMs: null,
      votes: [],
      steps: [],
      openMs: 0,
    } as const;
    const told = { cluster: "c", term, node: "b:1", at, revision: 1 };
    const last = before === null ? null : { id: before, term: term - 1 };
    this.parts = [...this.parts, { kind: "won", ...told, before: last, ...more }];
    webhooks?.checkSoon();
  }
}

Deno.test("an event is delivered to each URL once, even across a restart", async () => {
  const stage = new Stage();
  stage.win(1);
  await stage.clock.advance(10);
  stage.urls.push("https://two.example/");
  const first = await stage.open();
  await stage.clock.advance(5_000);
  assert.deepEqual(stage.posted, [], "what happened before the URL was there is no news");
  stage.win(2, first);
  await stage.clock.advance(5_000);
  assert.deepEqual(stage.posted, ["one.example c-2", "two.example c-2"]);
  first.stop();
  await stage.open();
  await stage.clock.advance(hour);
  assert.equal(stage.posted.length, 2);
});

Deno.test("a failing receiver is retried with backoff, and eventually gets every event", async () => {
  const stage = new Stage();
  const webhooks = await stage.open();
  await stage.clock.advance(5_000);
  stage.answer = () => "it answers 500";
  stage.win(1, webhooks);
  await stage.clock.advance(hour);
  const tries = stage.posted.length;
  assert.ok(tries > 10 && tries < 30, String(tries));
  assert.equal(stage.said.length, 1, "said once");
  assert.match(stage.said[0] ?? "", /^Cannot post to https:\/\/one\.example: it answers 500/);
  // The agent restarts, and the receiver is repaired.
  webhooks.stop();
  await stage.clock.advance(hour);
  assert.equal(stage.posted.length, tries, "a stopped agent posts nothing");
  stage.answer = () => null;
  await stage.open();
  await stage.clock.advance(5_000);
  assert.deepEqual(stage.posted.slice(tries), ["one.example c-1"]);
});

Deno.test("an event that always fails blocks no other, and is dropped after a day", async () => {
  const stage = new Stage();
  const webhooks = await stage.open();
  await stage.clock.advance(5_000);
  stage.answer = (_url, id) => id === "c-1" ? "it answers 400" : null;
  stage.win(1, webhooks);
  await stage.clock.advance(hour);
  // It is not due until the wait for the former leader's record has passed.
  stage.win(2, webhooks, "a:1");
  await stage.clock.advance(6_000);
  assert.ok(stage.posted.includes("one.example c-2"));
  await stage.clock.advance(25 * hour);
  const { length } = stage.posted;
  await stage.clock.advance(hour);
  assert.equal(stage.posted.length, length);
});

Deno.test("a URL that is added while the agent runs gets the next change", async () => {
  const stage = new Stage();
  const webhooks = await stage.open();
  stage.win(1, webhooks);
  await stage.clock.advance(hour);
  stage.urls = ["https://two.example/"];
  stage.win(2, webhooks);
  await stage.clock.advance(5_000);
  assert.deepEqual(stage.posted, ["one.example c-1", "two.example c-2"]);
});

Deno.test("a test event goes to all URLs at once, and the results contain no secret", async () => {
  const stage = new Stage();
  const webhooks = await stage.open();
  stage.urls.push("http://two.example:81/T0/secret");
  stage.answer = (url) => url.includes("two") ? "no answer within 5000 ms" : null;
  assert.deepEqual(await webhooks.test(), [
    { url: "https://one.example", because: null },
    { url: "http://two.example:81", because: "no answer within 5000 ms" },
  ]);
});

Deno.test("after a reboot, an outage is posted once the members have confirmed it for 30 s", async () => {
  const stage = new Stage();
  stage.win(1);
  await stage.clock.advance(10);
  await stage.open();
  await stage.clock.advance(60_000);
  stage.outage = { cluster: "c", cause: { name: "leader_missing", message: "" }, isolated: false };
  await stage.clock.advance(20_000);
  assert.deepEqual(stage.posted, []);
  await stage.clock.advance(60_000);
  assert.deepEqual(stage.posted, ["one.example c-1-missing"]);
});

Deno.test("an event has names for people, and keeps the addresses for programs", async () => {
  const stage = new Stage();
  const webhooks = await stage.open();
  await stage.clock.advance(2_000);
  stage.win(2, webhooks, "a:1");
  await stage.clock.advance(10_000);
  await webhooks.test();
  webhooks.stop();
  const [changed, test] = stage.events;
  assert.deepEqual([changed?.cluster, changed?.leader, changed?.before], ["c", "b:1", "a:1"]);
  assert.deepEqual(changed?.names, {
    cluster: "orders",
    node: "db2",
    leader: "db2",
    before: "db1",
  });
  for (const event of [changed, test]) assert.match(event?.text ?? "", /^orders: db2 is /);
});
