import assert from "node:assert/strict";
import * as v from "valibot";
import type { Json } from "../../../../lib/json.ts";
import { type JobFiles, JobJournal } from "./job_journal.ts";
import { type JobKind, Jobs } from "./jobs.ts";
import type { JobTask } from "../../../../backup/job/ports.ts";
import { jobLinesMax, jobPageSchema } from "../../../schemas/jobs.ts";
import { decodeKeys, encodeKeys } from "../../../schemas/released_keys.ts";

/** A fake disk that survives an agent restart. */
function memoryFiles(): JobFiles & { readonly texts: Map<string, string> } {
  const texts = new Map<string, string>();
  return {
    texts,
    read: (_call, path) => Promise.resolve(texts.get(path) ?? null),
    writeDurably: (_call, path, text) => Promise.resolve(void texts.set(path, text)),
    list: (_call, directory) =>
      Promise.resolve(
        [...texts.keys()].filter((path) => path.startsWith(`${directory}/`))
          .map((path) => path.slice(directory.length + 1)),
      ),
    remove: (_call, path) => Promise.resolve(void texts.delete(path)),
  };
}

interface Stage {
  readonly files?: JobFiles;
  readonly date?: string;
  readonly run: JobKind["run"];
}

function openJobs(
  { files = memoryFiles(), run, date = "2026-01-01T00:00:00Z" }: Stage,
): Promise<Jobs> {
  const kind: JobKind = { accept: (request) => request as Json, run };
  return Jobs.open({
    journal: new JobJournal(files, "/state"),
    clock: { now: () => 0, after: () => () => {} },
    log: { write: () => {} },
    date: () => date,
    kinds: { copy: kind, rebuild: kind, follow: kind },
  });
}

/** Waits until the newest job has ended. */
async function ended(jobs: Jobs) {
  while (jobs.current !== null) await Promise.resolve();
  return jobs.read(null, 0);
}

/** Rejects as soon as the job is interrupted. */
function untilInterrupted({ signal }: JobTask): Promise<string> {
  return new Promise((_, reject) => {
    const fail = () => reject(signal.reason as Error);
    if (signal.aborted) fail();
    signal.addEventListener("abort", fail, { once: true });
  });
}

Deno.test("an incomplete result is still known after a restart of the agent", async () => {
  const files = memoryFiles();
  const run = (task: JobTask) => {
    if (task.number === 1) task.report("Warning: no rows", "incomplete");
    return Promise.resolve("done");
  };
  const jobs = await openJobs({ files, run });
  for (const _ of [1, 2]) {
    await jobs.submit("copy", null);
    await ended(jobs);
  }
  await jobs.stop();
  const listed = (await openJobs({ files, run })).list();
  assert.deepEqual(listed.map(({ state, incomplete }) => [state, incomplete]), [
    ["done", undefined],
    ["done", true],
  ]);
});

Deno.test("a job runs to its end and reports its output, step and final message", async () => {
  const jobs = await openJobs({
    run: async (task) => {
      assert.deepEqual(task.request, { to: "here" });
      task.report("S1 begins");
      await task.save({ step: "S1", checkpoint: null });
      return "completed OK!";
    },
  });
  assert.equal(await jobs.submit("copy", { to: "here" }), 1);
  const page = await ended(jobs);
  assert.deepEqual(page.lines, ["S1 begins", "completed OK!"]);
  const { state, step, message } = page.job;
  assert.deepEqual({ state, step, message }, {
    state: "done",
    step: "S1",
    message: "completed OK!",
  });
  assert.deepEqual(jobs.read(1, 1).lines, ["completed OK!"]);
});

Deno.test("a second job is refused while one runs, and is not journaled", async () => {
  const files = memoryFiles();
  const jobs = await openJobs({ files, run: untilInterrupted });
  await jobs.submit("copy", {});
  await assert.rejects(jobs.submit("copy", {}), /while job 1 \(copy\) is running/);
  assert.equal(files.texts.size, 1);
  jobs.cancel(1);
  await ended(jobs);
});

Deno.test("a canceled job is reported and journaled as canceled", async () => {
  const files = memoryFiles();
  const jobs = await openJobs({ files, run: untilInterrupted });
  await jobs.submit("copy", {});
  assert.equal(jobs.cancel(null), 1);
  assert.equal(jobs.current?.word, "CANCELED");
  assert.equal((await ended(jobs)).job.state, "canceled");
  assert.throws(() => jobs.cancel(1), /is already canceled/);
  const again = await openJobs({ files, run: untilInterrupted });
  assert.equal(again.list()[0]?.state, "canceled");
});

Deno.test("a restarted agent resumes the job from its last checkpoint", async () => {
  const files = memoryFiles();
  const first = await openJobs({
    files,
    run: async (task) => {
      await task.save({
        step: "S8",
        checkpoint: { moved: "/aside" },
        controlReason: "job 1 rebuilds it",
      });
      return await untilInterrupted(task);
    },
  });
  await first.submit("copy", { from: "b" });
  while (first.current?.step !== "S8") {
    await Promise.resolve();
  }
  await first.stop();
  assert.equal(first.current?.state, "running", "it stays in the journal as running");
  const seen: unknown[] = [];
  const second = await openJobs({
    files,
    run: (task) => {
      seen.push(task.resumed, task.checkpoint, task.request);
      return Promise.resolve("put back");
    },
  });
  await assert.rejects(second.submit("copy", {}), /while job 1/, "also before it was resumed");
  assert.equal(
    second.view.controlReason,
    "job 1 rebuilds it",
    "the server is not touched meanwhile",
  );
  second.resume();
  assert.equal((await ended(second)).job.message, "put back");
  assert.equal(second.view.controlReason, null);
  assert.deepEqual(seen, [true, { moved: "/aside" }, { from: "b" }]);
});

