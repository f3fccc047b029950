/** When the check commands run, and what a veto does. */
import assert from "node:assert/strict";
import { FakeClock } from "../../../../tests/fakes/clock.ts";
import { LeaderChecks, type LeaderChecksOptions, Vetoed } from "./check_commands.ts";

type Facts = Readonly<Record<string, string>>;

/** A leader with one eligible voter, and its check commands. */
class Stage {
  readonly clock = new FakeClock();
  readonly asked: { readonly about: string; readonly facts: Facts }[] = [];
  readonly said: string[] = [];
  answer: () => Promise<string | null> = () => Promise.resolve(null);
  role = "leader";
  readonly checks = new LeaderChecks({
    protocol: { id: "a:1", source: { host: "a", port: 3306 }, leaseMs: 700, positions },
    vip: { address: "192.0.2.9" },
    clock: this.clock,
    errants: { beforeSwitchover: () => Promise.resolve(null) },
    variables: { beforeSwitchover: () => Promise.resolve(), takeOver: () => Promise.resolve() },
    log: { write: (_level: string, message: string) => void this.said.push(message) },
    hooks: {
      check: (about: string, facts: Facts) => {
        this.asked.push({ about, facts });
        return this.answer();
      },
    },
    state: () => ({ ...leader, role: this.role }),
  } as unknown as LeaderChecksOptions);
}

const positions = {
  union: () => "",
  subtract: () => "",
  withoutOrigin: () => "",
  contains: () => true,
};
const membership = {
  epoch: 1,
  term: 1,
  cluster: "c",
  members: ["a:1", "b:1", "c:1"].map((id) => ({ id, member: id, kind: "voter" })),
};
const leader = {
  stage: "leading",
  durable: { membership, term: 7 },
  transfer: null,
  change: null,
  base: { position: "", origin: "" },
  acks: { "b:1": 1_000, "c:1": 1_000 },
  previous: [],
  server: { purged: "" },
  replies: {
    "b:1": { term: 7, epoch: 1, listTerm: 1, ineligible: null, position: "", sentAt: 0 },
    "c:1": { term: 7, epoch: 1, listTerm: 1, ineligible: "it is broken", position: "", sentAt: 0 },
  },
};

Deno.test("a vetoed switchover reports and logs the reason", async () => {
  const stage = new Stage();
  stage.answer = () => Promise.resolve("month end runs (exit code 1)");
  const refused = await stage.checks.beforeSwitchover("b:1" as never);
  assert.deepEqual(refused, { name: "handover_vetoed", cause: "month end runs (exit code 1)" });
  assert.match(stage.said.join(), /Not switching over to b:1: .*month end runs/);
  const [{ about, facts } = { about: "", facts: {} as Facts }] = stage.asked;
  assert.equal(about, "switchover");
  assert.deepEqual([facts.XENON_TERM, facts.XENON_SUCCESSOR], ["7", "b:1"]);
});

Deno.test("the command does not run for a switchover that is refused anyway", async () => {
  const stage = new Stage();
  assert.equal((await stage.checks.beforeSwitchover("c:1" as never))?.name, "successor_unfit");
  stage.role = "follower";
  assert.equal(await stage.checks.beforeSwitchover("b:1" as never), null);
  assert.deepEqual(stage.asked, []);
});

Deno.test("a second switchover is refused while a check is running", async () => {
  const stage = new Stage();
  const { promise, resolve } = Promise.withResolvers<null>();
  stage.answer = () => promise;
  const first = stage.checks.beforeSwitchover("b:1" as never);
  assert.equal((await stage.checks.beforeSwitchover("b:1" as never))?.name, "handover_pending");
  resolve(null);
  assert.equal(await first, null);
  assert.equal(await stage.checks.beforeSwitchover("b:1" as never), null, "the next may ask again");
});

Deno.test("a check before a switchover counts only for that promotion", async () => {
  const stage = new Stage();
  const { signal } = new AbortController();
  assert.equal(await stage.checks.beforeCampaign(), null);
  await stage.checks.beforePromotion(8, signal);
  assert.equal(stage.asked.length, 1);
  stage.checks.campaignEnded();
  stage.answer = () => Promise.resolve("not here");
  await assert.rejects(
    stage.checks.beforePromotion(9, signal),
    (error) => error instanceof Vetoed && error.reason.name === "leading_vetoed",
  );
  assert.deepEqual(stage.asked.map(({ facts }) => facts.XENON_TERM), ["0", "9"]);
});
