import assert from "node:assert/strict";
import { type CallResult, errorResult, type RpcRequest } from "../agent/transport/rpc/calls.ts";
import type { JobSummary } from "../agent/schemas/jobs.ts";
import { encodeKeys } from "../agent/schemas/released_keys.ts";
import { askJobs } from "../procedures/calls.ts";
import { Refusal } from "../agent/transport/rpc/agents.ts";
import { createFakeEnvironment } from "../tests/fakes/environment.ts";
import { createFakeScreen } from "../tests/fakes/screen.ts";
import { followJob, progressLine, startJob, submitJob } from "./jobs.ts";
import type { Cluster, Services } from "./ports.ts";

const running: JobSummary = {
  number: 7,
  kind: "rebuild",
  state: "running",
  step: "S9",
  word: "BACKUPING",
  startedAt: "2026-07-31 15:58:00",
  endedAt: null,
  message: "copying",
  progress: {
    bytesDone: 500_000_000,
    bytesTotal: 2_000_000_000,
    bytesPerSecond: 100_000_000,
    etaSeconds: 15,
  },
};

/** An agent whose job returns a few more of these lines on each call, and then ends. */
function agentWith(lines: readonly string[], end: Partial<JobSummary>, details?: number[]) {
  let told = 0;
  const asked: RpcRequest[] = [];
  const cluster: Cluster = {
    local: "a:1",
    call: (_endpoint, question): Promise<CallResult> => {
      if (question.method === "node.status") return Promise.resolve(errorResult("refused", "No"));
      asked.push(question);
      if (question.method === "jobs.submit") {
        return Promise.resolve({ ok: { number: 7 } });
      }
      // Simulates an agent restart: one call gets no response.
      if (asked.length === 3) {
        return Promise.resolve({ failed: { kind: "unreachable", message: "refused" } });
      }
      const { from } = question.params as { from: number };
      told = Math.min(lines.length, told + 2);
      const job = told < lines.length ? running : { ...running, ...end };
      return Promise.resolve({
        ok: {
          job: encodeKeys(job),
          from,
          lines: lines.slice(from, told),
          ...details && { details },
        },
      });
    },
  };
  return { cluster, asked };
}

function stage(waits?: number) {
  const screen = createFakeScreen(waits);
  const env = createFakeEnvironment();
  const services = { openScreen: () => Promise.resolve(screen) } as unknown as Services;
  return { screen, context: { env, services } };
}

const lines = ["a is the primary", "b is the donor", "Copying", "Caught up", "completed OK!"];

Deno.test("a job with an incomplete result exits with 3", async () => {
  const { cluster } = agentWith(lines, { state: "done", progress: null, incomplete: true });
  const { code, stderr } = await followJob(cluster, { number: 7, context: stage().context });
  assert.equal(code, 3);
  assert.match(stderr, /job 7 .*incomplete/);
});

Deno.test("submitJob() shows every line once, and the progress between them", async () => {
  const { cluster, asked } = agentWith(lines, { state: "done", progress: null });
  const { screen, context } = stage();
  const job = { kind: "rebuild", request: { from: null } };
  const outcome = await submitJob(cluster, job, context);
  assert.deepEqual(screen.shown.filter((line) => !line.startsWith("~")), lines);
  assert.equal(screen.shown[2], "~477 MB of 1.9 GB (25%), 95.4 MB/s, 15 s left");
  assert.deepEqual(outcome, { code: 0, stdout: "", stderr: "" });
  assert.deepEqual(asked[0]?.params, { kind: "rebuild", wish: job.request });
});

Deno.test("only xenon jobs follow prints a job's details", async () => {
  for (const showsDetails of [false, true]) {
    const { cluster } = agentWith(lines, { state: "done", progress: null }, [0, 3]);
    const { screen, context } = stage();
    await followJob(cluster, { number: 7, context, showsDetails });
    assert.deepEqual(
      screen.shown.filter((line) => !line.startsWith("~")),
      showsDetails ? lines : ["b is the donor", "Copying", "completed OK!"],
    );
  }
});

/** An agent whose job has ended after `polls` lists. It refuses the first `refusals` submissions. */
function busyAgent(kind: string, { polls = 3, refusals = 1, job = running } = {}): Cluster {
  return {
    local: "a:1",
    call(_endpoint, { method }) {
      if (method === "node.status") return Promise.resolve(errorResult("refused", "No"));
      if (method === "jobs.list") {
        const state = polls-- > 0 ? "running" : "done";
        return Promise.resolve({ ok: { jobs: [encodeKeys({ ...job, kind, state })] } });
      }
      const refuses = refusals-- > 0 || polls > 0;
      return Promise.resolve(refuses ? errorResult("refused", "Not now") : { ok: { number: 8 } });
    },
  };
}

const backup = { kind: "backup", request: {} };

Deno.test("startJob() waits for a drill, also one that ends right after the refusal", async () => {
  for (const polls of [3, 0]) {
    assert.equal(await startJob(busyAgent("restore-drill", { polls }), backup, stage().context), 8);
  }
});

Deno.test("startJob() does not try again because of a job that ended long ago", async () => {
  const job = { ...running, endedAt: "1960-01-01T00:00:00+00:00" };
  const agent = busyAgent("restore-drill", { polls: 0, job });
  await assert.rejects(startJob(agent, backup, stage().context), /Not now/);
});

Deno.test("startJob() starts nothing after Ctrl-C", async () => {
  const started = startJob(busyAgent("restore-drill"), backup, stage(1).context);
  await assert.rejects(started, /Nothing was started: the wait for job 7 \(restore-drill\) on a:1/);
});

