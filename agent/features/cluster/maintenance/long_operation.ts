/**
 * The start or shutdown of the server that an operator has asked for. One runs at a time, and it
 * continues without its caller, because half a shutdown would leave the server fenced.
 */
import {
  type Reporter,
  SharedWork,
  unlessAborted,
  type Waiter,
} from "../../../../lib/long_work.ts";
import { messageOf } from "../../../../lib/text.ts";
import type { Log } from "../../../ports.ts";
import { RpcError } from "../../../schemas/rpc.ts";

export class ServerWork {
  readonly #log: Log;
  #current: {
    readonly what: string;
    readonly shared: SharedWork<string>;
    readonly abort: AbortController;
  } | null = null;

  constructor(log: Log) {
    this.#log = log;
  }

  /**
   * Starts an operation, or joins it if the same one is running. Returns its last message.
   *
   * @throws {RpcError} if a different operation is running.
   */
  follow(
    what: string,
    waiter: Waiter,
    work: (report: Reporter) => Promise<string>,
  ): Promise<string> {
    if (this.#current?.what !== what) this.needIdle();
    const current = this.#current ??= {
      what,
      shared: new SharedWork<string>(),
      abort: new AbortController(),
    };
    const { signal } = current.abort;
    const log = (message: string) => this.#log.write("info", message, {});
    return current.shared.follow(waiter, async (report) => {
      const step = (message: string) => {
        if (signal.aborted) return;
        log(message);
        report(message);
      };
      try {
        const message = await unlessAborted(signal, work(step));
        log(message);
        return message;
      } catch (error) {
        log(messageOf(error));
        throw error;
      } finally {
        if (this.#current === current) this.#current = null;
      }
    });
  }

  /** Ignores the further progress and the result of this operation, if it is running. */
  cancel(what: string): void {
    if (this.#current?.what !== what) return;
    this.#current.abort.abort(new Error(`another command canceled the ${what}`));
    this.#current = null;
  }

  needIdle(): void {
    if (this.#current === null) return;
    const reason = `the server is busy: ${this.#current.what} is in progress; wait until it ends`;
    throw new RpcError("refused", reason);
  }
}
