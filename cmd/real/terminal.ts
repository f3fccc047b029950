/** Helpers for long-running terminal output: complete writes and quit signals. */

/** Returns false if the reader has closed the pipe. */
export function writeOut(text: string, stream: typeof Deno.stdout = Deno.stdout): boolean {
  const bytes = new TextEncoder().encode(text);
  try {
    for (let done = 0; done < bytes.length;) done += stream.writeSync(bytes.subarray(done));
    return true;
  } catch (error) {
    if (!(error instanceof Deno.errors.BrokenPipe)) throw error;
    return false;
  }
}

/** Signals that the user wants to quit. Until disposed of, these signals do not end the process. */
export class QuitSignal implements Disposable {
  readonly #left = Promise.withResolvers<null>();
  readonly #signals: readonly Deno.Signal[];
  #over = false;

  constructor(signals: readonly Deno.Signal[]) {
    this.#signals = signals;
    for (const signal of signals) Deno.addSignalListener(signal, this.leave);
  }

  get over(): boolean {
    return this.#over;
  }

  readonly leave = (): void => {
    this.#over = true;
    this.#left.resolve(null);
  };

  /** The result of `work`, or null as soon as the user quits. */
  until<Result>(work: Promise<Result>): Promise<Result | null> {
    return this.#over ? this.#left.promise : Promise.race([work, this.#left.promise]);
  }

  [Symbol.dispose](): void {
    for (const signal of this.#signals) Deno.removeSignalListener(signal, this.leave);
  }
}
