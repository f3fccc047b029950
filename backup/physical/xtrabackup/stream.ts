/**
 * Streams the local server's data to another host: xtrabackup, a FIFO, and ssh with xbstream at the
 * far end. No data passes through the agent; progress is read from /proc. Both programs run in
 * their own sessions and are stopped together.
 */
import {
  describeEnd,
  lastErrorLine,
  type ProcessResult,
  run,
  type RunOptions,
  succeeded,
} from "../../../lib/process.ts";
import { explainSsh, type SshIdentity, type SshTarget } from "./ssh.ts";
import { toolEnvironment, whyUnfinished } from "./commands.ts";

export interface StreamRequest {
  /** See backupCommand in commands.ts. */
  readonly source: readonly string[];
  /** See sshCommand in ssh.ts. */
  readonly sink: readonly string[];
  readonly destination: SshTarget;
  readonly identity: SshIdentity;
  /** An existing private directory. */
  readonly workDirectory: string;
}

export interface SendLimits {
  readonly deadlineMs: number;
  /** The stream fails if no data moves for this long. */
  readonly silenceMs: number;
  readonly signal: AbortSignal;
  readonly onBytes: (bytes: number) => void;
  /** Gets each line of xtrabackup's output. `suspend` stops the tool until its result is disposed of. */
  readonly onLine?: (line: string, suspend: () => Disposable) => void;
}

export interface SendResult {
  /** Null when everything was sent and received. */
  readonly reason: string | null;
  readonly bytes: number;
  readonly durationMs: number;
}

type Side = "source" | "sink";

const progressEveryMs = 250;
/** How long the other program may keep running after the sender has failed. */
const lingerMs = 5_000;
/** xtrabackup releases its locks and closes its sessions after its last byte. */
const tidyMs = 60_000;
const termMs = 3_000;
const fifoMs = 5_000;
/** The tool writes some lines for every table. */
const stderrBytesMax = 262_144;

/** Kills the process group once the agent is gone, because nothing else would limit the tool's lock. */
const endWithAgent = "(while kill -0 $PPID; do sleep 1; done; kill -KILL -$$) >/dev/null 2>&1 &";
/** The values are arguments of this constant text, so no shell ever reads them as commands. */
const redirected: Readonly<Record<Side, readonly string[]>> = {
  source: ["sh", "-c", `${endWithAgent} exec "$@" >"$0"`],
  sink: ["sh", "-c", `${endWithAgent} exec "$@" <"$0"`],
};

/** Runs the pipeline to completion. Failures of its programs are returned, not thrown. */
export async function sendCopy(request: StreamRequest, limits: SendLimits): Promise<SendResult> {
  const startedAt = performance.now();
  const pipeline = new Pipeline(request, limits);
  const reason = await pipeline.run();
  const durationMs = Math.round(performance.now() - startedAt);
  return { reason, bytes: pipeline.bytes, durationMs };
}

class Pipeline {
  readonly #request: StreamRequest;
  readonly #limits: SendLimits;
  readonly #stop = new AbortController();
  readonly #groups = new Map<Side, number>();
  #first: Side | null = null;
  #stopped: string | null = null;
  #linger: ReturnType<typeof setTimeout> | undefined;
  #bytes = 0;
  #movedAt = performance.now();

  constructor(request: StreamRequest, limits: SendLimits) {
    this.#request = request;
    this.#limits = limits;
  }

  get bytes(): number {
    return this.#bytes;
  }

  async run(): Promise<string | null> {
    const { workDirectory, source, sink, destination, identity } = this.#request;
    const pipe = `${workDirectory}/pipe`;
    const made = await run(["mkfifo", "-m", "600", "--", pipe], { deadlineMs: fifoMs });
    if (!succeeded(made)) {
      return `cannot create a FIFO in "${workDirectory}": ${made.stderrTail.trim()}`;
    }
    const cancel = () => this.#end("it was canceled");
    this.#limits.signal.addEventListener("abort", cancel, { once: true });
    if (this.#limits.signal.aborted) cancel();
    const watch = setInterval(() => this.#checkProgress(), progressEveryMs);
    try {
      const [sourceEnd, sinkEnd] = await Promise.all([
        this.#side("source", [...redirected.source, pipe, ...source]),
        this.#side("sink", [...redirected.sink, pipe, ...sink]),
      ]);
      const ends = { source: sourceEnd, sink: sinkEnd };
      const outcome = { ...ends, first: this.#first ?? "source", stopped: this.#stopped };
      return whyNotSent(outcome, destination, identity);
    } finally {
      clearInterval(watch);
      clearTimeout(this.#linger);
      this.#limits.signal.removeEventListener("abort", cancel);
      Deno.removeSync(pipe);
    }
  }

  async #side(side: Side, command: readonly string[]) {
    const onLine = (line: string) => this.#limits.onLine?.(line, () => this.#suspendSource());
    const options: RunOptions = {
      deadlineMs: this.#limits.deadlineMs,
      termMs,
      ownSession: true,
      stderrBytesMax,
      signal: this.#stop.signal,
      onStart: (pid) => this.#groups.set(side, pid),
      ...side === "source" && { env: toolEnvironment, onStderr: byLine(onLine) },
    };
    const result = await run(command, options);
    this.#endGroup(side);
    const failed = !succeeded(result);
    this.#first ??= side;
    // Stop at once if the receiver is at fault. If the sender is, let both exit by themselves.
    if (side === "sink" && failed && !isInputTruncated(result)) this.#stop.abort();
    else if (failed) this.#stopIn(lingerMs);
    else if (side === "sink") this.#stopIn(tidyMs);
    return result;
  }

  /** Not the whole group, in which a process must notice the end of the agent. */
  #suspendSource(): Disposable {
    const send = (signal: Deno.Signal) => {
      const pid = this.#groups.get("source");
      try {
        if (pid !== undefined) Deno.kill(pid, signal);
      } catch {
        // The tool has exited.
      }
    };
    send("SIGSTOP");
    return { [Symbol.dispose]: () => send("SIGCONT") };
  }

  #stopIn(milliseconds: number): void {
    this.#linger ??= setTimeout(() => this.#stop.abort(), milliseconds);
  }

  /** Children of a killed program would keep running and hold the pipe open. */
  #endGroup(side: Side): void {
    const group = this.#groups.get(side);
    this.#groups.delete(side);
    if (group === undefined) return;
    try {
      Deno.kill(-group, "SIGKILL");
    } catch {
      // The process group is already gone.
    }
  }

