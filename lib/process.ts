/**
 * Runs a child process and returns its outcome as one record.
 *
 * A command is an argument list, never a shell string. At the deadline the child receives SIGTERM
 * and, after a grace period, SIGKILL. Only a bounded tail of its output is kept, so that it cannot
 * exhaust the agent's memory.
 */
import { isExhaustion } from "./errno.ts";
import { Buffer } from "node:buffer";
import { spawn } from "node:child_process";
import { closeSync, openSync } from "node:fs";
import { getPriority, setPriority } from "node:os";
import { messageOf } from "./text.ts";

export interface ProcessResult {
  readonly command: readonly string[];
  readonly ended: ProcessEnd;
  readonly durationMs: number;
  /** The last part of its standard output; all of it unless `stdoutCut` is true. */
  readonly stdoutTail: string;
  readonly stdoutCut: boolean;
  readonly stderrTail: string;
}

export type ProcessEnd =
  | { readonly how: "exit"; readonly code: number }
  | { readonly how: "signal"; readonly signal: Deno.Signal }
  | { readonly how: "timeout"; readonly afterMs: number; readonly forced: boolean }
  | { readonly how: "aborted"; readonly forced: boolean }
  | { readonly how: "notStarted"; readonly reason: string; readonly exhausted?: true };

/** Completes a message that begins with the program's name. */
export function describeEnd(result: ProcessResult, { timed = true } = {}): string {
  const ended = result.ended;
  const duration = timed ? ` after ${result.durationMs} ms` : "";
  switch (ended.how) {
    case "exit":
      return `exited with code ${ended.code}${duration}`;
    case "signal":
      return `was terminated by ${ended.signal}${duration}`;
    case "timeout":
      return `was still running after ${ended.afterMs} ms and ${howStopped(ended.forced)}`;
    case "aborted":
      return `was canceled and ${howStopped(ended.forced)}`;
    case "notStarted":
      return `could not be started: ${ended.reason}`;
  }
}

function howStopped(forced: boolean): string {
  return forced ? "had to be killed" : "was stopped";
}

export interface RunOptions {
  /** After this time the child is stopped. */
  readonly deadlineMs: number;
  /** How long a child may take to stop after SIGTERM before SIGKILL follows. */
  readonly termMs?: number;
  /** Written to standard input, which is then closed. The default is /dev/null. */
  readonly stdin?: string | AsyncIterable<string>;
  /** Variables added to those of this process. */
  readonly env?: Readonly<Record<string, string>>;
  /** The child gets only the variables of `env`. */
  readonly clearEnv?: boolean;
  readonly directory?: string;
  readonly stdoutBytesMax?: number;
  readonly stderrBytesMax?: number;
  /** Runs the child in a new session, and sends stop signals to its whole process group. */
  readonly ownSession?: boolean;
  readonly signal?: AbortSignal;
  /** Receives the pid, which with `ownSession` is also the process group ID. */
  readonly onStart?: (pid: number) => void;
  /** Receives standard error as it is written. */
  readonly onStderr?: (chunk: Uint8Array) => void;
}

/** A command with a longer deadline works on data, and must not take CPU time from MySQL. */
const shortMs = 60_000;
const termMsDefault = 2_000;
const stdoutBytesMaxDefault = 1_048_576;
const stderrBytesMaxDefault = 8_192;

/** A grandchild may keep a pipe open after the child is gone; its output is not waited for. */
const pipeDrainMs = 200;

const shownCommandMax = 200;

/**
 * Runs a command to completion. A missing program, a failure and a timeout are reported in the
 * result, not thrown.
 */
export async function run(
  command: readonly string[],
  given: RunOptions,
): Promise<ProcessResult> {
  // The kernel also schedules by session, so only a new one ends the agent's raised priority.
  const options = { ownSession: given.deadlineMs > shortMs && getPriority() < 0, ...given };
  const startedAt = performance.now();
  const finish = (ended: ProcessEnd, out?: Tail, err?: Tail): ProcessResult => ({
    command,
    ended,
    durationMs: Math.round(performance.now() - startedAt),
    stdoutTail: out?.text() ?? "",
    stdoutCut: out?.cut ?? false,
    stderrTail: err?.text() ?? "",
  });
  let child: Deno.ChildProcess;
  try {
    child = startChild(command, options);
  } catch (error) {
    const cause = {
      reason: notStartedReason(error),
      ...isExhaustion(error) && { exhausted: true as const },
    };
    return finish({ how: "notStarted", ...cause });
  }
  if (options.ownSession === true) resetPriority(child.pid);
  options.onStart?.(child.pid);
  const out = new Tail(options.stdoutBytesMax ?? stdoutBytesMaxDefault);
  const err = new Tail(options.stderrBytesMax ?? stderrBytesMaxDefault, options.onStderr);
  const pipes = [collect(child.stdout, out), collect(child.stderr, err)];
  let exited = false;
  const written = options.stdin === undefined
    ? Promise.resolve()
    : writeInput(child.stdin, options.stdin, () => exited);
  const ended = await waitForChild(child, options);
  exited = true;
  await drain(pipes);
  await valueWithin(written, pipeDrainMs);
  return finish(ended, out, err);
}

