/** When a node may publish its address, and what the command is told. */
import { readOnlyBy } from "../../../../raft/data/errant.ts";
import type { State } from "../../../../raft/model/state.ts";
import { leaseEnd } from "../../../../raft/model/timing.ts";
import type { Config } from "../../../../raft/model/types.ts";

/** A leadership whose server is or will be writable. */
export interface Mandate {
  readonly term: number;
  /** The clock time until which no other node can be elected. */
  readonly leaseEndsAt: number;
}

/**
 * Null for an interim leader, whose server stays read-only, and during a switchover, which gives a
 * request in transit time to finish before the successor's.
 */
export function mandateOf(config: Config, state: State): Mandate | null {
  if (state.role !== "leader" || state.transfer !== null || state.stage === "interim") return null;
  if (state.stage === "promoting" && readOnlyBy(config, state) !== null) return null;
  const { term } = state.durable;
  // Unlike the leadership itself, the command needs a quorum during a pause too.
  return { term, leaseEndsAt: leaseEnd(config, state) };
}

/** The variables that the command gets in addition to those of every hook. */
export function publishVariables({ source }: Config, state: State): Record<string, string> {
  return {
    XENON_CLUSTER: state.durable.membership?.cluster ?? "",
    XENON_MYSQL_HOST: source.host,
    XENON_MYSQL_PORT: String(source.port),
  };
}
