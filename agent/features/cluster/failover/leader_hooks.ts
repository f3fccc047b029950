/** The operator's hooks and check commands for leadership changes. */
import { formatEndpoint } from "../../../config/endpoint.ts";
import type { Config } from "../../../../raft/model/types.ts";
import type { Hooks, Log } from "../../../ports.ts";
import { messageOf } from "../../../../lib/text.ts";
import { serialQueue } from "../../../../lib/serial_queue.ts";

/** The environment variables of every hook command. */
export function hookEnvironment(
  { protocol, vip }: { readonly protocol: Config; readonly vip: { readonly address: string } },
  { role, term }: { readonly role: "leader" | "follower"; readonly term: number },
): Readonly<Record<string, string>> {
  return {
    XENON_ROLE: role,
    XENON_TERM: String(term),
    XENON_NODE: protocol.id,
    // A resigning leader does not know its successor.
    XENON_LEADER: role === "leader" ? protocol.id : "",
    XENON_MYSQL: formatEndpoint(protocol.source),
    XENON_ADDRESS: vip.address,
  };
}

export interface LeaderHooksOptions {
  readonly hooks: Pick<Hooks, "leaderStart" | "leaderStop" | "lacksAddress">;
  readonly log: Log;
  /** The environment of a command. */
  readonly environment: (role: "leader" | "follower") => Readonly<Record<string, string>>;
}

/**
 * Runs leader-start-command and leader-stop-command one at a time and in order, with one stop per
 * leadership. A slow stop for an old leadership always ends before the start for a new one.
 */
export class LeaderHooks {
  readonly #options: LeaderHooksOptions;
  readonly #enqueue = serialQueue();
  /** Number of the current leadership. Number 0 makes the stop command run at agent startup too. */
  #leadership = 0;
  /** The leadership whose stop command is running or has succeeded. */
  #stopped = -1;

  constructor(options: LeaderHooksOptions) {
    this.#options = options;
  }

  /** Begins a leadership, whose end will run the stop command. */
  begin(): void {
    this.#leadership++;
  }

  /** Queues the start command. Rejects at once if the leadership ends. */
  async start(signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    const { hooks, environment } = this.#options;
    const over = Promise.withResolvers<never>();
    const giveUp = () => over.reject(signal.reason);
    signal.addEventListener("abort", giveUp, { once: true });
    try {
      await Promise.race([
        over.promise,
        this.#enqueue(async () => {
          signal.throwIfAborted();
          await hooks.leaderStart(environment("leader"), { signal });
        }),
      ]);
    } finally {
      signal.removeEventListener("abort", giveUp);
    }
  }

  /** For a primary that was not promoted: runs a start command that adds an address which is missing. */
  addMissingAddress(signal: AbortSignal): void {
    const { hooks, log } = this.#options;
    if (hooks.lacksAddress?.() !== true) return;
    this.start(signal).catch((error) => {
      if (!signal.aborted) log.write("error", messageOf(error), {});
    });
  }

  /**
   * Runs the stop command without delaying the fence. After a failure, the next call runs it again.
   */
  stop(): void {
    const { hooks, log, environment } = this.#options;
    if (this.#stopped === this.#leadership) return;
    const leadership = this.#leadership;
    this.#stopped = leadership;
    // Capture the environment now, because a later leadership has another term.
    const facts = environment("follower");
    this.#enqueue(() => hooks.leaderStop(facts)).catch((error) => {
      if (this.#stopped === leadership) this.#stopped = leadership - 1;
      log.write("warning", `The leader-stop-command failed: ${messageOf(error)}`, {});
    });
  }
}
