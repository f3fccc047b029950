/**
 * The job of `xenon cluster verify`. It compares table after table through the members' agents. After
 * any failure it looks at the cluster again, and continues from its checkpoint.
 */
import { waitUnless } from "../../../../lib/clock.ts";
import { messageOf, plural } from "../../../../lib/text.ts";
import { compareTable, type Comparison } from "../../../../mysql/verify/compare_table.ts";
import { equalSmallTables } from "../../../../mysql/verify/small_tables.ts";
import { compareNames, tableLabel, type TableName } from "../../../../mysql/verify/table.ts";
import type { Cluster } from "../../../transport/rpc/agents.ts";
import { type ClusterView, gatherCluster } from "../../../diagnosis/cluster/gather.ts";
import type { JobTask } from "../../../../backup/job/ports.ts";
import type { Json } from "../../../../lib/json.ts";
import {
  canContinue,
  firstCheckpoint,
  obstacleOf,
  primaryOf,
} from "../../../operations/verify/members.ts";
import { onlyCopyResult } from "../../../operations/verify/only_copy.ts";
import { remoteServer } from "../../../operations/verify/remote_server.ts";
import {
  describeSummary,
  differenceLabels,
  isCompared,
  summarizeReport,
  type TableChunk,
  verdictOf,
  withChunk,
} from "../../../operations/verify/report.ts";
import { BadSelection, TableList } from "./table_list.ts";
import type { Checkpoint, VerifySummary } from "../../../schemas/verify.ts";
import type { Context } from "../../context.ts";
import { callPeer } from "../../../transport/rpc/calls.ts";
import type { ComparedServer } from "../../../../mysql/verify/compared_server.ts";
import { isDisplaced } from "../../process/jobs/jobs.ts";
import { statusOrNull } from "../../peer_calls.ts";

export interface VerifyOptions extends Pick<Context, "clock" | "date"> {
  readonly cluster: Cluster;
  readonly maxLagMs: number;
  /** No operator has chosen the time, so the run must not disturb the applications. */
  readonly background: boolean;
  /** Rejects unless the cluster is a standby. */
  readonly upstream: () => Promise<UpstreamReference>;
}

export interface UpstreamReference {
  readonly id: string;
  readonly open: () => Promise<ComparedServer & AsyncDisposable>;
  /** Whether the cluster still replicates from this server. */
  readonly isCurrent: () => Promise<boolean>;
}

export const callMs = 10_000;
const checkpointEveryMs = 5_000;
const retryMs = 1_000;
/** Failures in a row, on a healthy cluster, after which a table is given up. */
const failuresMax = 5;
/** How long to wait for a primary, or for a member that has stopped. */
const outageMs = 120_000;
/** How long to wait for a lagging replica, and how often to check that it still replicates. */
const lagMs = 1_800_000;
const lagCheckMs = 30_000;
/** A job keeps only its last lines, and the differences matter more. */
const omittedNamesMax = 20;
/** A background run rests as long as it has worked, within these bounds. */
const workMsMin = 250;
const restMsMax = 2_000;
/** The largest table that it reads with one query, or without a snapshot. */
const wholeBytesMax = 128 * 2 ** 20;

class ReplicaLags extends Error {
  constructor(readonly id: string) {
    super(`${id} lags`);
  }
}

export class VerifyJob {
  readonly #options: VerifyOptions;
  readonly #task: JobTask;
  #checkpoint: Checkpoint;
  #term = 0;
  #upstream: UpstreamReference | null = null;
  #lagged = false;
  #table: TableName | null = null;
  #failures = 0;
  #omitted = 0;
  #savedAt = -Infinity;
  #restedAt = 0;
  #progressAt: number;
  readonly #lagReportedAt = new Map<string, number>();

  constructor(options: VerifyOptions, task: JobTask, checkpoint: Checkpoint) {
    this.#options = options;
    this.#task = task;
    const isNew = checkpoint.report.savedAt === 0;
    const report = { ...checkpoint.report, ...isNew && { startedAt: options.date() } };
    this.#checkpoint = { ...checkpoint, report };
    this.#progressAt = options.clock.now();
  }

