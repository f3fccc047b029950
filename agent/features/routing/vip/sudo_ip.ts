/**
 * Changes addresses through one long-running `sudo -n ip -force -batch -`. A process for each renewal
 * would write several entries a second to sudo's log, and sudo can take seconds to start.
 *
 * ip(8) buffers its standard output, but reports each failed line on standard error at once. Every
 * request therefore ends with a line that fails, which confirms the lines before it. Requests run in
 * order, so a late renewal cannot overtake a removal. The process runs as root and may ignore this
 * user's signals; it exits when its input is closed, also if the agent is killed.
 */
import { Buffer } from "node:buffer";
import { backoffMs } from "../../../../lib/backoff.ts";
import type { Clock } from "../../../../lib/clock.ts";
import {
  endFromStatus,
  lastErrorLine,
  type ProcessEnd,
  type ProcessResult,
  type RunOptions,
} from "../../../../lib/process.ts";
import { messageOf } from "../../../../lib/text.ts";
import { type Command, sudoBatchCommand } from "./vip_commands.ts";

type Answer = Pick<ProcessResult, "ended" | "stderrTail">;

interface Request {
  readonly text: string;
  /** The number of its last line in the batch. */
  readonly line: number;
  readonly answer: PromiseWithResolvers<Answer>;
}

const lastLine = "xenon-confirm";
const failedLine = /^Command failed -:(\d+)$/;
/** sudo logs each refusal, and may send mail, so a process is replaced at most this often. */
const restartMs = 5_000;
/** Without a request, the interval doubles up to a minute while sudo keeps failing. */
const idleRestart = { firstMs: restartMs, maxMs: 60_000 };
/** An idle process is tested this often. That starts no process, and logs nothing. */
const testMs = 1_000;
/** A process that is silent for this long would fail a promotion, whose commands get one second. */
const silentMsMax = 3_000;
/** ip(8) remembers the index of an interface, which changes if that is created again. */
const outdatedIndex = /no such device|device not found/i;

export class SudoIp implements Disposable {
  readonly #clock: Clock;
  readonly #command: Command;
  #batch: Batch;
  #startedAt = 0;
  #sent = 0;
  #disposed = false;
  /** Of the processes since the last one that answered: how many have ended, and why the last did. */
  #failure: { readonly count: number; readonly reason: string } | null = null;
  #test = { at: -Infinity, isAnswered: true };

  constructor(clock: Clock, command = sudoBatchCommand) {
    this.#clock = clock;
    this.#command = command;
    this.#batch = this.#start();
  }

