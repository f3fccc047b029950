/** An agent's state file. Writes take time and complete in order; a crash loses the unfinished ones. */
import type { Durable } from "../../raft/model/types.ts";
import type { Environment } from "./environment.ts";

export class StateFile {
  content: Durable;
  /** The content once all writes have completed. */
  latest: Durable;
  /** The maximum duration of a write. */
  writeMs = 2;
  readonly #environment: Environment;
  readonly #pending = new Set<unknown>();
  #idleAt = 0;

  constructor(environment: Environment, content: Durable) {
    this.#environment = environment;
    this.content = this.latest = content;
  }

  write(durable: Durable, done: () => void = () => {}): void {
    const { clock, random, observer, hook, site: { server, flaws } } = this.#environment;
    const complete = () => {
      if (!this.#pending.has(complete)) return;
      const before = this.content;
      this.content = durable;
      observer.persisted(server.index, before, durable);
      hook("persist", server.index);
      if (this.#pending.delete(complete)) done();
    };
    const queuedMs = flaws.writesUnordered ? 0 : Math.max(0, this.#idleAt - clock.now);
    const afterMs = queuedMs + random.between(0.1, this.writeMs);
    this.latest = durable;
    this.#idleAt = clock.now + afterMs;
    this.#pending.add(complete);
    clock.after(afterMs, complete);
  }

  /** Drops the unfinished writes, and optionally replaces the file. */
  reset(content = this.content): void {
    this.content = this.latest = content;
    this.#pending.clear();
    this.#idleAt = 0;
  }
}
