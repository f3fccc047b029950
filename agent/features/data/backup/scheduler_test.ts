import assert from "node:assert/strict";
import type { DonorCandidate } from "../../../../backup/physical/donor.ts";
import type { JobSummary } from "../../../schemas/jobs.ts";
import { timeOfName } from "../../../../backup/local/directory.ts";
import { BackupScheduler, type SchedulerOptions } from "./scheduler.ts";
import { backupWarnings } from "./warnings.ts";
import type { Overview } from "../../../schemas/backup.ts";

/** Three members with their jobs, and a repository with yesterday's backup. "a" is the primary. */
class Cluster {
  now = Date.parse("2026-07-02T02:00:05Z");
  readonly down = new Set<string>();
  readonly jobs: { node: string; kind: string; name: string; state: JobSummary["state"] }[] = [];
  names = ["2026-07-01T02-00-00Z"];
  origin: { source: string; takenBy?: string } = { source: "b" };
  /** Of the last job. */
  donor: string | undefined;
  hasBlockHashes = true;
  gap = "";
  isUpgrading = false;
  cron = "0 2 * * *";
  drills = "";
  lastDrill: Overview["lastDrill"] = null;
  readonly versions: Record<string, string> = { a: "8.0.40", b: "8.0.40", c: "8.0.40" };
  backupVersion = "8.0.40";
  scheduler = this.elect();