  #end(reason: string): void {
    this.#stopped ??= reason;
    this.#stop.abort();
  }

  /** Progress: what ssh has read from the pipe. */
  #checkProgress(): void {
    const pid = this.#groups.get("sink");
    const bytes = pid === undefined ? 0 : bytesReadBy(pid);
    if (bytes > this.#bytes) {
      this.#bytes = bytes;
      this.#movedAt = performance.now();
      this.#limits.onBytes(bytes);
    }
    if (performance.now() - this.#movedAt > this.#limits.silenceMs) {
      this.#end(`nothing was sent for ${Math.round(this.#limits.silenceMs / 1000)} s`);
    }
  }
}

function byLine(onLine: (line: string) => void): (chunk: Uint8Array) => void {
  const decoder = new TextDecoder();
  let rest = "";
  return (chunk) => {
    const lines = (rest + decoder.decode(chunk, { stream: true })).split("\n");
    rest = lines.pop()?.slice(-stderrBytesMax) ?? "";
    for (const line of lines) onLine(line);
  };
}

/** See "/proc/pid/io" in proc(5); 0 where the process is gone. */
function bytesReadBy(pid: number): number {
  try {
    return Number(/^rchar: (\d+)$/m.exec(Deno.readTextFileSync(`/proc/${pid}/io`))?.[1] ?? 0);
  } catch {
    // It exited or belongs to another user; progress is then unknown.
    return 0;
  }
}

/** The outcomes of both programs. */
export interface SendEnds {
  /** The local xtrabackup. */
  readonly source: ProcessResult;
  /** ssh, with xbstream at its other end. */
  readonly sink: ProcessResult;
  /** Which appeared to exit first. The other one then fails with a broken pipe. */
  readonly first: "source" | "sink";
  /** Why the agent stopped them, if it did. */
  readonly stopped: string | null;
}

const killedOnEitherHost = "ssh on the donor, or sshd or xbstream on that host, was killed";
const shownMax = 800;

/**
 * The reason for the failure; null if both ends succeeded. The exit order is then irrelevant, since
 * xtrabackup may clean up after its last byte. The recipient checks completeness by the files that
 * are sent last.
 */
export function whyNotSent(
  ends: SendEnds,
  target: SshTarget,
  identity: SshIdentity,
): string | null {
  const source = sourceFault(ends.source);
  const sink = sinkFault(ends.sink, target, identity);
  // Both ends of a broken pipe exit almost together, so the observed order may be wrong. An ssh
  // error is never the sender's fault.
  const sshError = explainSsh(ends.sink.stderrTail, target, identity);
  const isSourceAtFault = ends.source.stderrTail.includes("[FATAL]") || isInputTruncated(ends.sink);
  const isSinkFirst = ends.sink.ended.how === "signal" || ends.first === "sink" && !isSourceAtFault;
  const blamed = sink !== null && (sshError !== null || isSinkFirst) ? sink : source;
  return ends.stopped ?? blamed ?? sink;
}

/** Whether xbstream's input ended within a chunk, because the sender had closed the pipe. */
function isInputTruncated(sink: ProcessResult): boolean {
  return sink.stderrTail.includes("xb_stream_read_chunk(): my_read() failed");
}

function sourceFault(result: ProcessResult): string | null {
  if (succeeded(result)) return prefixed("xtrabackup", whyUnfinished(result.stderrTail));
  if (result.ended.how === "notStarted" || endedWith(result, 127)) {
    return "xtrabackup cannot be started: check [backup] xtrabackup-bindir on the donor";
  }
  const why = whyUnfinished(result.stderrTail) ?? "after its last step";
  return cut(`xtrabackup ${describeEnd(result)}: ${why}`);
}

function sinkFault(
  result: ProcessResult,
  target: SshTarget,
  identity: SshIdentity,
): string | null {
  if (succeeded(result)) return null;
  const explained = explainSsh(result.stderrTail, target, identity);
  if (explained !== null) return explained;
  // ssh reports a signal on the other host with its own exit code.
  if (result.ended.how === "signal") return `ssh on the donor ${describeEnd(result)}`;
  if (endedWith(result, 255)) {
    return cut(`ssh to ${target.host} failed: ${lastErrorLine(result) || killedOnEitherHost}`);
  }
  return cut(`xbstream on ${target.host} ${describeEnd(result)}: ${lastLine(result)}`);
}

function endedWith({ ended }: ProcessResult, code: number): boolean {
  return ended.how === "exit" && ended.code === code;
}

function prefixed(program: string, reason: string | null): string | null {
  return reason === null ? null : cut(`${program} did not finish: ${reason}`);
}

function lastLine(result: ProcessResult): string {
  return lastErrorLine(result) || "no error output";
}

function cut(text: string): string {
  return text.length <= shownMax ? text : `${text.slice(0, shownMax - 1)}…`;
}
