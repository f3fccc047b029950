/** Requests that are waiting for Raft's answer, each with its own timeout. */
import type { Clock } from "../../ports.ts";

const waitingMax = 256;

/** Raft's answer to an operator's command. */
export interface OperatorAnswer {
  /** The reason for a refusal; null on success. */
  readonly refused: string | null;
  /** The stable name of that refusal. */
  readonly name?: string;
  /** True if the cause is temporary, so a retry may succeed. */
  readonly temporary: boolean;
}

/** A bounded map from request numbers to waiting callers. */
export class Requests<Answer> {
  readonly #clock: Clock;
  readonly #waiting = new Map<number, (answer: Answer) => void>();
  #last = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Passes a new request number to `ask`. Rejects on timeout. */
  async wait(limitMs: number, ask: (request: number) => void): Promise<Answer> {
    if (this.#waiting.size >= waitingMax) {
      throw new Error(`Cannot take another request: ${waitingMax} are waiting already`);
    }
    // Numbers begin at 1, so that none is falsy.
    const request = ++this.#last;
    const { promise, resolve, reject } = Promise.withResolvers<Answer>();
    const cancel = this.#clock.after(limitMs, () => {
      this.#waiting.delete(request);
      reject(new Error(`No answer within ${limitMs} ms: the node is busy with another change`));
    });
    this.#waiting.set(request, (answer) => {
      cancel();
      resolve(answer);
    });
    ask(request);
    return await promise;
  }

  /** Ignores a request that has timed out. */
  answer(request: number, answer: Answer): void {
    const resolve = this.#waiting.get(request);
    this.#waiting.delete(request);
    resolve?.(answer);
  }
}