  elect(previous: SchedulerOptions["previous"] = null): BackupScheduler {
    const timeZone = "UTC";
    return this.scheduler = new BackupScheduler({
      date: () => this.now,
      schedules: () => ({
        backup: { cron: this.cron, timeZone },
        drill: { cron: this.drills, timeZone },
      }),
      members: () => Promise.resolve(["a", "b", "c"].map((id) => this.#member(id))),
      hasMixedVersions: () => Promise.resolve(this.isUpgrading),
      jobsOf: (node) => {
        const all = this.jobs.map((job, index) => ({
          ...job,
          number: index + 1,
          message: "no space",
        }));
        const own = all.filter((job) => job.node === node) as unknown as JobSummary[];
        return Promise.resolve(this.down.has(node) ? null : own);
      },
      submit: (node, kind, { name, donor }) => {
        this.donor = donor;
        return Promise.resolve(this.jobs.push({ node, kind, name, state: "running" }));
      },
      previous,
      ended: () => {},
    });
  }

  get overview(): Overview {
    const backup = { history: 1, ...this.origin, bytes: 1, storedBytes: 1, damaged: false };
    return {
      id: "id",
      history: { number: 1, reason: "first", createdAt: 0 },
      backups: this.names.map((name) => ({
        kind: "full",
        ...backup,
        name,
        serverVersion: this.backupVersion,
        hasBlockHashes: this.hasBlockHashes,
        takenAt: timeOfName(name),
      })),
      gap: this.gap,
      lastDrill: this.lastDrill,
      ...{ ranges: [], missingObjects: [], covered: "", wanted: "", purged: "" },
    };
  }

  async pass(seconds: number): Promise<readonly string[]> {
    for (const end = this.now + 1_000 * seconds; this.now < end; this.now += 5_000) {
      await this.scheduler.round(this.overview);
    }
    return this.jobs.map(({ node, name }) => `${node} ${name.slice(8)}`);
  }

  end(state: JobSummary["state"]): void {
    const job = this.jobs.at(-1)!;
    job.state = state;
    if (state !== "done" || job.kind !== "repository-backup") return;
    this.names.push(job.name);
    this.backupVersion = this.versions[job.node]!;
  }

  #member(id: string): DonorCandidate {
    const healthy = {
      alive: true,
      replicates: true,
      secondsBehind: 0,
      backup: "NONE",
      version: this.versions[id]!,
      executed: "",
    };
    const status = {
      ...healthy,
      role: id === "a" ? "LEADER" : "FOLLOWER",
      mysql: { host: id, port: 1 },
    };
    return { id, status: this.down.has(id) ? null : status };
  }
}

Deno.test("a scheduled backup runs once, on a replica, even across a failover", async () => {
  const cluster = new Cluster();
  await cluster.pass(60);
  cluster.elect();
  await cluster.pass(60);
  cluster.end("done");
  await cluster.pass(60);
  cluster.elect();
  assert.deepEqual(await cluster.pass(600), ["b 02T02-00-00Z"]);
});

Deno.test("members that are down are skipped, and the primary is the last resort", async () => {
  for (const [down, expected] of [[["b"], "c"], [["b", "c"], "a"]] as const) {
    const cluster = new Cluster();
    for (const id of down) cluster.down.add(id);
    assert.deepEqual(await cluster.pass(60), [`${expected} 02T02-00-00Z`]);
  }
});

Deno.test("a failed or lost backup is reported and retried on another replica", async () => {
  const cluster = new Cluster();
  await cluster.pass(5);
  cluster.end("failed");
  await cluster.pass(30);
  assert.equal(cluster.scheduler.status(cluster.overview).lastBackupError, "b: no space");
  cluster.down.add("c");
  assert.deepEqual((await cluster.pass(120)).map((job) => job[0]), ["b", "c", "b"]);
  cluster.end("done");
  await cluster.pass(5);
  assert.equal(cluster.scheduler.status(cluster.overview).lastBackupError, null);
});

Deno.test("while versions are mixed, a backup waits, and is neither failed nor overdue", async () => {
  const cluster = new Cluster();
  cluster.isUpgrading = true;
  cluster.now += 12 * 3_600_000;
  assert.deepEqual(await cluster.pass(60), []);
  const { lastBackupError, backupDueAt } = cluster.scheduler.status(cluster.overview);
  assert.equal(lastBackupError, null);
  assert.ok(cluster.now - backupDueAt! <= 5_000);
  await assert.rejects(
    cluster.scheduler.start({ kind: "backup" }, cluster.overview, cluster.now),
    /finish the upgrade/,
  );
  cluster.isUpgrading = false;
  assert.deepEqual(await cluster.pass(5), ["b 02T02-00-00Z"]);
});

Deno.test("during a restart, a backup waits for a free replica without a failure", async () => {
  const cluster = new Cluster();
  cluster.jobs.push(
    { node: "b", kind: "cluster-restart", name: "", state: "running" },
    { node: "c", kind: "restart", name: "", state: "running" },
  );
  assert.equal((await cluster.pass(60)).length, 2);
  assert.equal(cluster.scheduler.status(cluster.overview).lastBackupError, null);
  cluster.end("done");
  assert.equal((await cluster.pass(5)).at(-1), "c 02T02-00-00Z");
});

Deno.test("a request that meets a starting backup is refused once that job exists", async () => {
  const { scheduler, overview, now } = new Cluster();
  const first = scheduler.start({ kind: "backup" }, overview, now);
  await assert.rejects(scheduler.start({ kind: "drill" }, overview, now), /already running on b/);
  await first;
});

Deno.test("a canceled backup waits for its next scheduled time", async () => {
  const cluster = new Cluster();
  await cluster.pass(5);
  cluster.end("canceled");
  assert.equal((await cluster.pass(3_600)).length, 1);
  assert.equal((await cluster.pass(86_400)).at(-1)?.slice(2), "03T02-00-00Z");
});

Deno.test("an empty history and a lasting gap start a backup outside the schedule", async () => {
  const empty = Object.assign(new Cluster(), { names: [] });
  assert.deepEqual(await empty.pass(5), ["b 02T02-00-05Z"]);
  const cluster = Object.assign(new Cluster(), { names: ["2026-07-02T02-00-00Z"], gap: "some" });
  assert.deepEqual(await cluster.pass(25), []);
  assert.equal((await cluster.pass(25)).length, 1);
  cluster.end("done");
  assert.equal((await cluster.pass(3_000)).length, 1);
  assert.equal((await cluster.pass(1_000)).length, 2);
});

Deno.test("a drill that is due waits for the backup, and runs once", async () => {
  const cluster = Object.assign(new Cluster(), { drills: "0 2 * * *" });
  await cluster.pass(60);
  await assert.rejects(
    cluster.scheduler.start({ kind: "drill" }, cluster.overview, cluster.now),
    /already running on b/,
  );
  for (const _ of [1, 2]) {
    cluster.end("done");
    await cluster.pass(60);
  }
  assert.deepEqual(cluster.jobs.map(({ kind }) => kind), ["repository-backup", "restore-drill"]);
});

Deno.test("a rolling upgrade starts one backup, on an upgraded replica, and so does a downgrade", async () => {
  const cluster = Object.assign(new Cluster(), { names: ["2026-07-02T02-00-00Z"] });
  const nodesAfter = async (versions: Record<string, string>) => {
    Object.assign(cluster.versions, versions);
    return (await cluster.pass(120)).map((job) => job[0]).join("");
  };
  assert.equal(await nodesAfter({ b: "8.0.41" }), "");
  assert.equal(await nodesAfter({ c: "8.4.3" }), "c");
  cluster.end("done");
  cluster.down.add("c");
  assert.equal(await nodesAfter({}), "c");
  cluster.down.clear();
  assert.equal(await nodesAfter({ a: "8.4.3", b: "8.4.3" }), "c");
  assert.equal(await nodesAfter({ a: "8.0.40", b: "8.0.40", c: "8.0.40" }), "cb");
});

Deno.test("an upgraded replica whose backups fail does not cause one backup after another", async () => {
  const cluster = Object.assign(new Cluster(), { names: ["2026-07-02T02-00-00Z"] });
  cluster.versions["c"] = "8.4.3";
  for (const state of ["failed", "done"] as const) {
    await cluster.pass(60);
    cluster.end(state);
  }
  assert.deepEqual((await cluster.pass(3_000)).map((job) => job[0]), ["c", "b"]);
});

Deno.test("a failed drill starts one backup, even across a failover", async () => {
  const cluster = Object.assign(new Cluster(), { names: ["2026-07-02T02-00-00Z"] });
  cluster.lastDrill = { endedAt: cluster.now, node: "b", ok: false, seconds: 1, message: "" };
  assert.equal((await cluster.pass(60)).length, 1);
  cluster.end("done");
  cluster.elect();
  assert.equal((await cluster.pass(7_200)).length, 1);
});

Deno.test("a failed backup is reported across failovers until another one succeeds", async () => {
  const cluster = new Cluster();
  const status = () => cluster.scheduler.status(cluster.overview);
  await cluster.pass(5);
  cluster.end("failed");
  await cluster.pass(5);
  cluster.elect(status());
  await cluster.pass(5);
  cluster.elect(status());
  assert.equal(status().lastBackupError, "b: no space");
  // The previous leader started this backup.
  cluster.end("done");
  assert.equal(status().lastBackupError, null);
});

Deno.test("backups stay on the member of the base, until it has failed twice", async () => {
  const cluster = new Cluster();
  cluster.origin = { source: "c", takenBy: "c" };
  for (const expected of ["c", "c", "b"]) {
    await cluster.pass(60);
    assert.equal(cluster.jobs.at(-1)?.node, expected);
    cluster.end("failed");
  }
});

Deno.test("the members of the base are used only while they are healthy replicas", async () => {
  const cases = [
    { origin: { source: "b", takenBy: "c" }, down: "", expected: ["c", "b"] },
    { origin: { source: "c", takenBy: "c" }, down: "c", expected: ["b", undefined] },
    { origin: { source: "a", takenBy: "a" }, down: "", expected: ["b", undefined] },
  ];
  for (const { origin, down, expected } of cases) {
    const cluster = Object.assign(new Cluster(), { origin });
    cluster.down.add(down);
    await cluster.pass(5);
    assert.deepEqual([cluster.jobs[0]?.node, cluster.donor], expected);
  }
});

Deno.test("without differential backups, each retry uses the next replica", async () => {
  const cluster = new Cluster();
  cluster.hasBlockHashes = false;
  cluster.origin = { source: "c", takenBy: "c" };
  for (const expected of ["b", "c"]) {
    await cluster.pass(60);
    assert.deepEqual([cluster.jobs.at(-1)?.node, cluster.donor], [expected, undefined]);
    cluster.end("failed");
  }
});

Deno.test("a due drill runs although each backup takes longer than its interval", async () => {
  for (const failsOver of [false, true]) {
    const cluster = Object.assign(new Cluster(), { drills: "0 4 * * 0", cron: "0 * * * *" });
    cluster.lastDrill = { endedAt: cluster.now, node: "b", ok: true, seconds: 1, message: "" };
    cluster.now = Date.parse("2026-07-05T00:00:05Z");
    const dueAt: unknown[] = [];
    for (let job = 0; job < 5; job++) {
      await cluster.pass(10);
      cluster.now += 3 * 3_600_000;
      dueAt.push(cluster.scheduler.status(cluster.overview).drillDueAt);
      cluster.end("done");
      if (cluster.jobs.at(-1)?.kind === "restore-drill") {
        cluster.lastDrill = { ...cluster.lastDrill, endedAt: cluster.now };
      }
      if (failsOver) cluster.elect();
    }
    assert.equal(cluster.jobs.filter(({ kind }) => kind === "restore-drill").length, 1);
    assert.deepEqual([dueAt[0], dueAt[1], dueAt[4]], [null, Date.parse("2026-07-05T04:00Z"), null]);
  }
});

Deno.test("a drill that is a day late is a warning", () => {
  const cluster = Object.assign(new Cluster(), { drills: "0 4 * * 0" });
  cluster.lastDrill = { endedAt: cluster.now, node: "b", ok: true, seconds: 1, message: "" };
  const warnsAt = (date: string) => {
    const now = cluster.now = Date.parse(date);
    const own = cluster.scheduler.status(cluster.overview);
    const repository = { ...own, location: "", lagSeconds: 0, error: null };
    const status = { repository, committed: "", accessError: null };
    return backupWarnings(status, { now, archiveIntervalMs: 0 })
      .some(({ name }) => name === "restore_drill_overdue");
  };
  assert.deepEqual([warnsAt("2026-07-06T03:00Z"), warnsAt("2026-07-06T05:00Z")], [false, true]);
});

Deno.test("after a jump of the clock, backups and drills keep their schedules", async () => {
  for (const offsetMs of [365, -365].map((days) => days * 86_400_000)) {
    for (const state of ["done", "failed"] as const) {
      const cluster = Object.assign(new Cluster(), { names: ["2026-07-02T02-00-00Z"] });
      cluster.drills = "0 4 * * *";
      cluster.lastDrill = { endedAt: cluster.now, node: "b", ok: true, seconds: 1, message: "" };
      const runJobs = async (end: JobSummary["state"]) => {
        const first = cluster.jobs.length;
        for (const _ of [1, 2, 3]) {
          await cluster.pass(10);
          if (cluster.jobs.at(-1)?.state === "running") cluster.end(end);
        }
        return cluster.jobs.slice(first).map(({ kind }) => kind).sort();
      };
      cluster.now += offsetMs;
      await runJobs(state);
      cluster.now += 86_400_000 - offsetMs;
      assert.notEqual(cluster.scheduler.status(cluster.overview).backupDueAt, null);
      assert.deepEqual(await runJobs("done"), ["repository-backup", "restore-drill"]);
    }
  }
});
