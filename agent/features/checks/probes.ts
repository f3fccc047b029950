/** Schedules the periodic health checks that need I/O: logins, other members, locks and certificates. */
import { Periodic, type PeriodicOptions } from "../../../lib/periodic.ts";
import { LoginProbes, type LoginProbesOptions } from "./login_probes.ts";
import { MemberProbes, type MemberProbesOptions } from "./member_probes.ts";
import { type Certificates, checkCertificates } from "./server.ts";
import { ReadLockCheck } from "./read_lock.ts";
import type { Administration } from "../../base/ports.ts";
import { acceptsWrites } from "../../../raft/state.ts";
import { answering } from "../../../raft/describe.ts";
import type { Context } from "../context.ts";

interface Options
  extends
    LoginProbesOptions,
    MemberProbesOptions,
    Pick<Context, "reportFindings" | "date" | "seed"> {
  readonly administration: Pick<
    Administration,
    "acknowledgers" | "readers" | "readLock" | "makeRoom"
  >;
  readonly certificates?: Certificates;
}

const firstMs = 5_000;

export class HealthProbes {
  readonly #tasks: (readonly [task: Periodic, firstMs: number])[] = [];

  constructor(options: Options) {
    const { protocol, clock, certificates, date, reportFindings, seed, state, administration } =
      options;
    const add = (intervalMs: number, run: PeriodicOptions["run"], spreadMs = seed % firstMs) =>
      this.#tasks.push([new Periodic({ clock, run, intervalMs }), firstMs + spreadMs]);
    const [logins, members] = [new LoginProbes(options), new MemberProbes(options)];
    add(5_000, () => members.run((findings) => reportFindings("members", findings)));
    if (!protocol.witness) {
      add(20_000, () => logins.run((findings) => reportFindings("logins", findings)));
    }
    const locks = new ReadLockCheck();
    add(2_500, async () => {
      // A server that does not respond is reported elsewhere.
      const lock = acceptsWrites(state())
        ? await administration.readLock().catch(() => null)
        : null;
      reportFindings("locks", locks.next(lock));
    }, 0);
    add(500, async () => {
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
    answering(protocol, current).some((id) =>
      current.replies[id]?.healthWarning === "receiver_locked_out"
    );
}