/** True if the child exited with code 0 without being stopped. */
export function succeeded(result: ProcessResult): boolean {
  return result.ended.how === "exit" && result.ended.code === 0;
}

/** Describes the outcome, with the last line of standard error. */
export function describeResult(result: ProcessResult, { timed = true } = {}): string {
  const program = result.command.join(" ").slice(0, shownCommandMax);
  const lastLine = lastErrorLine(result);
  return `"${program}" ${describeEnd(result, { timed })}${lastLine && `: ${lastLine}`}`;
}

export function lastErrorLine({ stderrTail }: Pick<ProcessResult, "stderrTail">): string {
  return stderrTail.trimEnd().split("\n").at(-1)?.trim() ?? "";
}

/**
 * Starts a program that outlives this process: own session, no pipes, output appended to a file.
 * Returns its process id. Where the program cannot be started at all, the promise is rejected.
 */
export async function startDetached(
  command: readonly string[],
  options: { readonly outputFile: string; readonly environment?: Readonly<Record<string, string>> },
): Promise<number> {
  const [program = "", ...args] = command;
  const output = openSync(options.outputFile, "a", 0o640);
  try {
    const child = spawn(program, args, {
      detached: true,
      stdio: ["ignore", output, output],
      env: { ...inheritedEnvironment(), ...options.environment },
    });
    await new Promise<void>((resolve, reject) => {
      child.once("spawn", () => resolve());
      child.once("error", (error) => reject(cannotStart(program, error)));
    });
    child.unref();
    if (child.pid === undefined) throw cannotStart(program, new Error("no process id was given"));
    resetPriority(child.pid);
    return child.pid;
  } finally {
    closeSync(output);
  }
}

/**
 * The environment without the agent's own variables. A server that inherited NOTIFY_SOCKET would
 * report to the agent's systemd unit, and XENON_ variables may contain secrets.
 */
function inheritedEnvironment(): Record<string, string> {
  const ours = /^(XENON_|NOTIFY_SOCKET$|LISTEN_|WATCHDOG_|INVOCATION_ID$|JOURNAL_STREAM$)/;
  return Object.fromEntries(
    Object.entries(Deno.env.toObject()).filter(([name]) => !ours.test(name)),
  );
}

function cannotStart(program: string, cause: Error): Error {
  return new Error(`Cannot start "${program}": ${cause.message}`, { cause });
}

/** The agent may run at a raised priority. Long-running children must not inherit it. */
function resetPriority(pid: number): void {
  try {
    if (getPriority() < 0) setPriority(pid, 0);
  } catch {
    // It has ended already.
  }
}

function startChild(command: readonly string[], options: RunOptions): Deno.ChildProcess {
  const [program = "", ...args] = command;
  return new Deno.Command(program, {
    args,
    stdin: options.stdin === undefined ? "null" : "piped",
    stdout: "piped",
    stderr: "piped",
    ...(options.env === undefined ? {} : { env: { ...options.env } }),
    ...(options.directory === undefined ? {} : { cwd: options.directory }),
    clearEnv: options.clearEnv ?? false,
    detached: options.ownSession ?? false,
  }).spawn();
}

function notStartedReason(error: unknown): string {
  if (error instanceof Deno.errors.NotFound) return "it does not exist";
  return messageOf(error);
}

/** Waits for the child. On timeout or abort it sends SIGTERM, then SIGKILL. */
async function waitForChild(child: Deno.ChildProcess, options: RunOptions): Promise<ProcessEnd> {
  const stop = stopRequest(options);
  const first = await Promise.race([child.status, stop.requested]);
  stop.cancel();
  if (typeof first !== "string") return endFromStatus(first);
  const group = options.ownSession ?? false;
  sendSignal(child, "SIGTERM", group);
  const stopped = await valueWithin(child.status, options.termMs ?? termMsDefault);
  if (stopped === undefined) {
    sendSignal(child, "SIGKILL", group);
    await child.status;
  }
  const forced = stopped === undefined;
  return first === "timeout"
    ? { how: "timeout", afterMs: options.deadlineMs, forced }
    : { how: "aborted", forced };
}

