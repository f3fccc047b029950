/** A shell command whose child runs until it is killed, for tests that stop process groups. */
import { until } from "./frozen_time.ts";

export class BackgroundChild implements Disposable {
  readonly #file = Deno.makeTempFileSync();
  /** Starts the child and exits. */
  readonly start: string;
  /** Starts the child and waits for it. */
  readonly command: string;

  constructor({ ignoresTerm = false } = {}) {
    this.start = `${ignoresTerm ? "trap '' TERM; " : ""}sleep 600 & echo $! >${this.#file}`;
    this.command = `${this.start}; wait`;
  }

  /** Empty until the child has started. */
  get pid(): string {
    return Deno.readTextFileSync(this.#file).trim();
  }

  get running(): boolean {
    try {
      return this.pid !== "" && !/\) [ZX] /.test(Deno.readTextFileSync(`/proc/${this.pid}/stat`));
    } catch {
      return false;
    }
  }

  started(): Promise<void> {
    return until(() => this.pid !== "");
  }

  stopped(): Promise<void> {
    return until(() => this.pid !== "" && !this.running);
  }

  [Symbol.dispose](): void {
    if (this.running) Deno.kill(Number(this.pid), "SIGKILL");
    Deno.removeSync(this.#file);
  }
}
