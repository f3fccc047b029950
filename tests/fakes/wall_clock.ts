/** Replaces `Date.now` until it is disposed. Timers and the monotonic clock keep running. */
export class WallClock implements Disposable {
  readonly #realNow = Date.now;
  now = Date.now();

  constructor() {
    Date.now = () => this.now;
  }

  [Symbol.dispose](): void {
    Date.now = this.#realNow;
  }
}
