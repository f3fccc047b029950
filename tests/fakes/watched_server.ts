/** The real monitor on a fake server. */
import { FakeClock } from "./clock.ts";
import type { Database } from "../../agent/ports.ts";
import type { PollResult } from "../../mysql/database_types.ts";
import { Watch } from "../../agent/features/mysql/watch/watch.ts";
import { reasonMessage } from "../../raft/model/reason_messages.ts";
import { fakeConfig, fakeStore, memberState, noJobs } from "./context.ts";

/** The tests' durations are those of the fast timing. */
const fast = {
  raft: { electionMs: 1_000 },
  mysql: { missedPingsMax: 2, hungMs: 1_000, stoppedMs: 260 },
};

const identity = { pid: 7, startTime: "1", bootId: "b", incarnation: "b/7/1" };

/** A fake server with only a process and files. */
export class Stage {
  readonly clock = new FakeClock();
  readonly lines: string[] = [];
  readonly done: string[] = [];
  readonly conditions: (string | null)[] = [];
  runs = true;
  follows = true;
  frozen = false;
  upgrading = false;
  stopped = false;
  glances = 0;
  polls = 0;
  searches = 0;
  leads = false;
  state = memberState({ members: [] });
  timing = { raft: {}, mysql: {} };
  startable = true;
  startError: Error | null = null;
  emptyDirectory: string | null = null;
  fullDirectory: string | null = null;
  controlReason: string | null = null;
  beforeStart = () => {};
  lookMs = 0;
  stallMs = 0;
  cpuShare = 0.01;
  commits = false;
  disksWork = false;
  startPhase: string | null = null;
  look: PollResult = { kind: "failed", reason: "timeout", message: "slow" };
  readonly watch = new Watch({
    startBlocker: () => Promise.resolve(this.beforeStart()).then(() => null),
    config: fakeConfig(() => ({
      raft: { ...fast.raft, ...this.timing.raft },
      mysql: { ...fast.mysql, ...this.timing.mysql, diskTimeoutMs: this.stallMs },
    })),
    clock: this.clock,
    database: {
      serverExited() {},
      poll: async () => {
        this.polls++;
        const refused = { kind: "failed", reason: "refused", message: "not running" } as const;
        const look = this.runs ? this.look : refused;
        if (this.lookMs > 0) {
          await new Promise<void>((resolve) => this.clock.after(this.lookMs, resolve));
        }
        return look;
      },
    } as Partial<Database> as Database,
    server: {
      identify: () => {
        this.searches++;
        return Promise.resolve(this.runs ? identity : null);
      },
      isPackageUpgrading: () => Promise.resolve(this.upgrading),
      checkProcess: () => {
        this.glances++;
        if (!this.runs) return "dead";
        return this.frozen ? "stopped" : "running";
      },
      start: () => {
        this.done.push("start");
        if (this.startError !== null) return Promise.reject(this.startError);
        this.runs = this.startable;
        return Promise.resolve();
      },
      startSettled: () => Promise.resolve(),
      kill: () => {
        this.done.push("kill");
        this.runs = false;
      },
      readUse: () => ({ cpuMs: this.cpuShare * this.clock.now(), diskBytes: 0 }),
      configuredBinlogBase: () => Promise.resolve("/data/binlog"),
      newestBinlog: () => Promise.resolve(this.commits ? String(this.clock.now()) : ""),
      disksWork: () => Promise.resolve(this.disksWork),
      startProgress: () => ({ ms: this.clock.now(), phase: this.startPhase }),
      terminate: () => Promise.resolve(),
      whyItDied: () => "its log says:\nno memory",
      holdsNoData: (directory) => Promise.resolve(directory === this.emptyDirectory),
      emptyDataDirectory: () => Promise.resolve(this.emptyDirectory),
      fullDataDirectory: () => Promise.resolve(this.fullDirectory),
      scarceDataDirectory: () => Promise.resolve(null),
    },
    log: { write: (_, message) => void this.lines.push(message) },
    store: fakeStore(() => ({ stopped: this.stopped })),
    state: () => Object.assign({ ...this.state }, this.leads && { role: "leader" }),
    cooldown: () => null,
    released: () => false,
    jobs: () => ({ ...noJobs, controlReason: this.controlReason }),
    errant: () => "",
    following: () => this.follows,
    leaderEnd: () => null,
    takesConnections: () => Promise.resolve(true),
    report: ({ ineligible }) =>
      void this.conditions.push(ineligible === null ? null : reasonMessage(ineligible)),
  });
}