  /** Runs commands of ip(8), one on each line. After a timeout or an abort, they may still run. */
  async run(
    lines: readonly string[],
    { deadlineMs, signal }: Pick<RunOptions, "deadlineMs" | "signal">,
  ): Promise<ProcessResult> {
    const startedAt = this.#clock.now();
    const { promise, resolve } = Promise.withResolvers<Answer>();
    const giveUp = (ended: ProcessEnd) => resolve({ ended, stderrTail: "" });
    const abort = () => giveUp({ how: "aborted", forced: false });
    const timeOut = () => giveUp({ how: "timeout", afterMs: deadlineMs, forced: false });
    const cancel = this.#clock.after(deadlineMs, timeOut);
    signal?.addEventListener("abort", abort, { once: true });
    if (signal?.aborted) abort();
    else void this.#send(lines).then(resolve);
    const answer = await promise;
    cancel();
    signal?.removeEventListener("abort", abort);
    const durationMs = Math.round(this.#clock.now() - startedAt);
    return { ...answer, command: this.#command, durationMs, stdoutTail: "", stdoutCut: false };
  }

  /**
   * Why a request would fail now, or null. Called for every poll of a member that makes no requests,
   * so that its process is also tested, and replaced once sudo works again.
   */
  check(): string | null {
    const now = this.#clock.now();
    const pauseMs = backoffMs(idleRestart, (this.#failure?.count ?? 1) - 1);
    if (this.#batch.hasEnded && now - this.#startedAt >= pauseMs) this.#replace(this.#batch);
    if (this.#batch.hasAnswered && !this.#batch.hasEnded) this.#failure = null;
    if (this.#test.isAnswered && now - this.#test.at >= testMs) this.#sendTest(this.#batch);
    const isSilent = !this.#test.isAnswered && now - this.#test.at >= silentMsMax;
    return this.#failure?.reason ?? (isSilent ? "sudo or ip does not respond" : null);
  }

  [Symbol.dispose](): void {
    this.#disposed = true;
    this.#batch.close();
  }

  async #send(lines: readonly string[]): Promise<Answer> {
    const number = ++this.#sent;
    if (this.#batch.hasEnded) this.#replace(this.#batch);
    const batch = this.#batch;
    const answer = await batch.send(lines);
    if (!outdatedIndex.test(answer.stderrTail)) return answer;
    this.#replace(batch);
    // A repetition must not follow a later request.
    return number === this.#sent && batch !== this.#batch ? await this.#batch.send(lines) : answer;
  }

  #replace(batch: Batch): void {
    if (this.#disposed || batch !== this.#batch) return;
    if (this.#clock.now() - this.#startedAt < restartMs) return;
    batch.close();
    this.#batch = this.#start();
  }

  /** A replica replaces the process too, so that its promotion does not wait for sudo. */
  #start(): Batch {
    this.#startedAt = this.#clock.now();
    const batch = new Batch(this.#command);
    void batch.ended.then((answer) => {
      if (batch !== this.#batch) return;
      const count = (batch.hasAnswered ? 0 : this.#failure?.count ?? 0) + 1;
      const reason = lastErrorLine(answer) || "sudo has ended";
      this.#failure = { count, reason };
      this.#replace(batch);
      // The end of a process that worked is no failure yet, if the next one has started.
      if (batch.hasAnswered && batch !== this.#batch) this.#failure = null;
    });
    this.#sendTest(batch);
    return batch;
  }

  #sendTest(batch: Batch): void {
    const test = { at: this.#clock.now(), isAnswered: false };
    this.#test = test;
    void batch.send([]).then(() => test.isAnswered = true);
  }
}

/** Each request begins like "addr replace ADDRESS/PREFIX". */
function addressIn(text: string): string | undefined {
  return text.split(/[ /]/, 3)[2];
}

/** One process. */
class Batch {
  readonly ended: Promise<Answer>;
  hasEnded = false;
  hasAnswered = false;
  #input: WritableStreamDefaultWriter<Uint8Array> | null = null;
  readonly #requests: Request[] = [];
  #lines = 0;
  /** The messages for the oldest request. */
  #messages: string[] = [];
  #hasFailed = false;

  constructor(command: Command) {
    this.ended = this.#run(command).then((ended) => {
      const answer = { ended, stderrTail: this.#messages.join("\n") };
      this.hasEnded = true;
      this.close();
      for (const request of this.#requests.splice(0)) request.answer.resolve(answer);
      return answer;
    });
  }

  send(lines: readonly string[]): Promise<Answer> {
    if (this.#input === null) return this.ended;
    const text = [...lines, lastLine, ""].join("\n");
    const newest = this.#requests.findLast((one) => addressIn(one.text) === addressIn(text));
    // Renewals must not accumulate while the process is blocked.
    if (newest?.text === text) return newest.answer.promise;
    this.#lines += lines.length + 1;
    const answer = Promise.withResolvers<Answer>();
    this.#requests.push({ text, line: this.#lines, answer });
    // The exit of the process reports a broken pipe.
    this.#input.write(Buffer.from(text)).catch(() => {});
    return answer.promise;
  }

  /** The process exits after the requests that it has received. */
  close(): void {
    this.#input?.close().catch(() => {});
    this.#input = null;
  }

  async #run([program = "", ...args]: Command): Promise<ProcessEnd> {
    let child: Deno.ChildProcess;
    try {
      const pipes = { stdin: "piped", stdout: "null", stderr: "piped" } as const;
      // In a session of its own, sudo does not use the terminal from which the agent was started.
      const options = { ...pipes, args, env: { LC_ALL: "C" }, detached: true };
      child = new Deno.Command(program, options).spawn();
    } catch (error) {
      return { how: "notStarted", reason: messageOf(error) };
    }
    this.#input = child.stdin.getWriter();
    let rest = "";
    for await (const text of child.stderr.pipeThrough(new TextDecoderStream())) {
      const lines = (rest + text).split("\n");
      rest = lines.pop() ?? "";
      for (const line of lines) this.#read(line);
    }
    const ended = endFromStatus(await child.status);
    // An exit with 0 has confirmed nothing.
    return ended.how === "exit" && ended.code === 0 ? { how: "exit", code: 1 } : ended;
  }

  #read(output: string): void {
    const failed = failedLine.exec(output)?.[1];
    if (failed === undefined) {
      if (!output.includes(lastLine)) this.#messages.push(output);
    } else if (Number(failed) !== this.#requests[0]?.line) this.#hasFailed = true;
    else {
      const ended = { how: "exit", code: this.#hasFailed ? 1 : 0 } as const;
      this.hasAnswered = true;
      this.#requests.shift()?.answer.resolve({ ended, stderrTail: this.#messages.join("\n") });
      this.#messages = [];
      this.#hasFailed = false;
    }
  }
}