Deno.test("a failure becomes the job's message and the node's last error", async () => {
  const jobs = await openJobs({ run: () => Promise.reject(new Error("Cannot copy as it rains")) });
  await jobs.submit("copy", {});
  const page = await ended(jobs);
  assert.equal(page.job.state, "failed");
  assert.equal(jobs.view.lastError, "Cannot copy as it rains");
});

Deno.test("a failure that is longer than a line can still be read by commands", async () => {
  const jobs = await openJobs({ run: () => Promise.reject(new Error("very ".repeat(1_000))) });
  await jobs.submit("copy", {});
  const { job, lines } = decodeKeys(v.parse(jobPageSchema, encodeKeys(await ended(jobs))));
  assert.equal(job.message, lines.at(-1));
});

Deno.test("a job with long output keeps its newest lines and their numbers", async () => {
  const jobs = await openJobs({
    run: (task) => {
      for (let line = 0; line < jobLinesMax + 10; line++) {
        task.report(`line ${line}`, line % 200 === 0 ? "detail" : "main");
      }
      return Promise.resolve("end");
    },
  });
  await jobs.submit("copy", {});
  await ended(jobs);
  const page = jobs.read(null, 0);
  assert.deepEqual([page.from, page.lines.length, page.lines[0]], [11, jobLinesMax, "line 11"]);
  assert.deepEqual(page.details, [200, 400]);
  assert.deepEqual(jobs.read(null, jobLinesMax + 10).lines, ["end"]);
});

Deno.test("a damaged journal stops the agent, because it may refer to moved data", async () => {
  const files = memoryFiles();
  files.texts.set("/state/job-1.json", "{}");
  await assert.rejects(openJobs({ files, run: untilInterrupted }), /moved aside/);
});

Deno.test("a job that cannot roll back controls the server until a restarted agent rolls it back", async () => {
  const files = memoryFiles();
  const controlReason = "job 1 rebuilds it";
  const first = await openJobs({
    files,
    run: async (task) => {
      await task.save({ step: "S9", checkpoint: "aside", controlReason });
      throw new Error("The old data could not be put back");
    },
  });
  await first.submit("copy", {});
  assert.equal((await ended(first)).job.state, "failed");
  assert.equal(first.view.controlReason, controlReason);
  assert.match(
    first.view.lockReason ?? "",
    /^job 1 \(copy\) could not be rolled back.*restart the agent$/,
  );
  await assert.rejects(first.submit("copy", {}), /job 1 \(copy\) could not be rolled back/);
  const second = await openJobs({
    files,
    run: async (task) => {
      assert.deepEqual([task.resumed, task.checkpoint], [true, "aside"]);
      await task.save({ step: "undo", checkpoint: null, controlReason: null });
      throw new Error("It is back");
    },
  });
  assert.equal(second.view.controlReason, controlReason);
  second.resume();
  assert.equal((await ended(second)).job.message, "It is back");
  assert.equal(second.view.controlReason, null);
  const third = await openJobs({ files, run: () => Promise.reject(new Error("Never called")) });
  third.resume();
  assert.equal(third.current, null);
});

Deno.test("a rebuild controls the server from its first check, and a dry run never does", async () => {
  const jobs = await openJobs({ run: untilInterrupted });
  await jobs.submit("rebuild", { dryRun: true });
  assert.equal(jobs.view.lockReason, null);
  jobs.cancel(null);
  await ended(jobs);
  await jobs.submit("rebuild", {});
  assert.match(jobs.view.lockReason ?? "", /^job 2 \(rebuild\).*jobs follow 2".*jobs cancel 2"$/);
  jobs.cancel(null);
  await ended(jobs);
  assert.equal(jobs.view.lockReason, null);
});

Deno.test("a failed dry run or follow is not the node's last error", async () => {
  const jobs = await openJobs({ run: () => Promise.reject(new Error("Cannot copy as it rains")) });
  await jobs.submit("copy", { dryRun: true });
  assert.equal((await ended(jobs)).job.state, "failed");
  await jobs.submit("follow", {});
  assert.equal((await ended(jobs)).job.state, "failed");
  assert.equal(jobs.view.lastError, "");
});

Deno.test("dry runs are marked, and displace no real job", async () => {
  const jobs = await openJobs({ run: () => Promise.resolve("done") });
  for (const request of [{}, ...Array(30).fill({ dryRun: true })]) {
    await jobs.submit("rebuild", request);
    await ended(jobs);
    await jobs.stop();
  }
  assert.deepEqual(jobs.list().map(({ number, dryRun }) => [number, dryRun]), [
    ...[31, 30, 29, 28, 27].map((number) => [number, true]),
    [1, undefined],
  ]);
});

Deno.test("the local times that earlier releases stored are listed in UTC", async () => {
  const files = memoryFiles();
  const run = () => Promise.resolve("done");
  const earlier = await openJobs({ files, run, date: "2026-11-23 15:58:33" });
  await earlier.submit("copy", {});
  await earlier.stop();
  const [job] = (await openJobs({ files, run })).list();
  const time = new Date(2026, 10, 23, 15, 58, 33).toISOString();
  assert.deepEqual([job?.startedAt, job?.endedAt], [time, time]);
});
