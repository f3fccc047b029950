/** Whether this member can serve the read address. */
import { gtidFault, isLeading, type State } from "../../../../raft/model/state.ts";
import { memberOf } from "../../../../raft/model/quorum.ts";
import type { Config, Millis } from "../../../../raft/model/types.ts";
import type { Grade } from "../../../schemas/reads.ts";

export interface Rated {
  readonly grade: Grade;
  /** Why it cannot take the address, or null. */
  readonly reason: string | null;
}

export interface Circumstances {
  /** See `DataAge`. */
  readonly ageMs: Millis | null;
  readonly lagMsMax: Millis;
  /** Both threads run, without a delay. */
  readonly replicates: boolean;
  /** A check that prevents reads has failed. */
  readonly diverged: boolean;
  readonly offline: boolean;
  readonly excluded: boolean;
  /** MySQL or the agent is about to stop. */
  readonly stopping: boolean;
  /** Why clients would not reach MySQL at the address, or null. */
  readonly unreachable: string | null;
}

export function rate(protocol: Config, state: State, own: Circumstances): Rated {
  const isPrimary = isLeading(state);
  const fault = serverFault(state, own) ?? (isPrimary ? null : dataFault(protocol, state, own));
  if (fault !== null) return { grade: "unusable", reason: fault };
  if (own.stopping) return { grade: "leaving", reason: "it is about to stop" };
  if (isPrimary) return { grade: "current", reason: null };
  if (own.excluded) return { grade: "leaving", reason: "clients.serve-reads is false" };
  if (state.durable.disabled) return { grade: "leaving", reason: "it is disabled" };
  if (!own.replicates) {
    return { grade: "interrupted", reason: "it does not replicate, or has a delay" };
  }
  return { grade: (own.ageMs ?? 0) <= own.lagMsMax / 2 ? "current" : "behind", reason: null };
}

/** Such a replica takes no reads by any route. */
export function mayDiffer(state: State, diverged: boolean): boolean {
  const isInvalid = state.role === "follower" && state.invalid !== null;
  return isInvalid || diverged || gtidFault(state.durable) !== null ||
    state.server.suspect === true;
}

function serverFault({ server: { health } }: State, own: Circumstances): string | null {
  if (health !== "alive" && health !== "blocked") return "MySQL does not respond";
  return own.offline ? "offline_mode is on" : own.unreachable;
}

function dataFault({ id }: Config, state: State, own: Circumstances): string | null {
  const kind = memberOf(state.durable.membership, id)?.kind;
  if (kind !== "voter" && kind !== "idle") return "it is joining or leaving the cluster";
  if (mayDiffer(state, own.diverged)) return "its data may differ from the primary's";
  if (own.ageMs === null) return "it has not caught up yet";
  return own.ageMs > own.lagMsMax ? "its lag exceeds vip.read-max-lag" : null;
}
