/**
 * The donor's side of an XtraBackup stream over ssh. On a recipient's request it checks its tools
 * and login, and sends one stream at a time. It stops the stream if the recipient stops polling.
 */
import type { SendControl, SendOutcome } from "../../../../backup/physical/xtrabackup/sending.ts";
import type { Clock, Log } from "../../../ports.ts";
import { RpcError, type RpcMethods } from "../../../schemas/rpc.ts";
import type { Checked, Destination, SendRequest, Sent } from "../../../schemas/sender.ts";
import { serve } from "../../../transport/rpc/serve.ts";

/** The host operations that the sender uses. */
export interface SenderTools {
  /** Checks this host's tools and its ssh login to the destination. */
  check(destination: Destination): Promise<Checked>;
  /** Sends the stream. Never rejects. */
  send(request: SendRequest, control: SendControl): Promise<SendOutcome>;
}

export interface SenderOptions {
  readonly clock: Clock;
  readonly log: Log;
  readonly tools: SenderTools;
}

/** A recipient polls every half second, and counts as gone after this long. */
const unpolledMsMax = 30_000;

interface Sending {
  readonly id: string;
  readonly abort: AbortController;
  readonly ended: Promise<void>;
  readonly state: Sent;
  readonly forget: () => void;
}

export class Sender implements AsyncDisposable {
  readonly #options: SenderOptions;
  /** The current or last transfer. */
  #sending: Sending | null = null;

  constructor(options: SenderOptions) {
    this.#options = options;
  }

  /** Whether a transfer is running. */
  get busy(): boolean {
    return this.#sending?.state.state === "running";
  }

  methods(): RpcMethods {
    return serve({
      "backup.check": ({ destination }) => this.#check(destination),
      "backup.send": (request) => this.#send(request),
      "backup.sent": ({ id }) => this.#sent(id),
      "backup.stop": ({ id }) => this.#stop(id),
    });
  }

  /** Stops the transfer when the agent stops. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#sending?.abort.abort();
    await this.#sending?.ended;
  }

  async #check(destination: Destination): Promise<Checked> {
    const checked = await this.#options.tools.check(destination);
    const busy = this.busy ? ["the donor is streaming to another host: wait until it is done"] : [];
    return { ...checked, problems: [...busy, ...checked.problems] };
  }

  #send(request: SendRequest): unknown {
    if (this.busy) throw new RpcError("refused", "The donor is already streaming to another host");
    const { log, tools } = this.#options;
    const { id, destination } = request;
    const abort = new AbortController();
    log.write("info", `Streaming a backup to ${destination.host}`, { copy: id });
    let running: Extract<Sent, { state: "running" }> = { state: "running", bytes: 0 };
    const work = tools.send(request, {
      signal: abort.signal,
      onBytes: (bytes) => this.#change(id, running = { ...running, bytes }),
      onWait: (waitsFor) => this.#change(id, running = { ...running, waitsFor }),
      onBlock: (blocks) => this.#change(id, running = { ...running, blocks }),
    });
    const ended = work.then(({ reason, bytes, checksums = "", ...hints }) => {
      const outcome = reason === null ? "completed" : `failed: ${reason}`;
      log.write(reason === null ? "info" : "warning", `The transfer ${outcome}`, {
        copy: id,
        bytes,
      });
      this.#sending?.forget();
      this.#change(
        id,
        reason === null
          ? { state: "done", bytes, checksums }
          : { state: "failed", because: reason, ...hints },
      );
    });
    this.#sending = { id, abort, ended, state: running, forget: this.#watch(abort) };
    return {};
  }

  #sent(id: string): Sent {
    const sending = this.#find(id);
    sending.forget();
    const running = sending.state.state === "running";
    this.#sending = { ...sending, forget: running ? this.#watch(sending.abort) : () => {} };
    return sending.state;
  }

  async #stop(id: string): Promise<unknown> {
    const { abort, ended } = this.#find(id);
    abort.abort();
    await ended;
    return {};
  }

  /** Aborts the transfer unless it is polled in time. The returned function cancels the timer. */
  #watch(abort: AbortController): () => void {
    return this.#options.clock.after(unpolledMsMax, () => abort.abort());
  }

  #change(id: string, state: Sent): void {
    if (this.#sending?.id === id) this.#sending = { ...this.#sending, state };
  }

  #find(id: string): Sending {
    if (this.#sending?.id === id) return this.#sending;
    throw new RpcError("refused", "Unknown transfer: the donor's agent has restarted");
  }
}
