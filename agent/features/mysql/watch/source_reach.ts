/**
 * Detects an unreachable source seconds before the receiver does. MySQL keeps a dead connection for
 * replica_net_timeout, and a reconnecting receiver is slow to stop, which would delay the next
 * vote.
 */
import type { ServerFacts } from "../../../../mysql/facts/facts.ts";
import { type LeaderEnd, reaches } from "./view.ts";
import type { Context } from "../../context.ts";

export type SourceReachOptions = Pick<Context, "clock" | "takesConnections">;

/** The receiver has stayed at one position, short of the end of the source's binary log. */
interface Stall {
  readonly source: { readonly host: string; readonly port: number };
  readonly position: string;
  readonly since: number;
  /** Consecutive failed probes. */
  readonly failed: number;
  /** The time of the next probe; Infinity while one is running. */
  readonly probeAt: number;
}

/** Brief lag is normal. */
const stalledMs = 150;
const probeMs = 300;
/** One lost packet is not a partition. */
const failuresNeeded = 2;
/** If the source answers, the replica is slow or a large event is in transit, so probe rarely. */
const answeredPauseMs = 5_000;
/** An older heartbeat does not show what the receiver should have by now. */
const heardAgoMsMax = 1_000;

/** Probes only while the receiver is running, behind, and making no progress. */
export class SourceReach {
  readonly #options: SourceReachOptions;
  #stall: Stall | null = null;

  constructor(options: SourceReachOptions) {
    this.#options = options;
  }

  /** True if the running receiver's source is unreachable. Call it at every poll. */
  lost(facts: ServerFacts, end: LeaderEnd | null): boolean {
    const now = this.#options.clock.now();
    const stall = stallOf(this.#stall, facts, { end, now });
    this.#stall = stall;
    if (stall === null) return false;
    if (now - stall.since >= stalledMs && now >= stall.probeAt) this.#probe(stall);
    return stall.failed >= failuresNeeded;
  }

  #probe(stall: Stall): void {
    const { clock, takesConnections } = this.#options;
    const probing = { ...stall, probeAt: Infinity };
    this.#stall = probing;
    void takesConnections(stall.source, probeMs).then((answered) => {
      // Ignore the result if the stall has ended meanwhile.
      if (this.#stall?.position !== probing.position || this.#stall.since !== probing.since) return;
      const failed = answered ? 0 : probing.failed + 1;
      const next = { ...probing, failed, probeAt: clock.now() + (answered ? answeredPauseMs : 0) };
      this.#stall = next;
      if (failed > 0 && failed < failuresNeeded) this.#probe(next);
    });
  }
}

/** Any progress, or a change of source, ends a stall. */
function stallOf(
  before: Stall | null,
  { replication }: ServerFacts,
  { end, now }: { readonly end: LeaderEnd | null; readonly now: number },
): Stall | null {
  if (replication === null || replication.receiver !== "running") return null;
  if (end === null || end.logEnd === null || now - end.heardAt > heardAgoMsMax) return null;
  const { sourceHost, sourcePort, read } = replication;
  if (reaches(read, end.logEnd)) return null;
  const position = [sourceHost, sourcePort, read.file, read.position].join(" ");
  if (before?.position === position) return before;
  return {
    source: { host: sourceHost, port: sourcePort },
    position,
    since: now,
    failed: 0,
    probeAt: now,
  };
}
