/** What the plan of `xenon join` reads, and the steps that it returns. */
import type { JoinState } from "../../schemas/join.ts";
import type { NodeStatus } from "../../schemas/status.ts";
import { named } from "../registry/problems.ts";
import { hasLostState } from "./conditions.ts";
import type { Gathered } from "./gather.ts";

export interface JoinGoal {
  readonly witness?: boolean | undefined;
  readonly idle?: boolean | undefined;
  /** The dead member whose place this host takes. In `JoinFacts`, its address if it is a member. */
  readonly replace?: string | undefined;
  readonly discardData?: boolean | undefined;
  /** The value of `[raft] min-acknowledgements` for all members. */
  readonly minAcknowledgements?: number | undefined;
}

/** This host's server, compared with the primary or, before there is a cluster, with the issuer. */
export interface OwnData {
  /**
   * - "usable": it can catch up by replication, or the host is a witness.
   * - "empty": it has no data, and the other server has.
   * - "outdated": it has nothing that the other lacks, but cannot catch up by replication.
   * - "foreign": it has data or transactions that the other lacks.
   * - "stopped": its agent runs, and MySQL does not.
   * - "unreadable", "uncompared": this server, or the other, cannot be read.
   */
  readonly kind:
    | "usable"
    | "empty"
    | "outdated"
    | "foreign"
    | "stopped"
    | "unreadable"
    | "uncompared";
  /** The extra GTIDs of "foreign" data, the error, or else the purged GTIDs that it lacks. */
  readonly detail?: string;
  readonly hasReplicas?: boolean;
  readonly sourceLacksGtids?: boolean;
}

export interface JoinFacts {
  /** This host's `server.endpoint`. */
  readonly local: string;
  /** The role in its configuration file. */
  readonly configured: {
    readonly path: string;
    readonly witness: boolean;
    readonly superIdle: boolean;
  };
  readonly request: JoinGoal;
  readonly progress: JoinState;
  /** As its members see it; before it has started, only the issuer. Null if no agent responds. */
  readonly cluster: Gathered | null;
  /** Null if this host's agent does not respond. */
  readonly own: NodeStatus | null;
  readonly data: OwnData;
  /** The steps that this run has finished, each with the term in which it began. */
  readonly done: ReadonlyMap<JoinStep["kind"], number>;
  /** Unix time in milliseconds. */
  readonly date: number;
}

export type ClusterFacts = JoinFacts & { readonly cluster: Gathered };

export interface JoinObstacle {
  readonly name: string;
  readonly message: string;
  readonly next: string;
  readonly details?: readonly string[];
  /** Present if the cluster can end it by itself. Completes "run the command ...". */
  readonly until?: string;
}

export type JoinStep =
  /** What to store once the step has succeeded. */
  & { readonly records?: JoinState }
  & (
    | { readonly kind: "refuse"; readonly obstacle: JoinObstacle }
    /** `what` completes "Waiting for ...". `isLong`: the time grows with the data. */
    | {
      readonly kind: "wait";
      readonly what: string;
      readonly missing: string;
      readonly isLong?: boolean;
    }
    /** Runs doctor's checks, and sets up a server that is not in use. */
    | { readonly kind: "prepare"; readonly copies: boolean }
    | { readonly kind: "remove"; readonly node: string }
    | { readonly kind: "add"; readonly idle: boolean }
    /** The dry run of `cluster add`, as if `leaving` had been removed. */
    | { readonly kind: "checkAdd"; readonly leaving: readonly string[] }
    /** Conflicts with the members, and the connections to and from them. */
    | { readonly kind: "checkMembers"; readonly copies: boolean }
    /** The dry runs of the rebuild and of the agent's start. */
    | { readonly kind: "checkCopy" | "checkAgent" }
    /** Bootstraps or adopts the invited hosts. The join ends here unless all of them are ready. */
    | { readonly kind: "form" }
    | { readonly kind: "record" | "startAgent" | "suspend" | "copy" | "awaitCount" | "finish" }
  );

export function hasStarted({ cluster, term }: NodeStatus): boolean {
  return cluster !== null && term > 0;
}

/** Whether the member at this host's address is an earlier installation. */
export function hasOldEntry({ local, own, progress, done, cluster }: ClusterFacts): boolean {
  const { members, learners } = cluster.view;
  if (!members.includes(local) || done.has("add") || done.has("form")) return false;
  if (own === null) return progress.prepared === false || progress.replace === local;
  const isLearner = learners?.includes(local) === true;
  // It hears of its removal before the primary's status shows that.
  if (progress.replace === local && !isLearner && !own.members.includes(local)) return true;
  // A new learner has no member list until its first heartbeat.
  return hasLostState(own) && (own.cluster !== null || !isLearner);
}

export function isMember(facts: ClusterFacts): boolean {
  return facts.cluster.view.members.includes(facts.local) && !hasOldEntry(facts);
}

export function staysIdle({ configured, progress }: JoinFacts): boolean {
  return !configured.witness && (configured.superIdle || progress.idle === true);
}

const foreignReason = named(
  "transactions_extra",
  "transactions_skipped",
  "server_reverted",
  "gtids_reused",
  "acknowledged_only_here",
);

/** What the agent of a member knows about its own data. */
export function dataOfMember(status: NodeStatus): OwnData {
  const reasons = [...status.ineligible?.reasons ?? [], ...status.reasons];
  if (status.mysqld.noData) return { kind: "stopped" };
  const foreign = reasons.find(foreignReason);
  if (foreign) return { kind: "foreign", detail: String(foreign.transactions ?? "") };
  const isOutdated = reasons.some(named("data_lost")) || status.lacksUnlogged !== undefined ||
    status.warnings.some(advisesCopy);
  return { kind: isOutdated ? "outdated" : "usable" };
}

/** Whether the remedy of a warning is a rebuild that gives up nothing. */
function advisesCopy({ needs }: Pick<NodeStatus["warnings"][number], "needs">): boolean {
  return needs?.kind === "rebuild" && !needs.force && !needs.errant;
}