  /** Resolves with the result, also if the data differs. */
  async run(): Promise<string> {
    for (const { id, selected, skipped } of this.#checkpoint.report.members) {
      if (selected && skipped !== null) this.#task.report(`Skipping ${id}: ${skipped}`);
    }
    try {
      for (let done = false; !done;) {
        await this.#awaitMembers();
        done = await this.#compareTables().then(() => true, (error) => this.#recover(error));
      }
    } catch (error) {
      if (error instanceof BadSelection) throw error;
      await this.#save();
      if (!this.#task.signal.aborted || this.#upstream !== null) await this.#end(false);
      else if (this.#options.background) await this.#withdrawRequests();
      throw error;
    }
    await this.#save();
    return `Result: ${describeSummary(await this.#end(true))}`;
  }

  get #replicaIds(): readonly string[] {
    const { members, primary, upstream } = this.#checkpoint.report;
    return members.filter(isCompared).map(({ id }) => id).filter((id) =>
      upstream || id !== primary
    );
  }

  /** Waits for a primary and for the compared members, and skips those that stay away. */
  async #awaitMembers(): Promise<void> {
    const { cluster, clock } = this.#options;
    for (const endsAt = clock.now() + outageMs;; await this.#pause()) {
      const gathered = await gatherCluster(cluster, callMs);
      const nodeOf = (id: string) => gathered.nodes.find((node) => node.id === id);
      const own = nodeOf(cluster.local);
      // Jobs run one at a time, so this one would delay a rebuild.
      if (own !== undefined && "ok" in own && own.ok.role === "INVALID") {
        throw new Error('This node has diverged: run "xenon cluster verify" when it has rejoined');
      }
      const primary = primaryOf(gathered);
      const late = clock.now() >= endsAt;
      if (primary === null && late) throw new Error('The cluster has no primary: run "xenon why"');
      if (primary === null) continue;
      this.#term = primary.term;
      const { state, error } = primary.upstream?.channel ?? {};
      if (this.#upstream !== null && this.#lagged && state === "failed") {
        throw new Error(`This cluster cannot catch up with its upstream: ${error}`);
      }
      this.#followPrimary(gathered, primary.id);
      const absent = this.#replicaIds.filter((id) => obstacleOf(nodeOf(id)) !== null);
      if (absent.length > 0 && !late) continue;
      for (const id of absent) this.#skip(id, obstacleOf(nodeOf(id)));
      if (this.#replicaIds.length > 0) return;
      throw new Error('No replica can be compared with the primary: see "xenon cluster status"');
    }
  }

  #followPrimary(gathered: ClusterView, primary: string): void {
    const { report } = this.#checkpoint;
    if (canContinue(this.#checkpoint, gathered)) {
      this.#checkpoint = { ...this.#checkpoint, report: { ...report, primary } };
      return;
    }
    this.#task.report("Starting again, because the primary has changed or a member was rebuilt");
    const nodes = report.members.filter(({ selected }) => selected).map(({ id }) => id);
    const request = { tables: report.selection, nodes, upstream: report.upstream === true };
    const fresh = firstCheckpoint(gathered, request);
    // A member that is only reconnecting to the new primary is waited for.
    const expected = report.members.filter(isCompared).map(({ id }) => id);
    const members = fresh.report.members
      .map((member) => expected.includes(member.id) ? { ...member, skipped: null } : member);
    const startedAt = this.#options.date();
    this.#checkpoint = { ...fresh, report: { ...fresh.report, members, startedAt } };
  }

  async #compareTables(): Promise<void> {
    const { cluster, clock, date, maxLagMs, background } = this.#options;
    const { report, finished } = this.#checkpoint;
    this.#table = null;
    await using sessions = new AsyncDisposableStack();
    const session = {
      session: `${cluster.local} ${date()}`,
      clock,
      signal: this.#task.signal,
      report: (message: string) => this.#task.report(message),
    };
    const open = (id: string) => sessions.use(remoteServer(cluster, id, session));
    const upstream = this.#upstream = report.upstream ? await this.#options.upstream() : null;
    const primary = upstream
      ? { id: upstream.id, server: sessions.use(await upstream.open()) }
      : open(report.primary);
    const replicas = this.#replicaIds.map(open);
    const list = new TableList([...replicas, primary], report.selection);
    const { all, left } = await list.measure(finished);
    // Without a checkpoint, a restarted agent would skip its own server, which it has not polled yet.
    await this.#save();
    const reference = upstream ? "upstream" : "primary";
    this.#task.report(
      `Comparing ${left.tables} of ${plural(all.tables, "table")} between the ${reference} ` +
        `${primary.id} and ${this.#replicaIds.join(", ")}`,
    );
    const comparison: Comparison = {
      primary: primary.server,
      replicas,
      maxLagMs,
      onLag: (id, waitedMs) => this.#onLag(id, waitedMs),
      now: () => clock.now(),
    };
    const bytesTotal = all.bytes;
    let bytesDone = bytesTotal - left.bytes;
    this.#restedAt = clock.now();
    for await (const batch of list.batchesAfter(finished)) {
      // After a failure, tables are read one by one to find the one that causes it.
      const equal = await equalSmallTables(comparison, this.#failures === 0 ? batch : []);
      for (const listed of batch) {
        const { bytes, rows, ...table } = listed;
        this.#table = table;
        const limits = background && { limits: { isLarge: bytes > wholeBytesMax } };
        const chunks = equal.has(listed)
          ? [{ first: true, key: [], rows: equal.get(listed)!, differences: [], cursor: null }]
          : compareTable({ ...comparison, ...limits }, table, this.#cursorOf(table));
        for await (const chunk of chunks) {
          await this.#add(table, chunk);
          const share = Math.min(
            1,
            (this.#checkpoint.current?.rows ?? Infinity) / Math.max(1, rows),
          );
          this.#task.progress({ bytesDone: bytesDone + Math.round(bytes * share), bytesTotal });
          if (background) await this.#rest();
        }
        bytesDone += bytes;
        this.#table = null;
      }
    }
  }

  #cursorOf(table: TableName) {
    const { current } = this.#checkpoint;
    return current !== null && compareNames(current.table, table) === 0 ? current.cursor : null;
  }

  async #add(table: TableName, chunk: TableChunk): Promise<void> {
    if (chunk.differences.length > 0) await this.#confirmPrimary();
    const known = this.#checkpoint.report.differences.length;
    this.#checkpoint = withChunk(this.#checkpoint, table, chunk);
    this.#failures = 0;
    this.#progressAt = this.#options.clock.now();
    const added = this.#checkpoint.report.differences.slice(known);
    // Viewers can read a job's output, so it has no key ranges.
    for (const { table, node, kind } of added) {
      this.#task.report(`${table} on ${node}: ${differenceLabels[kind]}`);
    }
    if (chunk.rowsOmitted !== undefined) this.#reportOmitted(table, chunk.rowsOmitted);
    if (added.length > 0) await this.#record(null, false);
    if (this.#progressAt - this.#savedAt >= checkpointEveryMs) await this.#save();
  }

  #reportOmitted(table: TableName, reason: string): void {
    if (++this.#omitted > omittedNamesMax) return;
    const rest = this.#omitted === omittedNamesMax ? ". Further such tables are not named" : "";
    this.#task.report(
      `${tableLabel(table)}: only its definition was compared, because ${reason}${rest}`,
    );
  }