function stopRequest(options: RunOptions) {
  const { promise, resolve } = Promise.withResolvers<"timeout" | "aborted">();
  const timer = setTimeout(() => resolve("timeout"), options.deadlineMs);
  const abort = () => resolve("aborted");
  options.signal?.addEventListener("abort", abort, { once: true });
  if (options.signal?.aborted) abort();
  const cancel = () => {
    clearTimeout(timer);
    options.signal?.removeEventListener("abort", abort);
  };
  return { requested: promise, cancel };
}

/** The outcome of a child that ended on its own. */
export function endFromStatus(status: Deno.CommandStatus): ProcessEnd {
  return status.signal === null
    ? { how: "exit", code: status.code }
    : { how: "signal", signal: status.signal };
}

function sendSignal(child: Deno.ChildProcess, signal: Deno.Signal, group: boolean): void {
  try {
    Deno.kill(group ? -child.pid : child.pid, signal);
  } catch {
    // The child has already exited.
  }
}

/** The value of a promise, or undefined after `limitMs`. */
export async function valueWithin<T>(promise: Promise<T>, limitMs: number): Promise<T | undefined> {
  let timer: ReturnType<typeof setTimeout> | undefined;
  const late = new Promise<undefined>((resolve) => {
    timer = setTimeout(() => resolve(undefined), limitMs);
  });
  try {
    return await Promise.race([promise, late]);
  } finally {
    clearTimeout(timer);
  }
}

interface Pipe {
  readonly done: Promise<void>;
  readonly cancel: () => Promise<void>;
}

function collect(stream: ReadableStream<Uint8Array>, tail: Tail): Pipe {
  const reader = stream.getReader();
  return { done: readInto(reader, tail), cancel: () => reader.cancel() };
}

async function readInto(
  reader: ReadableStreamDefaultReader<Uint8Array>,
  tail: Tail,
): Promise<void> {
  while (true) {
    const { done, value } = await reader.read();
    if (done) return;
    tail.add(value);
  }
}

async function drain(pipes: readonly Pipe[]): Promise<void> {
  const ended = await valueWithin(Promise.all(pipes.map((pipe) => pipe.done)), pipeDrainMs);
  if (ended === undefined) await Promise.all(pipes.map((pipe) => pipe.cancel()));
}

async function writeInput(
  stream: WritableStream<Uint8Array>,
  input: string | AsyncIterable<string>,
  exited: () => boolean,
): Promise<void> {
  const writer = stream.getWriter();
  try {
    for await (const text of typeof input === "string" ? [input] : input) {
      if (exited()) break;
      await writer.write(new TextEncoder().encode(text));
    }
    await writer.close();
  } catch {
    // A child may exit without reading its input (a broken pipe); its exit code reports any
    // failure.
  }
}

/** The last bytes of a stream, and whether there were more. */
class Tail {
  readonly #bytesMax: number;
  #chunks: Uint8Array[] = [];
  #size = 0;
  cut = false;

  constructor(bytesMax: number, readonly onChunk?: (chunk: Uint8Array) => void) {
    this.#bytesMax = bytesMax;
  }

  add(chunk: Uint8Array): void {
    this.onChunk?.(chunk);
    this.#chunks.push(chunk);
    this.#size += chunk.length;
    while (this.#size - (this.#chunks[0]?.length ?? 0) >= this.#bytesMax) {
      this.#size -= this.#chunks.shift()?.length ?? 0;
      this.cut = true;
    }
  }

  text(): string {
    const joined = Buffer.concat(this.#chunks);
    if (this.#size > this.#bytesMax) this.cut = true;
    return new TextDecoder().decode(joined.subarray(Math.max(0, this.#size - this.#bytesMax)));
  }
}

/** The program did not start because this process lacks resources, which shows nothing about it. */
export function wasExhausted({ ended }: ProcessResult): boolean {
  return ended.how === "notStarted" && ended.exhausted === true;
}

/** Starts it with `--version`. A program that is only slow is not missing. */
export async function lacksProgram(program: string): Promise<boolean> {
  const result = await run([program, "--version"], { deadlineMs: 5_000 });
  return result.ended.how === "notStarted" && !wasExhausted(result);
}
