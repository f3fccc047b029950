/** Closes the server at any price: by SQL where that works in time, else by SIGKILL. */
import type { Millis } from "../../raft/types.ts";
import type { Clock, Database, Log, Server } from "../ports.ts";
import { wait } from "../../lib/clock.ts";
import type { Watch } from "../watch/watch.ts";

export interface FencerOptions {
  readonly clock: Clock;
  readonly database: Pick<Database, "fence" | "look">;
  readonly server: Pick<Server, "identify" | "glance" | "kill">;
  readonly watch: Pick<Watch, "identity">;
  readonly log: Log;
  readonly fenceMs: Millis;
  /** Longest wait for a look. */
  readonly requestMs: () => Millis;
}

/** At the start a server gets this long to be closed by SQL before it is killed. */
const bootFenceMs = 5_000;
/** And this long where it answers: commits that are not acknowledged by then wait in vain. */
const bootCommitsMs = 1_000;
/** How soon a fence is tried again that failed. */
const fenceAgainMs = 200;

/** One for each node. */
export class Fencer {
  /** This agent began to lead with a server, and has neither closed nor killed one since. */
  hasLed = false;
  readonly #options: FencerOptions;

  constructor(options: FencerOptions) {
    this.#options = options;
  }

  /** The protocol asks again at once for a fence that failed, and each try may start processes. */
  async shut(): Promise<void> {
    try {
      await this.#shutOnce();
    } catch (error) {
      await wait(this.#options.clock, fenceAgainMs);
      throw error;
    }
  }

  /** Closes the server by SQL, or by SIGKILL, or because it does not run. */
  async #shutOnce(): Promise<void> {
    const { server, watch, clock, log } = this.#options;
    const identity = watch.identity ?? await server.identify();
    const gone = () => identity === null || server.glance(identity) === "dead";
    if (gone()) return;
    const fenced = await this.#closeBySql(gone);
    if (fenced.kind === "mustKill" && identity !== null && !gone()) {
      if (!this.hasLed && await this.#isHarmless()) throw new Error(fenced.because);
      log.write("warning", `Killing the server: ${fenced.because}`, { pid: identity.pid });
      server.kill(identity);
      while (!gone()) await wait(clock, 5);
    }
    this.hasLed = false;
  }

  /**
   * A leader's server gets one chance. One that an agent finds at its start may still be busy with what
   * its last agent asked of it, and is tried for some seconds.
   */
  async #closeBySql(gone: () => boolean): Promise<Awaited<ReturnType<Database["fence"]>>> {
    const { database, clock, fenceMs } = this.#options;
    if (this.hasLed) return await database.fence(fenceMs);
    const endsAt = clock.now() + bootFenceMs;
    const vainAt = clock.now() + bootCommitsMs;
    let fenced = await database.fence(bootFenceMs);
    while (fenced.kind === "mustKill" && clock.now() < endsAt && !gone()) {
      if (fenced.answers === true && clock.now() >= vainAt) break;
      await wait(clock, fenceAgainMs);
      fenced = await database.fence(Math.max(fenceMs, endsAt - clock.now()));
    }
    return fenced;
  }

  /**
   * A server that an agent finds at its start and cannot get into serves nobody yet (it recovers), or
   * the agent's account is wrong: neither is a reason to kill it.
   */
  async #isHarmless(): Promise<boolean> {
    const look = await this.#options.database.look(this.#options.requestMs());
    const harmless = ["refused", "unreachable", "denied", "entering"];
    return look.kind === "failed" && harmless.includes(look.reason);
  }
}
