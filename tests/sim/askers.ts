/** Requests that are waiting for a reply from an agent's core. */
import type { Message } from "../../raft/model/message.ts";

const waitingMax = 200;

export class Askers {
  readonly #waiting = new Map<number, (answer: Message) => void>();
  #request = 0;

  /** Returns the request number. */
  add(answer: (message: Message) => void): number {
    if (this.#waiting.size >= waitingMax) this.#waiting.clear();
    this.#waiting.set(++this.#request, answer);
    return this.#request;
  }

  answer(request: number, message: Message): void {
    const answer = this.#waiting.get(request);
    this.#waiting.delete(request);
    answer?.(message);
  }

  clear(): void {
    this.#waiting.clear();
  }
}
