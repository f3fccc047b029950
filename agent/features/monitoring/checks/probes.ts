/** Schedules the periodic health checks that need I/O: logins, other members, locks and certificates. */
import { alignedDelayMs, Periodic, type PeriodicOptions } from "../../../../lib/periodic.ts";
import { type Certificates, checkCertificates } from "../../../diagnosis/checks/server.ts";
import { isLeading } from "../../../../raft/model/state.ts";
import { answering } from "../../../../raft/describe.ts";
import type { Context } from "../../context.ts";
import { type Finding, remedyOf } from "../../../diagnosis/registry/finding.ts";
import {
  describeLocks,
  lastingLocks,
  type Lock,
  releaseLocks,
} from "../../../../mysql/facts/locks.ts";
import { findBlockedStop } from "../../../../mysql/replication/blocked_stop.ts";
import { applyingMsOf } from "../../../../raft/election/priority.ts";
import { sameRun } from "../../../../raft/data/uncertain.ts";
import { BinaryLogCheck, type BinaryLogCheckOptions } from "./binary_logs.ts";
import { LoginProbes, type LoginProbesOptions } from "./login_probes.ts";
import { MemberProbes, type MemberProbesOptions } from "./member_probes.ts";
import { carries } from "../../../diagnosis/registry/effects.ts";
import { readPasswordExpiries } from "../../../../mysql/accounts/expiry.ts";
import {
  checkPasswordExpiry,
  expiryWarningSeconds,
} from "../../../diagnosis/checks/password_expiry.ts";

type Options =
  & LoginProbesOptions
  & MemberProbesOptions
  & BinaryLogCheckOptions
  & Pick<Context, "config" | "date" | "seed" | "jobs" | "query">
  & {
    readonly certificates?: Certificates;
    /** What this host lacks for a promotion. */
    readonly checkPromotion: () => Promise<readonly Finding[]>;
  };

const firstMs = 5_000;

export class HealthProbes {
  readonly #tasks: (readonly [task: Periodic, firstMs: number])[] = [];

  constructor(options: Options) {
    const { protocol, clock, certificates, date, reportFindings, seed, state, administration } =
      options;
    const add = (
      intervalMs: PeriodicOptions["intervalMs"],
      run: PeriodicOptions["run"],
      spreadMs = seed % firstMs,
    ) => this.#tasks.push([new Periodic({ clock, run, intervalMs }), firstMs + spreadMs]);
    const logins = new LoginProbes(options);
    const members = new MemberProbes(options);
    add(5_000, () => members.run((findings) => reportFindings("members", findings)));
    if (!protocol.witness) {
      add(20_000, () => logins.run((findings) => reportFindings("logins", findings)));
      add(expiryProbeMs, () => probePasswordExpiry(options));
    }
    const locks = new LockCheck();
    const binaryLogs = new BinaryLogCheck(options);
    add(2_500, async () => {
      const { incarnation } = state().server;
      const of = isLeading(state()) ? "primary" : "applier";
      const applies = of === "primary" || applyingMsOf(state().server, clock.now()) > 1_000;
      // A server that does not respond is reported elsewhere.
      const found = applies ? await administration.locks(of).catch(() => []) : [];
      const stop = applies && of === "applier" ? await findBlockedStop(options.query) : null;
      const findings = [
        ...stop === null ? [] : [blockedStop(stop, found)],
        ...locks.next(of, found, options.jobs().backupState === "BACKUPING"),
      ];
      // The advice is to kill sessions, whose numbers another process gives to others.
      const isCurrent = ({ health, incarnation: now } = state().server) =>
        health !== "dead" && sameRun(incarnation, now);
      reportFindings("locks", () => isCurrent() ? findings : []);
    }, 0);
    add(1_000, () => binaryLogs.run(), -firstMs);
    add(
      () => alignedDelayMs(clock, 1_000),
      async () => reportFindings("promotion", await options.checkPromotion()),
      -firstMs,
    );
    add(() => alignedDelayMs(clock, 500), async () => {
      if (locksOutReplica(options)) await administration.makeRoom();
    }, 0);
    add(30_000, async () => {
      if (!protocol.witness) await certificates?.read();
      reportFindings("certificates", [...checkCertificates(certificates?.known ?? [], date())]);
    }, 0);
  }

