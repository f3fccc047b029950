/** Lets a copy start before the job reaches its copy step; see `CopyMethod.begin`. One per job. */
import { unlessAborted } from "../../lib/long_work.ts";
import type { Copied, CopyControl, CopyRequest, CopyStart } from "./copy_method.ts";

/** Performs the copy. It starts immediately and awaits `donorReady` before it needs the donor. */
export type Copying = (
  asked: { readonly request: CopyRequest; readonly donorReady: Promise<void> },
  control: CopyControl,
) => Promise<Copied>;

/** Runs one copy at a time: `begin` is optional, `follow` returns the result, `end` aborts it. */
export class EarlyCopy {
  readonly #copying: Copying;
  readonly #abort = new AbortController();
  #running: Promise<Copied> | null = null;
  #control: CopyControl | null = null;
  /** The last message from before `follow` was called. */
  #pendingMessage: Parameters<CopyControl["report"]> | null = null;

  constructor(copying: Copying) {
    this.#copying = copying;
  }

  /** See `CopyMethod.begin`. */
  begin(request: CopyRequest, { donorReady, signal }: CopyStart): Promise<Copied> {
    const cancel = () => this.#abort.abort(signal.reason);
    signal.addEventListener("abort", cancel, { once: true });
    if (signal.aborted) cancel();
    this.#running = this.#copying({ request, donorReady }, {
      signal: this.#abort.signal,
      report: (...message) => this.#report(message),
      progress: (progress) => this.#control?.progress(progress),
    });
    // `follow` reports the failure. A rebuild that ends before its copy step ignores it.
    this.#running.catch(() => {});
    return this.#running;
  }

  /** Attaches to the running copy, or starts it now. */
  async follow(request: CopyRequest, follower: CopyControl): Promise<Copied> {
    this.#control = follower;
    if (this.#pendingMessage !== null) follower.report(...this.#pendingMessage);
    const { signal } = follower;
    const start = { donorReady: Promise.resolve(), signal };
    try {
      return await (this.#running ?? this.begin(request, start));
    } finally {
      this.#running = this.#pendingMessage = null;
    }
  }

  /** Aborts a running copy and waits for its cleanup. */
  async end(): Promise<void> {
    this.#abort.abort();
    await this.#running?.catch(() => {});
  }

  #report(message: Parameters<CopyControl["report"]>): void {
    if (this.#control === null) this.#pendingMessage = message;
    else this.#control.report(...message);
  }
}

/** Resolves when the donor is ready; rejects as soon as the signal is aborted. */
export function untilReady(donorReady: Promise<void>, signal: AbortSignal): Promise<void> {
  return unlessAborted(signal, donorReady);
}
