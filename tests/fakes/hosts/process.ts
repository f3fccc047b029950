/** A process of a fake host: code whose timers, files and connections stop and end together. */
import { AsyncLocalStorage } from "node:async_hooks";
import type { FakeHost } from "./host.ts";
import { Pipe } from "./pipe.ts";

const running = new AsyncLocalStorage<FakeProcess>();

/** The process on whose behalf the calling code runs. */
export function currentProcess(): FakeProcess {
  const process = running.getStore();
  if (process === undefined) throw new Error("This code runs outside the fake hosts");
  return process;
}

export class FakeProcess {
  readonly stdin = new Pipe();
  readonly stdout = new Pipe();
  readonly stderr = new Pipe();
  readonly signalListeners = new Map<Deno.Signal, () => void>();
  /** Each closes a file or a connection. */
  readonly atExit = new Set<() => void>();
  readonly #ended = Promise.withResolvers<number>();
  readonly exitCode = this.#ended.promise;
  /** As in /proc/PID/stat: sleeping, stopped or dead. */
  #state: "S" | "T" | "X" = "S";
  readonly #deferred: (() => void)[] = [];
  readonly #directory: string;

  constructor(readonly host: FakeHost, readonly pid: number, readonly command: readonly string[]) {
    this.#directory = `${host.root}/proc/${pid}`;
    Deno.mkdirSync(`${this.#directory}/task/${pid}`, { recursive: true });
    Deno.writeTextFileSync(`${this.#directory}/cmdline`, `${command.join("\0")}\0`);
    this.#enter("S");
  }

  get isAlive(): boolean {
    return this.#state !== "X";
  }

  get isRunning(): boolean {
    return this.#state === "S";
  }

  /** Runs `call` in this process: now, after SIGCONT, or never if the process has ended. */
  run(call: () => void): void {
    if (this.isRunning) running.run(this, call);
    else if (this.isAlive) this.#deferred.push(call);
  }

  after(ms: number, call: () => void): () => void {
    let isCanceled = false;
    const cancel = this.host.network.clock.after(ms, () => this.run(() => isCanceled || call()));
    return () => {
      isCanceled = true;
      cancel();
    };
  }

  changeDirectory(path: string): void {
    Deno.symlinkSync(path, `${this.#directory}/cwd`);
  }

  signal(signal: Deno.Signal): void {
    if (!this.isAlive) return;
    if (signal === "SIGSTOP") return this.#enter("T");
    if (signal === "SIGCONT") {
      this.#enter("S");
      return this.#deferred.splice(0).forEach((call) => this.after(0, call));
    }
    const listener = this.signalListeners.get(signal);
    if (listener === undefined) this.exit(128);
    else this.after(0, listener);
  }

  exit(code: number): void {
    if (!this.isAlive) return;
    // An agent keeps the stat file open.
    this.#enter("X");
    Deno.removeSync(this.#directory, { recursive: true });
    for (const close of this.atExit) close();
    this.stdout.close();
    this.stderr.close();
    this.#ended.resolve(code);
  }

  #enter(state: "S" | "T" | "X"): void {
    this.#state = state;
    const { pid } = this;
    const stat = `${pid} (fake) ${state} 1${" 0".repeat(30)}`;
    Deno.writeTextFileSync(`${this.#directory}/task/${pid}/stat`, stat);
  }
}