  start(): void {
    for (const [task, firstMs] of this.#tasks) task.start(firstMs);
  }

  stop(): void {
    for (const [task] of this.#tasks) task.stop();
  }
}

/** Whether this node is the leader, and a replica reports that it gets no connection here. */
function locksOutReplica({ protocol, state }: Options): boolean {
  const current = state();
  return current.role === "leader" &&
    answering(protocol, current).some((id) => carries(current.replies[id], "receiver_locked_out"));
}

/** Reports the locks that two consecutive probes have found. Backups take locks, so none is killed. */
export class LockCheck {
  #previous: readonly Lock[] = [];

  next(of: "primary" | "applier", found: readonly Lock[], isDonor = false): readonly Finding[] {
    const lasting = lastingLocks(this.#previous, found);
    this.#previous = found;
    const report = (name: Finding["name"], impact: string, kind?: Lock["kind"]) => {
      const locks = lasting.filter((lock) => lock.kind === (kind ?? lock.kind));
      const message = `${describeLocks(locks)}, which blocks ${impact}`;
      const remedy = isDonor ? donorRemedy(locks) : releaseLocks(locks);
      return locks.length === 0 ? [] : [{ name, message, ...remedy }];
    };
    return of === "applier" ? report("applier_blocked", "the applier") : [
      ...report("global_read_lock", "all writes", "global"),
      ...report("table_locked", "a switchover", "write"),
      ...report("ddl_blocked", "DDL", "backup"),
    ];
  }
}

/** A vote must stop the receiver, and that statement waits behind this one. */
function blockedStop(session: number, locks: readonly Lock[]): Finding {
  const message =
    `session ${session} is stopping replication and waits for the applier, and this ` +
    "node cannot vote until then";
  const remedy = locks.length > 0
    ? releaseLocks(locks, "the session that holds it")
    : remedyOf("replication_stop_blocked");
  return { name: "replication_stop_blocked", message, ...remedy };
}

/** Killing XtraBackup's session would fail the copy only at its end. */
function donorRemedy(locks: readonly Lock[]): { fix: string; sql?: string } {
  const release = releaseLocks(locks);
  const wait = (end: string) => ({
    fix: `wait if the lock is XtraBackup's, which ends ${end}; otherwise ${release.fix}`,
  });
  if (locks.some(({ kind }) => kind === "global")) return wait("within seconds");
  return locks.some(({ kind }) => kind === "backup")
    ? wait('with the copy, or with "xenon jobs cancel" on the receiving node')
    : release;
}

const expiryProbeMs = 60_000;
/** The warning should end soon after the operator has followed its advice. */
const repeatMs = 10_000;

/** Reports a password of the agent or of a replica that expires soon. Returns the next delay. */
async function probePasswordExpiry(
  { config, facts, query, reportFindings }: Pick<
    Context,
    "config" | "facts" | "query" | "reportFindings"
  >,
): Promise<number> {
  const server = facts();
  if (server === null) {
    reportFindings("password_expiry", []);
    return repeatMs;
  }
  // The login probes report a login that fails, also if its password has expired.
  const expiries = await readPasswordExpiries(query, config.replication.user).catch(() => []);
  const due = expiries.filter(({ secondsLeft }) => secondsLeft <= expiryWarningSeconds);
  const findings = due.map((expiry): Finding => ({
    name: "password_expiry",
    ...checkPasswordExpiry(expiry, server),
  }));
  reportFindings("password_expiry", findings);
  return due.length > 0 ? repeatMs : expiryProbeMs;
}
