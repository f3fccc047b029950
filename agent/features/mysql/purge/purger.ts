/**
 * Purges binary logs that no member needs any more. It runs on every node, because a replica's logs
 * grow as fast as the primary's. Each node decides from the GTID sets that all members report, and
 * keeps everything if one is unreachable, until the disk is about to fill.
 *
 * A file is purged one full interval after it first became removable. By then the members have
 * their executed transactions on disk, and a node being rebuilt has had time to join. The
 * interval is shorter while the disk fills quickly.
 *
 * Files within the minimum retention stay for readers outside the cluster, unless the disk is short
 * of space.
 */
import { isTooOld } from "../../../diagnosis/cluster/gather.ts";
import { type ArchiveHold, releasable } from "../../../../backup/archive/purge_hold.ts";
import { messageOf, plural } from "../../../../lib/text.ts";
import {
  type BinaryLog,
  forecastSpace,
  type MemberPosition,
  planPurge,
  planRetention,
  type Retention,
  type SpaceForecast,
} from "../../../../mysql/plans/plan_purge.ts";
import type { ServerFacts } from "../../../../mysql/facts/facts.ts";
import type { Membership } from "../../../../raft/model/types.ts";
import { callPeer } from "../../../transport/rpc/calls.ts";
import type { Finding } from "../../../diagnosis/registry/finding.ts";
import type { Context } from "../../context.ts";
import { recentStandbys } from "../../../schemas/standby.ts";
import type { State } from "../../../../raft/model/state.ts";
import { Periodic } from "../../../../lib/periodic.ts";
import { formatDuration } from "../../../../raft/model/reason_messages.ts";

export interface PurgeOptions extends
  Pick<
    Context,
    | "config"
    | "store"
    | "state"
    | "clock"
    | "date"
    | "log"
    | "peers"
    | "administration"
    | "facts"
    | "reportFindings"
  > {
  readonly self: string;
  /** Null without a backup repository. */
  readonly archiveHold: () => ArchiveHold | null;
}

/** One member's reported position. */
interface MemberReport extends MemberPosition {
  /** The member is the donor or the target of a running rebuild or backup. */
  readonly copying: boolean;
  /** It does not respond, or receives nothing, as after it was given up. */
  readonly absent: boolean;
}

/** How long a rebuilt or restored node may need to join. */
const joinMs = 3_600_000;

/** How often an unreachable member is rechecked, so that its warning is cleared soon. */
const recheckMs = 5_000;
const statusMs = 5_000;
/** The time between rounds while the disk would be full within `fillingIntervals`. */
const diskCheckMs = 15_000;
const fillingIntervals = 6;

const notArchived = "they are not archived in the backup repository yet";
const notReplicated = "a standby cluster has not applied them yet";
const purgedEarly =
  "binary logs were purged before raft.purge-binlog-retention because their disk " +
  "was short of space, so readers outside the cluster may miss transactions: add space";

export class BinlogPurger {
  readonly #options: PurgeOptions;
  #blocker: string | null = null;
  /** The unreachable member that blocks the purge, if any. */
  #unreachable: string | null = null;
  /** The previous round's target, which has now waited one interval. */
  #pendingTarget: string | null = null;
  #freeBytes = 0;
  #fillingAt = -Infinity;
  #copiedAt = -Infinity;
  #purgedEarlyAt = -Infinity;
  /** When each closed file was first seen, which bounds the age of one whose time cannot be read. */
  #closedAt: ReadonlyMap<string, number> = new Map();
  /** The time until the next round, unless the disk fills quickly. */
  #roundInMs = 0;
  readonly #tasks: readonly Periodic[];
  #stopped = false;

