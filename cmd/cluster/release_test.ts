/** The order of a release, against agents that become unreachable at every possible call. */
import assert from "node:assert/strict";
import type { ReleasePlan } from "../../agent/schemas/release.ts";
import { guideNodes, type RecordedCall, statusOf } from "../../tests/fakes/cluster.ts";
import type { Cluster } from "../ports.ts";
import { quorumRefusal } from "../../raft/membership/release.ts";
import { contextOf, runLine } from "../../tests/fakes/commands.ts";
import { encodeKeys } from "../../agent/schemas/released_keys.ts";

const [primary = "", , last = ""] = guideNodes;

class Agents {
  readonly paused = new Set<string>();
  readonly left = new Map<string, ReleasePlan>();
  readonly finished = new Set<string>();
  readonly steps = new Set<string>();
  /** Collected, because a command would take a thrown assertion for a failed call. */
  readonly violations: string[] = [];
  /** No agent answers from this call on. */
  unreachableFrom = Infinity;
  lost = "";
  calls = 0;

  async release(local: string, ...options: string[]) {
    const cluster: Cluster = {
      local,
      call: (id, question) =>
        Promise.resolve(
          this.calls++ >= this.unreachableFrom || id === this.lost
            ? { failed: { kind: "unreachable", message: "no answer" } }
            : { ok: this.#answer(id, question as RecordedCall) },
        ),
    };
    const outcome = await runLine(
      ["cluster release --yes", ...options].join(" "),
      contextOf(cluster),
    );
    if (outcome.code !== 0) throw new Error(outcome.stderr);
    return outcome;
  }

  #answer(id: string, { method, params }: RecordedCall): unknown {
    if (method === "node.status") return encodeKeys(statusOf(id));
    if (method === "release.inspect") return this.#inspection(id);
    if (method === "release.probe") {
      const semiSync = { waitCount: 0, acknowledges: false };
      return { blocker: null, user: "repl", account: "absent", semiSync };
    }
    if (method === "raft.pause") this.paused[params.forMs === 0 ? "delete" : "add"](id);
    if (method === "release.finish") this.finished.add(id);
    if (method === "release.detach") {
      const mayLeave = id === primary ? this.paused.size === 3 : this.left.has(primary);
      if (!mayLeave) this.violations.push(`${id} left too early`);
      this.left.set(id, params.plan as ReleasePlan);
    }
    if (method === "release.step" && !params.dryRun) {
      if (this.left.size < (this.lost === "" ? 3 : 2)) this.violations.push("a member could elect");
      this.steps.add(`${id} ${params.step}`);
    }
    const manual = id === primary
      ? ["Start MySQL at boot", "Keep the address"]
      : ["Start MySQL at boot"];
    return { changes: ["STOP REPLICA"], manual, sentences: [] };
  }

  #inspection(id: string): unknown {
    const plan = this.left.get(id);
    const member = { cluster: "c", term: 1, members: guideNodes, leader: primary, blocker: null };
    return {
      released: plan === undefined ? null : { plan, member: "m", finished: this.finished.has(id) },
      member: plan === undefined ? member : null,
      witness: false,
      source: { host: "db", port: 3306 },
    };
  }
}

Deno.test("a release that is interrupted at any call is finished from any member", async () => {
  const whole = new Agents();
  await whole.release(primary);
  for (let call = 0; call < whole.calls; call++) {
    for (const local of guideNodes) {
      const agents = new Agents();
      agents.unreachableFrom = call;
      await assert.rejects(agents.release(primary), /no answer/);
      agents.unreachableFrom = Infinity;
      await agents.release(local);
      assert.deepEqual([agents.violations, agents.finished.size], [[], 3], `call ${call}`);
      assert.deepEqual(agents.steps, whole.steps);
    }
  }
});

Deno.test("a release prints each remaining task once, and only its dry run the statements", async () => {
  const agents = new Agents();
  assert.match((await agents.release(last, "--dry-run")).stdout, /STOP REPLICA/);
  const { stdout } = await agents.release(last);
  assert.doesNotMatch(stdout, /STOP REPLICA/);
  assert.deepEqual(stdout.trimEnd().split("\n").slice(-4), [
    guideNodes.join(", "),
    "  Start MySQL at boot",
    primary,
    "  Keep the address",
  ]);
});

Deno.test("a dry run and an unreachable member change nothing, also with --force", async () => {
  const agents = new Agents();
  await agents.release(last, "--dry-run");
  agents.lost = last;
  await assert.rejects(agents.release(primary, "--force"), new RegExp(last));
  assert.deepEqual([agents.paused.size, agents.left.size, agents.steps.size], [0, 0, 0]);
});

Deno.test("--force finishes an interrupted release without a lost member, and names it", async () => {
  const agents = new Agents();
  for (let call = 0; agents.left.size === 0; call++) {
    agents.unreachableFrom = agents.calls + call;
    await assert.rejects(agents.release(primary), /no answer/);
  }
  agents.unreachableFrom = Infinity;
  agents.lost = last;
  await assert.rejects(agents.release(primary), /no answer/);
  const { stdout } = await agents.release(primary, "--force");
  assert.ok(stdout.includes(`Not released, keep its agent stopped: ${last}`));
  assert.deepEqual([agents.violations, agents.finished.size], [[], 2]);
});

Deno.test("only voters count for the quorum that a forced release leaves behind", () => {
  const plan = { members: [..."abcde"] } as ReleasePlan;
  const cases = [
    ["abc", "ade", false],
    ["abc", "ab", true],
    ["abcd", "ab", true],
    ["abcde", "ab", false],
    ["a", "a", true],
    [null, "abc", false],
    [null, "abcd", true],
  ] as const;
  for (const [voters, released, allowed] of cases) {
    const refusal = quorumRefusal({ plan, ...voters && { voters: [...voters] } }, [...released]);
    assert.equal(refusal === null, allowed, `${voters} without ${released}`);
  }
});
