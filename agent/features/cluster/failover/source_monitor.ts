/**
 * Detects that the primary's host is down before the receiver does. After replica_net_timeout the
 * receiver reconnects, and STOP REPLICA cannot interrupt a connection attempt, so a vote would wait
 * for that timeout again. Stopping the receiver while it is still on its old connection is
 * immediate.
 */
import type { ServerFacts } from "../../../../mysql/facts/facts.ts";
import type { Following } from "../../../../raft/model/effect.ts";
import type { State } from "../../../../raft/model/state.ts";
import type { Config } from "../../../../raft/model/types.ts";
import type { Clock, TakesConnections } from "../../../ports.ts";
import type { Context } from "../../context.ts";

export interface SourceMonitorOptions extends Pick<Context, "log" | "takesConnections"> {
  readonly protocol: Pick<Config, "heartbeatMs">;
  readonly clock: Pick<Clock, "now">;
}

/** Including the probes, this stays well below the 3 s after which a receiver can reconnect. */
const sinceHeartbeatMsMin = 750;
const probeMs = 300;
/** One lost packet is not an outage. */
const failuresNeeded = 2;
/**
 * MySQL counts each answered probe towards max_connect_errors, so probes of a live source back off.
 */
const answeredPauseMs = 1_000;

/** One period without heartbeats. */
interface Silence {
  readonly heardAt: number | null;
  failed: number;
  answered: number;
  /** Infinity while a probe runs. */
  probeAt: number;
}

/** Probes the source only while no heartbeats arrive. */
export class SourceMonitor {
  readonly #options: SourceMonitorOptions;
  #silence: Silence | null = null;

  constructor(options: SourceMonitorOptions) {
    this.#options = options;
  }

  /**
   * True while both the leader's agent and the source are unreachable. Call it at every poll.
   * `following` is the interpreter's source, which trails the state while the state file is written.
   */
  isGone(state: State, following: Following | null, { replication }: ServerFacts): boolean {
    const { protocol, clock } = this.#options;
    const { leaderHeardAt: heardAt } = state;
    const sinceHeartbeatMs = clock.now() - (heardAt ?? -Infinity);
    // During a pause no vote is expected, and the primary may accept writes without its agent.
    const watched = replication !== null && state.durable.membership !== null && !state.paused;
    if (!watched || sinceHeartbeatMs < Math.max(sinceHeartbeatMsMin, 1.5 * protocol.heartbeatMs)) {
      this.#silence = null;
      return false;
    }
    if (this.#silence?.heardAt !== heardAt) {
      this.#silence = { heardAt, failed: 0, answered: 0, probeAt: -Infinity };
    }
    const silence = this.#silence;
    const source = { host: replication.sourceHost, port: replication.sourcePort };
    // After a vote the receiver is pointed at a candidate, to which these probes do not apply.
    const { host, port } = following?.source ?? source;
    if (host !== source.host || port !== source.port) {
      this.#silence = null;
      return false;
    }
    const wanted = replication.receiver !== "stopped" || following !== null;
    if (wanted && clock.now() >= silence.probeAt) void this.#probe(silence, source);
    return wanted && silence.failed >= failuresNeeded;
  }

  async #probe(silence: Silence, source: Parameters<TakesConnections>[0]): Promise<void> {
    const { clock, log, takesConnections } = this.#options;
    silence.probeAt = Infinity;
    do {
      if (await takesConnections(source, probeMs)) {
        silence.failed = 0;
        silence.probeAt = clock.now() + answeredPauseMs * ++silence.answered;
        return;
      }
    } while (++silence.failed < failuresNeeded);
    silence.probeAt = clock.now();
    if (silence.failed > failuresNeeded || silence !== this.#silence) return;
    log.write(
      "info",
      "The primary is unreachable: stopping the receiver until a primary is available",
      {},
    );
  }
}
