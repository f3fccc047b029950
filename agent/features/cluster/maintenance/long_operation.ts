/**
 * Runs a server operation that outlasts an RPC call, such as a start or shutdown, and lets commands
 * poll its progress. One runs at a time. It is kept only in memory, because a restarted agent can
 * read the outcome from the server.
 */
import type { Log } from "../../../ports.ts";
import { RpcError } from "../../../schemas/rpc.ts";
import { messageOf } from "../../../../lib/text.ts";

/** The progress of the latest operation. */
export interface WorkPage {
  readonly number: number;
  readonly what: string;
  readonly state: "running" | "done" | "failed";
  /** One message per step; the last is the result or the error. */
  readonly messages: readonly string[];
}

/** The oldest messages beyond this limit are dropped. */
const messagesMax = 200;

export class ServerWork {
  readonly #log: Log;
  #page: WorkPage = { number: 0, what: "nothing", state: "done", messages: [] };

  constructor(log: Log) {
    this.#log = log;
  }

  get page(): WorkPage {
    return this.#page;
  }

  /**
   * Starts an operation, or returns its progress if the same one is already running.
   *
   * @throws {RpcError} if a different operation is running.
   */
  begin(what: string, work: (report: (message: string) => void) => Promise<string>): WorkPage {
    const { state, what: running, number } = this.#page;
    if (state === "running" && running === what) return this.#page;
    this.needIdle();
    this.#page = { number: number + 1, what, state: "running", messages: [] };
    const isCurrent = () => this.#page.number === number + 1 && this.#page.state === "running";
    work((message) => isCurrent() && this.#report(message)).then(
      (message) => isCurrent() && this.#end("done", message),
      (error) => isCurrent() && this.#end("failed", messageOf(error)),
    );
    return this.#page;
  }

  /** Ignores the further progress and the result of this operation, if it is running. */
  cancel(what: string): void {
    if (this.#page.state !== "running" || this.#page.what !== what) return;
    this.#end("failed", `another command canceled the ${what}`);
  }

  needIdle(): void {
    const { state, what } = this.#page;
    if (state !== "running") return;
    throw new RpcError("refused", `the server is busy: ${what} is in progress; wait until it ends`);
  }

  #report(message: string): void {
    this.#log.write("info", message, {});
    const messages = [...this.#page.messages, message].slice(-messagesMax);
    this.#page = { ...this.#page, messages };
  }

  #end(state: "done" | "failed", message: string): void {
    this.#report(message);
    this.#page = { ...this.#page, state };
  }
}