  constructor(options: PurgeOptions) {
    const { clock } = this.#options = options;
    const intervalMs = () => Math.min(this.#roundInMs, diskCheckMs);
    this.#tasks = [
      new Periodic({ clock, run: () => this.#roundIfDue(), intervalMs }),
      new Periodic({ clock, run: () => this.pollAgain(), intervalMs: recheckMs }),
    ];
  }

  /** What blocks the purge of otherwise removable files, or null. */
  get blocker(): string | null {
    return this.#blocker;
  }

  /** A warning for the status, for as long as the binary logs do not cover the retention. */
  get notes(): readonly string[] {
    const { clock, config } = this.#options;
    return clock.now() - this.#purgedEarlyAt < config.raft.purgeBinlogRetentionMs
      ? [purgedEarly]
      : [];
  }

  start(): void {
    this.#roundInMs = this.#options.config.raft.purgeBinlogIntervalMs;
    for (const task of this.#tasks) task.start();
  }

  async #roundIfDue(): Promise<void> {
    const { config, log } = this.#options;
    const isDue = await this.#isFilling() || this.#roundInMs <= diskCheckMs;
    if (isDue && !this.#stopped) {
      await this.round().catch((error) =>
        log.write("warning", `Cannot remove binary logs: ${messageOf(error)}`, {})
      );
    }
    this.#roundInMs = isDue ? config.raft.purgeBinlogIntervalMs : this.#roundInMs - diskCheckMs;
  }

  /** Stays true for one interval, because a purge hides the growth. */
  async #isFilling(): Promise<boolean> {
    const { administration, clock, config, facts } = this.#options;
    const intervalMs = config.raft.purgeBinlogIntervalMs;
    const disk = facts() && await administration.binaryLogDisk().catch(() => null);
    if (disk === null) return false;
    const bytesPerMs = (this.#freeBytes - disk.freeBytes) / diskCheckMs;
    this.#freeBytes = disk.freeBytes;
    if (bytesPerMs * fillingIntervals * intervalMs > disk.freeBytes) this.#fillingAt = clock.now();
    return clock.now() - this.#fillingAt < intervalMs;
  }

  stop(): void {
    this.#stopped = true;
    for (const task of this.#tasks) task.stop();
  }

  /**
   * Clears the warning about an unreachable member that is back or removed. The next round decides
   * what to purge.
   */
  async pollAgain(): Promise<void> {
    const id = this.#unreachable;
    if (id === null) return;
    const members = this.#options.state().durable.membership?.members ?? [];
    const gone = !members.some((member) => member.id === id);
    const answers = gone || !(await this.#askMember(id)).absent;
    if (answers && this.#unreachable === id) this.#reset();
  }

  /**
   * Finds the removable files, and purges those that were already removable in the previous round.
   */
  async round(): Promise<void> {
    const { config, store, state, facts, log, administration } = this.#options;
    const own = facts();
    const members = state().durable.membership;
    const member = members?.members.some(({ id }) => id === this.#options.self) === true;
    if (members === null || !member || own === null) return this.#reset();
    // An adopted cluster leaves retention to MySQL's own expiry settings, however full the disk.
    const enabled = store.current.memory.purge ??
      (config.raft.purgeBinlog && members.adoptedPrimary === undefined);
    if (!enabled) return this.#reset(notPurged(await this.#timeLeftWithoutPurge()));
    const reports = await this.#ask(members, own);
    if (reports.some(({ copying }) => copying)) this.#copiedAt = this.#options.clock.now();
    const logs = await administration.binaryLogs();
    const { expired, removable: unretained, forSpace, ...forecast } = await this.#retention(logs);
    const absent = reports.filter((member) => member.absent).map(({ id }) => id);
    this.#reportAbsent(absent, forecast.leftMs);
    const { archived, released } = releasable(
      logs,
      this.#options.archiveHold(),
      own.purged,
    );
    const replicated = this.#replicated(logs, own);
    // Free disk space matters more than a complete archive or a standby.
    const removable = Math.min(unretained, Math.max(Math.min(released, replicated), forSpace));
    if (removable === 0 && Math.min(unretained, logs.length - 2) > 0) {
      return this.#keep(released === 0 ? notArchived : notReplicated);
    }
    const copied = this.#options.clock.now() - this.#copiedAt < joinMs;
    // Without a leader, this node may be the absent one, or the cluster may need that member.
    const givesUp = (absent.length > 0 || copied) && forecast.urgent > 0 && hasLeader(state());
    const plan = planPurge({
      // The plan always keeps the last two files that it is given.
      logs: logs.slice(0, (givesUp ? forecast.urgent : removable) + 2),
      purged: own.purged,
      errant: store.current.memory.errant,
      members: givesUp ? reports.filter((member) => !member.absent) : reports,
    });
    if (plan.kind !== "purge") return this.#keep(plan.kind === "held" ? plan.reason : null);
    if (copied && !givesUp) {
      return this.#keep("a server was recently rebuilt or backed up, and may still need them");
    }
    const order = logs.map(({ name }) => name);
    const pending = order.indexOf(this.#pendingTarget ?? "");
    const due = Math.min(pending, order.indexOf(plan.to));
    this.#blocker = null;
    this.#pendingTarget = plan.to;
    if (due <= 0) return;
    const to = order[due] ?? "";
    await administration.purge(to);
    const bytes = logs.slice(0, due).reduce((sum, file) => sum + file.bytes, 0);
    const affected = absent.join(", ") || "a recent copy";
    const reason = givesUp
      ? `the disk is about to fill, and ${affected} may now need a rebuild`
      : "no member needs them";
    log.write(givesUp ? "warning" : "info", `Removed ${due} binary logs before ${to}: ${reason}`, {
      bytes,
    });
    this.#logEarly(due, { archived, replicated, expired });
  }

  /** A member may only be restarting, so the warning waits for a second round if there is time. */
  #reportAbsent(absent: readonly string[], leftMs: number): void {
    const stillAbsent = absent.find((id) => id === this.#unreachable);
    this.#unreachable = stillAbsent ?? absent[0] ?? null;
    const hasTime = leftMs > fillingIntervals * this.#options.config.raft.purgeBinlogIntervalMs;
    const waits = stillAbsent === undefined && hasTime;
    this.#options.reportFindings("purge", waits ? [] : keptForMember(this.#unreachable, leftMs));
  }

  #logEarly(
    due: number,
    { archived, replicated, expired }: Record<"archived" | "replicated" | "expired", number>,
  ): void {
    const { log } = this.#options;
    if (due > archived) {
      const reason = "repository.hold-limit-mb was exceeded or the disk was short of space";
      log.write("warning", `Purged binary logs that were not archived, because ${reason}`, {});
    }
    if (due > replicated) {
      log.write("warning", `Purged binary logs to free disk space, although ${notReplicated}`, {});
    }
    if (due <= expired) return;
    this.#purgedEarlyAt = this.#options.clock.now();
    log.write("warning", `${plural(due - expired, "file")} too early: ${purgedEarly}`, {});
  }

  /** How many files, from the oldest, every standby cluster has applied. */
  #replicated(logs: readonly BinaryLog[], { purged }: ServerFacts): number {
    const { store, date } = this.#options;
    const counts = recentStandbys(store.current.memory.standbys, date()).map(({ executed }) =>
      releasable(logs, { covered: executed, bytesMax: Infinity }, purged).released
    );
    return Math.min(logs.length, ...counts);
  }

  async #retention(
    logs: readonly BinaryLog[],
  ): Promise<Retention & SpaceForecast & { readonly forSpace: number }> {
    const { date, config, administration } = this.#options;
    const now = date();
    this.#closedAt = new Map(
      logs.slice(0, -1).map(({ name }) => [name, this.#closedAt.get(name) ?? now]),
    );
    // A file with a time in the future is at least as old as the next one.
    let nextAt = now;
    const aged = logs.toReversed().map(({ name, bytes, writtenAt = this.#closedAt.get(name) }) => {
      if (writtenAt === undefined || writtenAt <= now) nextAt = writtenAt ?? now;
      return { bytes, ageMs: now - nextAt };
    });
    const facts = {
      logs: aged.reverse(),
      retentionMs: config.raft.purgeBinlogRetentionMs,
      disk: await administration.binaryLogDisk(),
    };
    const forSpace = planRetention({ ...facts, retentionMs: Infinity }).removable;
    return {
      ...planRetention(facts),
      ...forecastSpace(facts, config.raft.purgeBinlogIntervalMs),
      forSpace,
    };
  }

  /** Infinite while the free space exceeds the binary logs, so that a burst causes no warning. */
  async #timeLeftWithoutPurge(): Promise<number> {
    const { administration } = this.#options;
    const disk = await administration.binaryLogDisk();
    if (disk === null || disk.freeBytes > disk.totalBytes / 2) return Infinity;
    const logs = await administration.binaryLogs();
    const { leftMs } = await this.#retention(logs);
    const isLarge = logs.reduce((sum, { bytes }) => sum + bytes, 0) > disk.freeBytes;
    return logs.length > 2 && (isLarge || leftMs === 0) ? leftMs : Infinity;
  }

  #reset(findings: readonly Finding[] = []): void {
    this.#unreachable = null;
    this.#options.reportFindings("purge", findings);
    this.#keep(null);
  }

  #keep(reason: string | null): void {
    if (reason !== null && reason !== this.#blocker) {
      this.#options.log.write("warning", `Binary logs are kept: ${reason}`, {});
    }
    this.#blocker = reason;
    this.#pendingTarget = null;
  }

  /** The positions of all members with data, including this node. */
  async #ask(membership: Membership, own: ServerFacts): Promise<readonly MemberReport[]> {
    const withData = membership.members.filter(({ kind }) => kind !== "witness");
    return await Promise.all(withData.map(({ id }) => {
      if (id !== this.#options.self) return this.#askMember(id);
      return { id, executed: own.executed, reason: "", copying: false, absent: false };
    }));
  }

  async #askMember(id: string): Promise<MemberReport> {
    const { peers } = this.#options;
    const unknown = (reason: string) => ({
      id,
      executed: null,
      reason,
      copying: false,
      absent: true,
    });
    const answer = await callPeer(peers, id, {
      method: "node.status",
      params: {},
      deadlineMs: statusMs,
    });
    if ("failed" in answer) {
      return { ...unknown(answer.failed.message), absent: !isTooOld({ id, ...answer }) };
    }
    const { mysql, backup, role } = answer.ok;
    const copying = backup.state !== "NONE" && backup.state !== "";
    if (mysql.state !== "ALIVE") return { ...unknown("its MySQL does not answer"), copying };
    return {
      id,
      executed: mysql.executed,
      reason: "",
      copying,
      absent: role !== "LEADER" && !mysql.receiverRunning,
    };
  }
}

function hasLeader(state: State): boolean {
  return state.role === "leader" || (state.role === "follower" && state.leader !== null);
}

// Warns that binary logs will fill their disk.

const minuteMs = 60_000;
const hourMs = 3_600_000;
const dayMs = 86_400_000;

function keptForMember(id: string | null, leftMs: number): readonly Finding[] {
  if (id === null || leftMs > 7 * dayMs) return [];
  const message = leftMs === 0
    ? `the disk of the binary logs is about to fill, so the oldest are no longer kept for ${id}, which may need a rebuild`
    : `binary logs can be kept for ${id} for ${about(leftMs)} more, after which it needs a rebuild`;
  // That member has its own advice.
  if (leftMs > dayMs) return [{ name: "binlog_space", message, severity: "note" }];
  return [{
    name: "binlog_space",
    message,
    fix: "start or rebuild that member, or add disk space",
  }];
}

/** MySQL or a script may still remove files, so this looks only one day ahead. */
function notPurged(leftMs: number): readonly Finding[] {
  if (leftMs > dayMs) return [];
  const when = leftMs === 0 ? "soon" : `in ${about(leftMs)}`;
  const message =
    `binary logs may fill their disk ${when}, and xenon does not purge them on this node`;
  const command = { line: "xenon raft enablepurgebinlog" };
  const fix = `add disk space, or run "${command.line}" there`;
  return [{ name: "binlog_space", message, command, fix }];
}

function about(ms: number): string {
  const unitMs = ms > hourMs ? hourMs : minuteMs;
  return `about ${formatDuration(Math.max(1, Math.floor(ms / unitMs)) * unitMs)}`;
}
