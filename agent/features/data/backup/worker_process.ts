/** The agent's handle on a backup worker process. */
import type { RepositorySettings } from "../../../../backup/repository/settings.ts";
import { endOf } from "../../../../lib/real_clock.ts";
import type { WorkerReply, WorkerRequest } from "./worker_main.ts";
import type { WorkerEvent, WorkerTasks } from "./worker_tasks.ts";

type Params<Task extends keyof WorkerTasks> = Parameters<WorkerTasks[Task]>[0];
type Result<Task extends keyof WorkerTasks> = Awaited<ReturnType<WorkerTasks[Task]>>;

export interface CallOptions {
  readonly signal: AbortSignal;
  /** The worker is ended if it sends nothing for this long, as on a hung network file system. */
  readonly silenceMs: number;
  readonly onEvent?: (event: WorkerEvent) => void;
}

const exitMs = 20_000;
const stderrMax = 500;

/** Runs one task at a time. */
export class WorkerProcess implements AsyncDisposable {
  readonly #settings: RepositorySettings;
  readonly #child: Deno.ChildProcess;
  readonly #input: WritableStreamDefaultWriter<Uint8Array>;
  readonly #ended: Promise<void>;
  #listener: (reply: WorkerReply) => void = () => {};
  #usable = true;

  constructor(settings: RepositorySettings) {
    const [program = "", ...args] = [...ownProgram(), "__backup-worker"];
    this.#settings = settings;
    const io = { stdin: "piped", stdout: "piped", stderr: "piped" } as const;
    // The worker must not report to systemd in the agent's name, or share its session's priority.
    const separate = { env: { NOTIFY_SOCKET: "" }, detached: true };
    this.#child = new Deno.Command(program, { args, ...io, ...separate }).spawn();
    this.#input = this.#child.stdin.getWriter();
    this.#ended = this.#read();
  }

  get usable(): boolean {
    return this.#usable;
  }

  async call<Task extends keyof WorkerTasks>(
    task: Task,
    params: Params<Task>,
    { signal, silenceMs, onEvent }: CallOptions,
  ): Promise<Result<Task>> {
    signal.throwIfAborted();
    const { promise, resolve, reject } = Promise.withResolvers<unknown>();
    const giveUp = (reason: unknown) => {
      this.#usable = false;
      reject(reason);
    };
    const unresponsive = () =>
      giveUp(new Error(`The repository did not respond for ${silenceMs / 1_000} s`));
    const aborted = () => giveUp(signal.reason);
    let timer = setTimeout(unresponsive, silenceMs);
    signal.addEventListener("abort", aborted);
    this.#listener = (reply) => {
      if ("error" in reply) {
        return reject(Object.assign(new Error(reply.error), { name: reply.name }));
      }
      if (!("event" in reply)) return resolve(reply.result);
      clearTimeout(timer);
      timer = setTimeout(unresponsive, silenceMs);
      onEvent?.(reply.event);
    };
    const request: WorkerRequest = { settings: this.#settings, task, params };
    // A failed write means that the worker has exited, which the reader reports.
    this.#input.write(new TextEncoder().encode(`${JSON.stringify(request)}\n`)).catch(() => {});
    try {
      return await promise as Result<Task>;
    } finally {
      clearTimeout(timer);
      signal.removeEventListener("abort", aborted);
      this.#listener = () => {};
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#usable = false;
    this.#input.close().catch(() => {});
    await endOf(this.#ended, exitMs);
    try {
      this.#child.kill("SIGKILL");
    } catch {
      // It has exited.
    }
  }

  async #read(): Promise<void> {
    let errors = "";
    const drained = (async () => {
      for await (const text of this.#child.stderr.pipeThrough(new TextDecoderStream())) {
        errors = (errors + text).slice(0, stderrMax);
      }
    })();
    let pending = "";
    for await (const text of this.#child.stdout.pipeThrough(new TextDecoderStream())) {
      const lines = (pending + text).split("\n");
      pending = lines.pop() ?? "";
      for (const line of lines) if (line.startsWith("{")) this.#listener(JSON.parse(line));
    }
    const { code } = await this.#child.status;
    await drained;
    this.#usable = false;
    this.#listener({
      error: `The backup worker exited with ${code} ${errors}`.trim(),
      name: "Error",
    });
  }
}

/** Runs one task in a process of its own. */
export async function runInWorker<Task extends keyof WorkerTasks>(
  settings: RepositorySettings,
  { task, params }: { readonly task: Task; readonly params: Params<Task> },
  options: CallOptions,
): Promise<Result<Task>> {
  await using worker = new WorkerProcess(settings);
  return await worker.call(task, params, options);
}

/** This process's runtime, options and script. They differ between the packages, the npm install and the sources. */
function ownProgram(): readonly string[] {
  const words = Deno.readTextFileSync("/proc/self/cmdline").split("\0").slice(0, -1);
  return words.slice(0, words.length - Deno.args.length);
}
