/** Counts the unexpected exits of mysqld. Between two crashes, every poll finds a healthy server. */
import type { Incarnation } from "../../../../raft/model/types.ts";
import { sameRun } from "../../../../raft/data/uncertain.ts";
import { type Finding, remedyOf } from "../../../diagnosis/registry/finding.ts";
import type { Context } from "../../context.ts";

interface Exit {
  readonly at: number;
  /** From MySQL's crash report; null if there is none, as after SIGKILL. */
  readonly reason: string | null;
}

const crashesMin = 2;
const crashMinutes = 10;
/** Operators also kill servers, so it takes more exits without a crash report, in less time. */
const exitsMin = 3;
const killMinutes = 2;

export type ExitsOptions = Pick<
  Context,
  "clock" | "server" | "state" | "store" | "jobs"
>;

export class Exits {
  readonly #options: ExitsOptions;
  #exits: readonly Exit[] = [];
  #checked: Incarnation | null = null;
  #wasClean = false;

  constructor(options: ExitsOptions) {
    this.#options = options;
  }

  /** Whether the last process that had answered has completed a shutdown, as far as this agent saw. */
  get wasClean(): boolean {
    return this.#wasClean;
  }

  /** `answered` is false for a process that ended during its start. */
  async record(answered: boolean): Promise<void> {
    const { clock, server, state, store } = this.#options;
    const { role } = state();
    // A fence may kill a former primary.
    const expected = role === "leader" || role === "fencing" || store.current.memory.stopped;
    if (answered) this.#wasClean = false;
    const { clean = false, reason = null } = await server.readExit?.() ?? {};
    if (answered) this.#wasClean = clean;
    if (reason === null && (clean || expected || !answered)) return;
    this.#exits = [...this.#exits, { at: clock.now(), reason }];
  }

  /**
   * Whether the last polled process closed its binary log, possibly after the last poll. Each
   * process is checked once, when `running` is no longer that process. `startedAt` is in Unix seconds.
   */
  async closedBinlog(running: Incarnation | null, startedAt: number): Promise<boolean> {
    const { server, state } = this.#options;
    const { incarnation } = state().durable;
    if (sameRun(incarnation, running) || sameRun(incarnation, this.#checked)) return false;
    this.#checked = incarnation;
    return await server.closedBinlogSince?.(1_000 * startedAt) ?? false;
  }

  /** A rebuild resets the count. */
  findings(): readonly Finding[] {
    const { clock, jobs } = this.#options;
    this.#exits = this.#exits.filter(({ at, reason }) =>
      jobs().controlReason === null &&
      clock.now() - at < 60_000 * (reason === null ? killMinutes : crashMinutes)
    );
    return exitFindings(this.#exits);
  }
}

/** The health warning for these recent exits, if they are enough. */
function exitFindings(exits: readonly Exit[]): readonly Finding[] {
  const reasons = exits.flatMap(({ reason }) => reason ?? []);
  if (reasons.length < crashesMin && exits.length < exitsMin) return [];
  const name = "server_crashing";
  const reason = reasons.at(-1);
  const exited = `mysqld has exited ${exits.length} times in`;
  return reason === undefined
    ? [{
      name,
      message: `${exited} ${killMinutes} minutes, without a crash report in its error log`,
      fix: "check the kernel log for out-of-memory kills",
    }]
    : [{
      name,
      message: `${exited} ${crashMinutes} minutes, last with "${reason}"`,
      ...remedyOf(name),
    }];
}
