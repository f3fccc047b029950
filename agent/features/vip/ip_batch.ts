/**
 * Runs repeated ip(8) commands in one process, because starting it costs far more than a renewal of
 * the address. `ip -batch` runs each line as it arrives, and exits at the first error or at the end
 * of its input. It therefore renews nothing for an agent that is frozen or dead.
 */
import { PassThrough } from "node:stream";
import type { Clock } from "../../../lib/clock.ts";
import { type ProcessResult, run, succeeded } from "../../../lib/process.ts";
import { batchInput, type Command } from "./vip_commands.ts";

interface Limits {
  readonly deadlineMs: number;
  readonly signal: AbortSignal;
}

/** A process gets commands for this long, so that a missing or broken program is soon noticed. */
export const reuseMs = 10_000;
/** Changes print nothing, so this command's single line of output confirms those before it. */
const confirmation = ["link", "show", "dev", "lo"];
const newline = 0x0a;

export class IpBatch implements AsyncDisposable {
  readonly #clock: Clock;
  readonly #program: Command;
  #process: BatchProcess | null = null;

  constructor(clock: Clock, program: Command = ["ip"]) {
    this.#clock = clock;
    this.#program = program;
  }

  /** The commands must be idempotent and print nothing. None of them runs after this has resolved. */
  async run(commands: readonly Command[], limits: Limits): Promise<ProcessResult> {
    if (this.#process?.ready) {
      const result = await this.#process.send(commands, limits);
      if (succeeded(result) || limits.signal.aborted || result.ended.how === "timeout") {
        return result;
      }
      // The process may have been killed, or have cached the index of a recreated interface.
    }
    this.#process?.close();
    this.#process = new BatchProcess(this.#clock, [...this.#program, "-oneline", "-batch", "-"]);
    return await this.#process.send(commands, limits);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#process?.kill();
    await this.#process?.ended;
  }
}

class BatchProcess {
  readonly ended: Promise<ProcessResult>;
  readonly #clock: Clock;
  readonly #command: Command;
  readonly #input = new PassThrough({ objectMode: true });
  readonly #abort = new AbortController();
  readonly #cancelClosing: () => void;
  #confirmed: PromiseWithResolvers<null> | null = null;

  constructor(clock: Clock, command: Command) {
    this.#clock = clock;
    this.#command = command;
    this.#cancelClosing = clock.after(reuseMs, () => this.close());
    this.ended = run(command, {
      stdin: this.#input,
      deadlineMs: 6 * reuseMs,
      termMs: 0,
      env: { LC_ALL: "C" },
      signal: this.#abort.signal,
      onStdout: (chunk) => {
        if (chunk.includes(newline)) this.#confirmed?.resolve(null);
      },
      onStderr: () => this.close(),
    }).finally(() => this.close());
  }

  get ready(): boolean {
    return !this.#input.writableEnded && this.#confirmed === null;
  }

  async send(commands: readonly Command[], { deadlineMs, signal }: Limits): Promise<ProcessResult> {
    const startedAt = this.#clock.now();
    const cancel = this.#clock.after(deadlineMs, this.kill);
    signal.addEventListener("abort", this.kill);
    this.#confirmed = Promise.withResolvers();
    if (signal.aborted) this.kill();
    else this.#input.write(batchInput([...commands, confirmation]));
    const exited = await Promise.race([this.#confirmed.promise, this.ended]);
    this.#confirmed = null;
    cancel();
    signal.removeEventListener("abort", this.kill);
    if (exited?.ended.how === "aborted" && !signal.aborted) {
      return { ...exited, ended: { ...exited.ended, how: "timeout", afterMs: deadlineMs } };
    }
    return exited ?? {
      command: this.#command,
      ended: { how: "exit", code: 0 },
      durationMs: Math.round(this.#clock.now() - startedAt),
      stdoutTail: "",
      stdoutCut: false,
      stderrTail: "",
    };
  }

  /** The process exits when it has run the commands that were already sent. */
  close(): void {
    this.#cancelClosing();
    if (!this.#input.writableEnded) this.#input.end();
  }

  readonly kill = (): void => {
    this.#abort.abort();
    this.close();
  };
}
