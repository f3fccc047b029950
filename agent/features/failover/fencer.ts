/** Fences the server: by SQL if that works in time, otherwise with SIGKILL. */
import type { Database, Server } from "../../base/ports.ts";
import { wait } from "../../../lib/clock.ts";
import type { Watch } from "../watch/watch.ts";
import type { Context } from "../context.ts";

export interface FencerOptions extends Pick<Context, "config" | "clock" | "log"> {
  readonly database: Pick<Database, "fence" | "poll">;
  readonly server: Pick<Server, "identify" | "checkProcess" | "kill">;
  readonly watch: Pick<Watch, "identity">;
}

/** At agent startup, the time allowed for fencing by SQL before the server is killed. */
const bootFenceMs = 5_000;
/**
 * The shorter limit for a responsive server: commits that still wait by then will not be
 * acknowledged.
 */
const bootCommitsMs = 1_000;
/** The delay before a failed fence is retried. */
const retryMs = 200;

export class Fencer {
  /** Whether this agent has promoted the server and has not fenced it since. */
  hasLed = false;
  readonly #options: FencerOptions;

  constructor(options: FencerOptions) {
    this.#options = options;
  }

  /**
   * Delays a failure, because the Raft core retries at once and each attempt may start processes.
   */
  async fence(): Promise<void> {
    try {
      await this.#fenceOnce();
    } catch (error) {
      await wait(this.#options.clock, retryMs);
      throw error;
    }
  }

  /** A server that is not running counts as fenced. */
  async #fenceOnce(): Promise<void> {
    const { server, watch, clock, log } = this.#options;
    const identity = watch.identity ?? await server.identify();
    const gone = () => identity === null || server.checkProcess(identity) === "dead";
    if (gone()) return;
    const fenced = await this.#fenceBySql(gone);
    if (fenced.kind === "mustKill" && identity !== null && !gone()) {
      if (!this.hasLed && await this.#isHarmless()) throw new Error(fenced.reason);
      log.write("warning", `Killing the server: ${fenced.reason}`, { pid: identity.pid });
      server.kill(identity);
      while (!gone()) await wait(clock, 5);
    }
    this.hasLed = false;
  }

  /**
   * A primary gets one attempt. A server found at agent startup may still be running the previous
   * agent's statements, so it is retried for a few seconds.
   */
  async #fenceBySql(gone: () => boolean): Promise<Awaited<ReturnType<Database["fence"]>>> {
    const { database, clock, config } = this.#options;
    const { fenceMs } = config.raft;
    if (this.hasLed) return await database.fence(fenceMs);
    const endsAt = clock.now() + bootFenceMs;
    const giveUpAt = clock.now() + bootCommitsMs;
    let fenced = await database.fence(bootFenceMs);
    while (fenced.kind === "mustKill" && clock.now() < endsAt && !gone()) {
      if (fenced.answers === true && clock.now() >= giveUpAt) break;
      await wait(clock, retryMs);
      fenced = await database.fence(Math.max(fenceMs, endsAt - clock.now()));
    }
    return fenced;
  }

  /**
   * If the agent cannot log in at startup, the server is still recovering or the account is wrong.
   * Neither is a reason to kill it, nor is a late response from a replica on an overloaded host.
   */
  async #isHarmless(): Promise<boolean> {
    const poll = await this.#options.database.poll(this.#options.config.rpc.requestMs);
    if (poll.kind === "failed") {
      return ["refused", "unreachable", "denied", "loggingIn"].includes(poll.reason);
    }
    const { readOnly, superReadOnly, semiSyncSource } = poll.facts;
    return readOnly && superReadOnly && !semiSyncSource.enabled;
  }
}