  /** A lock on a former primary blocks no writes, so what it showed proves nothing. */
  async #confirmPrimary(): Promise<void> {
    if (await this.#upstream?.isCurrent() === false) throw new Error("the upstream has changed");
    const status = await statusOrNull(
      this.#options.cluster,
      this.#checkpoint.report.primary,
      callMs,
    );
    if (status?.role !== "LEADER" || status.term !== this.#term) {
      throw new Error("the primary has changed");
    }
  }

  #onLag(id: string, waitedMs: number): void {
    const { clock, maxLagMs } = this.#options;
    if (clock.now() - (this.#lagReportedAt.get(id) ?? -Infinity) >= lagCheckMs) {
      this.#lagReportedAt.set(id, clock.now());
      this.#task.report(`Waiting for ${id}, which is more than ${maxLagMs / 1_000} s behind`);
    }
    if (waitedMs >= lagCheckMs) throw new ReplicaLags(id);
  }

  /** Prepares the next attempt, or throws. */
  async #recover(error: unknown): Promise<false> {
    this.#task.signal.throwIfAborted();
    if (error instanceof BadSelection) throw error;
    if (error instanceof ReplicaLags) {
      this.#lagged = true;
      const late = this.#options.clock.now() - this.#progressAt >= lagMs;
      if (late) this.#skip(error.id, `it did not catch up within ${lagMs / 60_000} minutes`);
      return false;
    }
    this.#task.report(`Interrupted: ${messageOf(error)}`);
    if (++this.#failures >= failuresMax) {
      if (this.#table === null) throw error;
      const differences = this.#replicaIds.map((
        replica,
      ) => ({ replica, kind: "unreadable" } as const));
      const first = this.#cursorOf(this.#table) === null;
      await this.#add(this.#table, { first, key: [], rows: 0, differences, cursor: null });
    }
    await this.#pause();
    return false;
  }

  #skip(id: string, skipped: string | null): void {
    const { report } = this.#checkpoint;
    const members = report.members.map((member) =>
      member.id === id ? { ...member, skipped, skippedLate: true } : member
    );
    this.#checkpoint = { ...this.#checkpoint, report: { ...report, members } };
    this.#task.report(`Skipping ${id}: ${skipped}`);
  }

  async #pause(): Promise<void> {
    await waitUnless(this.#task.signal, this.#options.clock, retryMs);
    this.#task.signal.throwIfAborted();
  }

  async #rest(): Promise<void> {
    const { clock } = this.#options;
    const workedMs = clock.now() - this.#restedAt;
    if (workedMs < workMsMin) return;
    await waitUnless(this.#task.signal, clock, Math.min(workedMs, restMsMax));
    this.#restedAt = clock.now();
  }

  /** Otherwise the members that have asked for a run would start the canceled one again. */
  async #withdrawRequests(): Promise<void> {
    if (this.#task.agentIsStopping() || isDisplaced(this.#task.signal)) return;
    await Promise.all(
      this.#checkpoint.report.members.map(({ id, serverUuid, suspectSince }) =>
        callPeer(this.#options.cluster, id, {
          method: "verify.record",
          params: { serverUuid, suspectSince, verdict: "unknown", summary: null, settled: true },
          deadlineMs: callMs,
        })
      ),
    );
  }

  async #save(): Promise<void> {
    this.#savedAt = this.#options.clock.now();
    const report = { ...this.#checkpoint.report, savedAt: this.#options.date() };
    await this.#task.save({ step: "compare", checkpoint: { ...this.#checkpoint, report } as Json });
  }

  async #end(finished: boolean): Promise<VerifySummary> {
    const { cluster, date } = this.#options;
    const job = { node: cluster.local, job: this.#task.number, endedAt: date(), finished };
    const summary = summarizeReport(this.#checkpoint.report, job);
    await this.#record(summary, finished);
    return summary;
  }

  /** Tells the members their verdicts. One that differs is suspect without waiting for the end. */
  async #record(summary: VerifySummary | null, finished: boolean): Promise<void> {
    const { report } = this.#checkpoint;
    if (report.upstream) {
      if (summary === null) return;
      const params = { ...summary, startedAt: report.startedAt ?? 0 };
      const call = { method: "site.verified", params, deadlineMs: callMs } as const;
      const answer = await callPeer(this.#options.cluster, report.primary, call);
      if ("failed" in answer) {
        this.#task.report(`Cannot store the result: ${answer.failed.message}`);
      }
      return;
    }
    await Promise.all(report.members.map(async (member) => {
      const { id, serverUuid, suspectSince } = member;
      const verdict = verdictOf(report, member, finished);
      if (summary === null && verdict === "unknown") return;
      const onlyCopy = onlyCopyResult(report, member, finished);
      const settled = finished && report.selection.length === 0 && isCompared(member);
      const params = { serverUuid, suspectSince, verdict, summary, settled, ...onlyCopy };
      const call = { method: "verify.record", params, deadlineMs: callMs } as const;
      const answer = await callPeer(this.#options.cluster, id, call);
      if ("ok" in answer || verdict === "unknown") return;
      this.#task.report(
        `Cannot store the result on ${id}, so verify it again: ${answer.failed.message}`,
      );
    }));
  }
}
