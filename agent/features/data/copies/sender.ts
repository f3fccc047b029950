/**
 * The donor's side of an XtraBackup stream over ssh. On a recipient's request it checks its tools
 * and login, and sends one stream at a time. It stops the stream if the recipient has gone.
 */
import type { SendControl, SendOutcome } from "../../../../backup/physical/xtrabackup/sending.ts";
import type { Log } from "../../../ports.ts";
import { RpcError, type RpcMethods } from "../../../schemas/rpc.ts";
import type { Checked, Destination, SendRequest, Sent } from "../../../schemas/sender.ts";
import { type RunContext, serve } from "../../../transport/rpc/serve.ts";

/** The host operations that the sender uses. */
export interface SenderTools {
  /** Checks this host's tools and its ssh login to the destination. */
  check(destination: Destination): Promise<Checked>;
  /** Sends the stream. Never rejects. */
  send(request: SendRequest, control: SendControl): Promise<SendOutcome>;
}

export interface SenderOptions {
  readonly self: string;
  readonly log: Log;
  readonly tools: SenderTools;
}

export class Sender implements AsyncDisposable {
  readonly #options: SenderOptions;
  readonly #stop = new AbortController();
  #sending: Promise<SendOutcome> | null = null;

  constructor(options: SenderOptions) {
    this.#options = options;
  }

  /** Whether a transfer is running. */
  get busy(): boolean {
    return this.#sending !== null;
  }

  methods(): RpcMethods {
    return serve({
      "backup.check": ({ destination }) => this.#check(destination),
      "backup.send": (request, run) => this.#send(request, run),
    });
  }

  /** Stops the transfer when the agent stops. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#stop.abort();
    await this.#sending;
  }

  async #check(destination: Destination): Promise<Checked> {
    const checked = await this.#options.tools.check(destination);
    const busy = this.busy ? ["the donor is streaming to another host: wait until it is done"] : [];
    return { ...checked, problems: [...busy, ...checked.problems] };
  }

  async #send(request: SendRequest, { signal, report, progress }: RunContext): Promise<Sent> {
    if (this.busy) throw new RpcError("refused", "The donor is already streaming to another host");
    const { self, log, tools } = this.#options;
    const { id: copy, destination } = request;
    log.write("info", `Streaming a backup to ${destination.host}`, { copy });
    const last = new Map<string, string>();
    const reportChange = (kind: string, message: string) => {
      if (last.get(kind) !== message) report(message);
      last.set(kind, message);
    };
    this.#sending = tools.send(request, {
      signal: AbortSignal.any([signal, this.#stop.signal]),
      onBytes: progress,
      onWait: (session) =>
        reportChange(
          "wait",
          `Waiting for ${session} on ${self}, which would block XtraBackup's lock`,
        ),
      onBlock: (statement) =>
        reportChange(
          "block",
          `warning: on ${self}, ${statement} waits for XtraBackup's backup lock until the copy ` +
            'ends: to let it run now, use "xenon jobs cancel"',
        ),
    });
    const { reason, bytes, checksums = "", ...hints } = await this.#sending;
    this.#sending = null;
    const outcome = reason === null ? "completed" : `failed: ${reason}`;
    log.write(reason === null ? "info" : "warning", `The transfer ${outcome}`, { copy, bytes });
    return reason === null
      ? { state: "done", bytes, checksums }
      : { state: "failed", because: reason, ...hints };
  }
}
