/** What each check declares. The manual's "Checks by name" is generated from these declarations. */
import type { Severity } from "../../schemas/checks.ts";
import type { AdvisedCommand } from "./commands.ts";

export type Check = Description & Protection;

interface Description {
  /** A finding may have another. */
  readonly severity: Severity;
  /** What a failure means, for status, the dashboard, alerts and webhooks. */
  readonly title: string;
  /** Further sentences for the manual, in Markdown. */
  readonly details?: string;
  readonly election: ElectionEffect;
  readonly traits?: readonly Trait[];
  /** What to do. An evaluation reports it with `failedCheck`, or gives a more specific fix. */
  readonly remedy: string;
  /** The command in that remedy, with its precondition. */
  readonly command?: AdvisedCommand;
}

/**
 * Whether a finding means that rows are lost, different or wrong, now or after the next failover,
 * rebuild or restore. Such a check must not only inform. A replica that is merely behind is intact.
 */
type Protection =
  | { readonly rows: "intact"; readonly prevents?: Preventions; readonly unprevented?: never }
  | { readonly rows: Harm; readonly prevents: Preventions; readonly unprevented?: never }
  /** Why xenon can only report it. tests/check_effects_test.ts lists these exceptions. */
  | { readonly rows: Harm; readonly prevents?: never; readonly unprevented: string };

type Harm = "lost" | "different";
type Preventions = readonly [Prevention, ...Prevention[]];

export type Prevention =
  | Action
  /** The member's election before one without a warning. A test compares that with the core. */
  | "preference"
  /** What other code refuses or stops, in the manual's words, and the test file that shows it. */
  | { readonly action: string; readonly test: string };

/** The code that takes these actions consults the declaration, through `preventing`. */
export type Action =
  /** A switchover to the member. */
  | "switchover"
  /** Readers are sent to the replica. */
  | "reads"
  /** The member is rebuilt automatically. */
  | "rebuild";

/** What a finding means for the member that has it. */
export type ElectionEffect =
  /** Only commands such as doctor evaluate the check, so the leader never learns of it. */
  | "unreported"
  | "ignored"
  /** The leader prefers a successor without a warning. */
  | "avoided"
  /** In addition, the member does not count for the failure tolerance. */
  | "unhealthy"
  /** In addition, its promotion would fail, so it is elected last and is no switchover target. */
  | "blocked";

export type Trait =
  /** The evaluation also sets this flag of `ServerView`, which makes the member a last resort. */
  | "suspect"
  | "unrouted"
  | "preventsVote"
  /** The leader acts on this name, so `electionWarning` prefers it to others. */
  | "leaderActs"
  /** On the primary, it reduces the failure tolerance. */
  | "failsPrimary"
  /** It tells why MySQL is down. */
  | "preventsStart"
  /** Neither new settings nor a restart of MySQL can resolve it, so `join` attempts neither. */
  | "preventsJoin"
  /** It causes the webhook event `backup_failing`. */
  | "failsBackups";
