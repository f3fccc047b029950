/** Runs an agent as a child process in its own session, so that tests can freeze and kill it. */
import { startDetached } from "../lib/process.ts";
import { livenessOf } from "../mysql/server/process_stat.ts";
import { readStat } from "../mysql/server/server_process.ts";
import { pause } from "../lib/real_clock.ts";

export class AgentProcess {
  readonly pid: number;
  /** Guards against signalling another process that reuses the pid. */
  readonly #startTime: string;

  private constructor(pid: number, startTime: string) {
    this.pid = pid;
    this.#startTime = startTime;
  }

  /** The agent's stdout and stderr, which explain startup failures, go to `outputFile`. */
  static async start(
    command: readonly string[],
    options: { readonly outputFile: string },
  ): Promise<AgentProcess> {
    const pid = await startDetached(command, options);
    return new AgentProcess(pid, readStat(pid)?.startTime ?? "gone");
  }

  get alive(): boolean {
    return livenessOf(readStat(this.pid), this.#startTime) !== "dead";
  }

  signal(signal: Deno.Signal): void {
    if (!this.alive) return;
    try {
      Deno.kill(this.pid, signal);
    } catch (error) {
      // The process exited after the check.
      if (this.alive) throw error;
    }
  }

  /** True if the process has released all its resources in time, which happens after it dies. */
  async waitGone(deadlineMs: number): Promise<boolean> {
    const endsAt = performance.now() + deadlineMs;
    while (readStat(this.pid)?.startTime === this.#startTime) {
      if (performance.now() >= endsAt) return false;
      await pause(pollEveryMs);
    }
    return true;
  }
}

const pollEveryMs = 10;
