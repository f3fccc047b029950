/** Reports a state directory that cannot be written, before an election needs it. */
import { isExhaustion, isInaccessible, isOutOfSpace } from "../../../../lib/errno.ts";
import { Periodic } from "../../../../lib/periodic.ts";
import { messageOf } from "../../../../lib/text.ts";
import type { Context } from "../../context.ts";

type Options = Pick<Context, "config" | "clock" | "files" | "store" | "reportFindings">;

const intervalMs = 10_000;
const failedIntervalMs = 1_000;

export class StateDirectoryCheck {
  readonly #options: Options;
  #suspension: string | null = null;
  #testFailure: string | null = null;
  /** The advice that fits the error of the last failed write. */
  #remedy = "";

  constructor(options: Options) {
    this.#options = options;
  }

  /** Why the node takes no part in the protocol; null if it does. */
  get suspension(): string | null {
    return this.#suspension;
  }

  /** Whether the last write has failed, of the state file or of the test file. */
  get isUnwritable(): boolean {
    return (this.#suspension ?? this.#testFailure) !== null;
  }

  start(): Disposable {
    return new Periodic({ ...this.#options, run: () => this.#test(), intervalMs }).start(0);
  }

  /** Receives the error of a failed write of the state file, or null after a successful one. */
  suspended(error: Error | null): void {
    this.#suspension = error && this.#describe(error);
    this.#report();
  }

  async #test(): Promise<number> {
    const { files, config, store } = this.#options;
    const path = `${config.raft.stateDirectory}/write-test`;
    // A nearly full disk can have room for a smaller file than the state file.
    this.#testFailure = await files.writeDurably("testState", path, "\n".repeat(store.fileLength))
      .then(() => null, (error) => this.#describe(error));
    this.#report();
    return this.#testFailure === null ? intervalMs : failedIntervalMs;
  }

  #describe(error: unknown): string {
    if (error instanceof Error && error.cause !== undefined) return this.#describe(error.cause);
    this.#remedy = remedyFor(error);
    const directory = JSON.stringify(this.#options.config.raft.stateDirectory);
    const reason = messageOf(error).replace(/ \(os error.*/s, "");
    return `this node cannot vote, because its agent cannot write to ${directory}: ${reason}`;
  }

  #report(): void {
    const message = this.#suspension ?? this.#testFailure;
    const fix = `${this.#remedy}; the agent then continues by itself`;
    this.#options.reportFindings(
      "state",
      message === null ? [] : [{ name: "state_unwritable", message, fix }],
    );
  }
}

function remedyFor(error: unknown): string {
  if (isExhaustion(error)) {
    return "raise the agent's limit of open files, or free memory or files on the host";
  }
  if (isOutOfSpace(error)) return "free space on that disk";
  return isInaccessible(error)
    ? "make sure that the directory exists, and that the agent's user may write to it and its files"
    : "repair that disk, and mount it read-write";
}
