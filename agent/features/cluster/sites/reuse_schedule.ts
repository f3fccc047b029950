/**
 * Decides when a standby looks for reused GTIDs. That reads binary logs, so it runs only once after a
 * restart of the source or a lost connection.
 */
import type { Upstream } from "../../../../raft/model/types.ts";
import type { Clock } from "../../../ports.ts";
import { minus, plus } from "../../../schemas/errant_record.ts";
import type { History, StandbyFacts } from "./divergence.ts";

/** The server reports its uptime in whole seconds. */
const uptimeErrorMs = 2_000;

interface Check {
  readonly at: number;
  readonly executed: string;
  /** The receiver has not run since. */
  readonly stopped?: boolean;
}

export class ReuseSchedule {
  readonly #clock: Clock;
  readonly #isPlain: boolean;
  #checked: Check | null = null;
  /** The start of a plain source on this clock, and what it had sent at the last check. */
  #sourceRun: { readonly startedAt: number; readonly sent: string } | null = null;
  /** What an earlier process of the source had sent. It is compared once it is applied. */
  #uncompared: string | null = null;

  constructor(clock: Clock, { cluster }: Pick<Upstream, "cluster">) {
    this.#clock = clock;
    this.#isPlain = cluster === null;
  }

  /** Records when the source had this cluster's history, and what had been applied by then. */
  passed(check: Check): void {
    this.#checked = check;
  }

  receiverStarted(): void {
    if (this.#checked) this.#checked = { ...this.#checked, stopped: false };
  }

  /** Calls `findReused` with each applied GTID set that is due, and returns its first finding. */
  async compare(
    facts: StandbyFacts,
    { uptimeMs }: Pick<History, "uptimeMs">,
    findReused: (applied: string) => Promise<string | null>,
  ): Promise<string | null> {
    const now = this.#clock.now();
    const { receiver = "stopped", received = "" } = facts.upstream ?? {};
    const { at = -Infinity, executed = facts.executed, stopped = false } = this.#checked ?? {};
    const restarted = uptimeMs < now - at + uptimeErrorMs;
    const reconnects = receiver === "stopped" && this.#isPlain && !stopped;
    // A receiver that reconnected by itself has since received transactions of the new history.
    const before = this.#sourceRun;
    const startedAt = now - uptimeMs;
    if (before && Math.abs(before.startedAt - startedAt) > uptimeErrorMs) {
      this.#uncompared ??= before.sent;
    }
    if (this.#isPlain) this.#sourceRun = { startedAt, sent: plus(facts.executed, received) };
    const sent = this.#uncompared;
    const earlier = sent !== null && minus(sent, facts.executed) === "" ? [sent] : [];
    const current = restarted || reconnects ? [facts.executed, executed] : [];
    for (const applied of new Set([...earlier, ...current])) {
      const reused = await findReused(applied);
      if (reused !== null) return reused;
    }
    if (earlier.length > 0) this.#uncompared = null;
    return null;
  }
}
