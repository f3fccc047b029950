/** Draining the primary in a switchover: its state, and the load balancers that do not know it yet. */
import { atMost, type Clock, wait } from "../../../../lib/clock.ts";

/** "draining": still writable, but new connections should wait. */
export type TrafficPhase = "serving" | "draining" | "readOnly";

/** A load balancer that has not checked for this long is not waited for. */
const balancerMs = 3_000;
const balancersMax = 256;
/** Time for a load balancer to act on a reply, and for its last connections to log in. */
const settleMs = 30;

export class Traffic {
  readonly #clock: Clock;
  #phase: TrafficPhase = "serving";
  readonly #listeners = new Set<() => void>();
  /** By address: when a load balancer was last told to send connections here. */
  readonly #balancers = new Map<string, number>();
  #allTold: (() => void) | null = null;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get phase(): TrafficPhase {
    return this.#phase;
  }

  enter(phase: TrafficPhase): void {
    this.#phase = phase;
    this.notify();
  }

  /** Resolves when the load balancers send no new connections, or after `limitMs`. */
  async drain(limitMs: number): Promise<void> {
    this.#forgetInactive();
    const told = this.#balancers.size === 0
      ? null
      : new Promise<void>((resolve) => this.#allTold = resolve);
    this.enter("draining");
    if (told === null) return;
    await atMost(limitMs, this.#clock, told.then(() => wait(this.#clock, settleMs)));
  }

  /** Records the reply to a check with `?drain`. */
  recordAnswer(address: string, accepts: boolean): void {
    if (this.#balancers.size >= balancersMax) this.#forgetInactive();
    if (!accepts) this.#balancers.delete(address);
    else if (this.#balancers.size < balancersMax) this.#balancers.set(address, this.#clock.now());
    if (this.#balancers.size === 0) this.#allTold?.();
  }

  /** Calls `listener` whenever a health check may have changed. Returns the function that ends that. */
  listen(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  notify(): void {
    for (const listener of this.#listeners) listener();
  }

  #forgetInactive(): void {
    for (const [address, at] of this.#balancers) {
      if (this.#clock.now() - at > balancerMs) this.#balancers.delete(address);
    }
  }
}
