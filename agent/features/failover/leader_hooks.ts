/** The operator's hooks and check commands for leadership changes. */
import { formatEndpoint } from "../../base/config/endpoint.ts";
import type { Config, NodeId } from "../../../raft/types.ts";
import type { Hooks, Log } from "../../base/ports.ts";
import { messageOf } from "../../../lib/text.ts";
import { transferRefusal } from "../../../raft/transfer.ts";
import type { Reason } from "../../../raft/reason.ts";
import { reasonMessage } from "../../../raft/reason_messages.ts";
import type { VirtualIp } from "../vip/vip.ts";
import type { Context } from "../context.ts";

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
  readonly hooks: Pick<Hooks, "leaderStart" | "leaderStop">;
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
  /** Resolves when the last queued command has ended. */
  #last: Promise<void> = Promise.resolve();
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

  #enqueue(work: () => Promise<void>): Promise<void> {
    const done = this.#last.then(work);
    this.#last = done.catch(ignore);
    return done;
  }
}

/** The caller receives the error, and the next command runs regardless. */
function ignore(): void {}

// Runs the operator's check commands, which can veto a switchover or a promotion. A veto is shown
// in the status, and a timeout counts as a veto.

export interface LeaderChecksOptions extends Pick<Context, "protocol" | "clock" | "log" | "state"> {
  readonly hooks: Pick<Hooks, "check">;
  readonly vip: Pick<VirtualIp, "address">;
  readonly errants: { beforeSwitchover(): Promise<Reason | null> };
}

/** A check command rejected the operation. */
export class Vetoed extends Error {
  override readonly name = "Vetoed";
  readonly reason: Reason;

  constructor(reason: Reason) {
    super(reasonMessage(reason));
    this.reason = reason;
  }
}

export class LeaderChecks {
  readonly #options: LeaderChecksOptions;
  /** The check passed for the pending switchover, so it is not repeated while writes are down. */
  #agreed = false;
  /** The successor whose switchover check is running. */
  #successor: NodeId | null = null;

  constructor(options: LeaderChecksOptions) {
    this.#options = options;
  }

  /** On the leader, before writes are stopped: why the switchover is refused, or null. */
  async beforeSwitchover(successor: NodeId): Promise<Reason | null> {
    const { protocol, clock, hooks, log, state } = this.#options;
    const now = state();
    // The Raft core refuses this request.
    if (now.role !== "leader") return null;
    const refused = transferRefusal(protocol, now, { candidate: successor, at: clock.now() });
    if (refused !== null) return refused;
    if (this.#successor !== null) return { name: "handover_pending", node: this.#successor };
    this.#successor = successor;
    const facts = { ...this.#facts(now.durable.term), XENON_SUCCESSOR: successor };
    const because = await hooks.check("switchover", facts).finally(() => this.#successor = null);
    if (because === null) return null;
    const reason = { name: "handover_vetoed", because } as const;
    log.write("warning", `Not switching over to ${successor}: ${reasonMessage(reason)}`, {});
    return reason;
  }

  /** On the successor, when the leader starts the switchover: why it is refused, or null. */
  async asSuccessor(): Promise<Reason | null> {
    const because = await this.#options.hooks.check("leader", this.#facts(0));
    if (because !== null) return { name: "leading_vetoed", because };
    return await this.#options.errants.beforeSwitchover();
  }

  /** On a node that requests a switchover to itself: why it is refused, or null. */
  async beforeCampaign(): Promise<Reason | null> {
    const refused = await this.asSuccessor();
    this.#agreed = refused === null;
    return refused;
  }

  /** The switchover has ended, so the next election runs the check again. */
  campaignEnded(): void {
    this.#agreed = false;
  }

  /** On the elected node, in parallel with the promotion. Rejects on a veto. */
  async beforePromotion(term: number, signal: AbortSignal): Promise<void> {
    if (this.#agreed) return;
    const because = await this.#options.hooks.check("leader", this.#facts(term), { signal });
    signal.throwIfAborted();
    if (because !== null) throw new Vetoed({ name: "leading_vetoed", because });
  }

  #facts(term: number) {
    return hookEnvironment(this.#options, { role: "leader", term });
  }
}