Deno.test("startJob() reports a rebuild, a job of its own kind and any other refusal", async () => {
  const lasting = busyAgent("restore-drill", { refusals: Infinity });
  for (const agent of [busyAgent("rebuild"), busyAgent("backup"), lasting]) {
    await assert.rejects(startJob(agent, backup, stage().context), /Not now/);
  }
});

Deno.test("followJob() names the next step for every job that does not finish", async () => {
  const steps = {
    "rebuild": "repeat the command",
    "of-a-newer-agent": "repeat the command",
    "repository-backup": "xenon backup now",
    "restore-drill": "xenon backup drill",
    "verify": "xenon cluster verify --resume",
  };
  for (const [kind, next] of Object.entries(steps)) {
    for (const state of ["failed", "canceled"] as const) {
      const { cluster } = agentWith([], { kind, state, step: "copy", message: "x".repeat(2_000) });
      const { stderr } = await followJob(cluster, { number: 7, context: stage().context });
      assert.match(stderr, new RegExp(`; next: .*${next}\n$`));
    }
  }
});

Deno.test("followJob() prints a failed job's reason once", async () => {
  const message = "Cannot copy b: it is gone";
  const { cluster } = agentWith([...lines, message], { state: "failed", message });
  const { screen, context } = stage();
  const outcome = await followJob(cluster, { number: 7, context, deadlineMs: 1_000 });
  assert.equal(outcome.code, 1);
  assert.equal(
    outcome.stderr,
    "xenon: Job 7 (rebuild) failed: Cannot copy b: it is gone; " +
      "next: check xenon status; correct the cause, and repeat the command\n",
  );
  assert.deepEqual(screen.shown.filter((line) => !line.startsWith("~")), lines);
});

Deno.test("followJob() prints each problem of a refusal once", async () => {
  const summary = "Cannot rebuild this node; nothing was changed";
  const refusal = async (...problems: string[]) => {
    const message = `${summary}: ${problems.join("; ")}`;
    const all = [...lines, ...problems.map((problem) => `problem: ${problem}`), message];
    const { cluster } = agentWith(all, { state: "failed", message });
    const { screen, context } = stage();
    const { stderr } = await followJob(cluster, { number: 7, context });
    assert.deepEqual(screen.shown.filter((line) => !line.startsWith("~")), lines);
    return stderr.replace(/; next: .*\n/, "");
  };
  const failed = "xenon: Job 7 (rebuild) failed";
  assert.equal(await refusal("a: do b"), `${failed}: ${summary}: a: do b`);
  assert.equal(
    await refusal("a: do b", "c; d"),
    `problem: a: do b\nproblem: c; d\n${failed}: nothing was changed, for the reasons above`,
  );
});

Deno.test("followJob() detaches on Ctrl-C and shows how to reattach", async () => {
  const { cluster } = agentWith(lines, { state: "done" });
  const { context } = stage(1);
  const outcome = await followJob(cluster, { number: null, context, deadlineMs: 1_000 });
  assert.match(outcome.stdout, /still running\. To reattach: xenon jobs follow 7/);
});

Deno.test("followJob() says once that it waits for an agent that has stopped responding", async () => {
  const { cluster: agent } = agentWith(lines, {});
  const { screen, context } = stage();
  let calls = 0;
  const cluster: Cluster = {
    local: agent.local,
    call: (endpoint, question, deadline) =>
      question.method === "jobs.read" && calls++ > 0
        ? Promise.resolve({ failed: { kind: "unreachable", message: "refused" } })
        : agent.call(endpoint, question, deadline),
  };
  const env = { ...context.env, now: () => calls * 250 };
  await assert.rejects(
    followJob(cluster, { number: 7, context: { ...context, env } }),
    { message: /no response for 30 s/, next: /, and then run "xenon jobs follow" there/ },
  );
  assert.deepEqual(screen.shown.filter((line) => !line.startsWith("~")), [
    ...lines.slice(0, 2),
    "The agent on a:1 does not respond; waiting up to 30 s for it",
  ]);
});

Deno.test("progressLine() omits unknown values", () => {
  const progress = { bytesDone: 1_500, bytesTotal: null, bytesPerSecond: 0, etaSeconds: null };
  assert.equal(progressLine({ ...running, progress }), "1.5 KB processed");
  assert.equal(progressLine({ ...running, progress: null }), null);
  assert.equal(progressLine({ progress: { ...progress, bytesDone: 0 } }), null);
});

Deno.test("progressLine() shows that the remaining time is still being estimated", () => {
  const progress = { bytesDone: 1_500, bytesTotal: 3_000, bytesPerSecond: 9, etaSeconds: null };
  const line = progressLine({ ...running, progress });
  assert.equal(line, "1.5 KB of 2.9 KB (50%), 9 B/s, estimating the time left");
});

Deno.test("a wrong secret gets its own remedy, whatever the agent's message", async () => {
  const saying = (answer: CallResult): Cluster => {
    return { local: "a:1", call: () => Promise.resolve(answer) };
  };
  const question = { method: "jobs.list", params: {}, deadlineMs: 1_000 } as const;
  const reason = "no job has the signature 7";
  for (
    const [denied, next] of [[true, /^check that this command and the agent use the same/], [
      false,
      /^list this node's jobs/,
    ]] as const
  ) {
    const asked = askJobs(
      saying(
        denied ? { failed: { kind: "denied", message: reason } } : errorResult("refused", reason),
      ),
      question,
    );
    await assert.rejects(asked, (error) => error instanceof Refusal && next.test(error.next));
  }
});
