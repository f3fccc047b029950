/** The change queue: operations that modify the server run one at a time. */

/** A longer queue means that the server is not keeping up, so further operations are refused. */
const waitingMax = 16;

interface Entry {
  readonly name: string;
  readonly start: () => Promise<void>;
  readonly refuse: (reason: Error) => void;
}

/** Runs operations in FIFO order. A fence aborts them all. */
export class WorkQueue {
  readonly #waiting: Entry[] = [];
  #running: { readonly name: string; readonly controller: AbortController } | null = null;
  #paused = false;
  #finished = 0;

  /** The name of the operation that runs or is next; null when the queue is empty. */
  get busyWith(): string | null {
    return this.#running?.name ?? this.#waiting[0]?.name ?? (this.#paused ? "fence" : null);
  }

  /** True while an operation runs. */
  get running(): boolean {
    return this.#running !== null;
  }

  /** Increases whenever an operation starts or ends, so equal values mean that nothing changed. */
  get changes(): number {
    return this.#finished;
  }

  /** Whether an operation has run since `changes` had this value. */
  workedSince(changes: number): boolean {
    return this.running || this.#finished !== changes;
  }

  /** Queues an operation. It must stop immediately when its signal is aborted. */
  run<T>(name: string, operation: (signal: AbortSignal) => Promise<T>): Promise<T> {
    const { promise, resolve, reject } = Promise.withResolvers<T>();
    if (this.#waiting.length >= waitingMax) {
      reject(new RangeError(`Cannot ${name}: ${waitingMax} operations are already waiting`));
      return promise;
    }
    const start = async () => {
      const controller = new AbortController();
      this.#running = { name, controller };
      this.#finished++;
      try {
        resolve(await operation(controller.signal));
      } catch (error) {
        reject(error);
      } finally {
        this.#finished++;
        this.#running = null;
        this.#next();
      }
    };
    this.#waiting.push({ name, start, refuse: reject });
    this.#next();
    return promise;
  }

  /** Aborts the running operation, rejects the waiting ones, and starts none until `resume`. */
  pause(reason: Error): void {
    this.#paused = true;
    for (const entry of this.#waiting.splice(0)) entry.refuse(reason);
    this.#running?.controller.abort(reason);
  }

  resume(): void {
    this.#paused = false;
    this.#finished++;
    this.#next();
  }

  #next(): void {
    if (this.#paused || this.#running !== null) return;
    const entry = this.#waiting.shift();
    // Never rejects: a failure goes to the caller of `run`.
    if (entry !== undefined) void entry.start();
  }
}

/** The result for a caller that does not wait for the queue. */
export function busy(name: string): { readonly settled: false; readonly reason: string } {
  return { settled: false, reason: `the server is busy: ${name}` };
}

/** The result if nothing needed to be done. */
export const settledRound = { settled: true, reason: null } as const;
