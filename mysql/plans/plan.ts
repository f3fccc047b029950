/**
 * A plan is a pure function of the server's facts. It returns "done", the next statements, or a
 * refusal.
 *
 * The caller reads fresh facts, runs the statements in order, and repeats until the plan is done.
 * It may stop after any statement, since the plan continues from whatever the server shows. Before
 * every statement the caller checks that its term is still current.
 */

export type Plan =
  | { readonly kind: "done" }
  | { readonly kind: "run"; readonly statements: readonly Statement[] }
  | { readonly kind: "refuse"; readonly reason: string };

/** The timeout class of a statement. After a timeout the statement is killed and confirmed gone. */
export type Deadline =
  /** A setting or a status query: normally milliseconds. */
  | "quick"
  /** Starts or stops threads, deletes files or loads plugins: sometimes seconds. */
  | "thread"
  /** A bounded wait on the server of at most `waitSliceSeconds`. */
  | "wait"
  /** A commit that needs k acknowledgements. It is never killed, only polled. */
  | "acknowledged";

/** The default timeout of each class. */
export const deadlinesMs: Readonly<Record<Deadline, number>> = {
  quick: 2_000,
  thread: 10_000,
  wait: 3_000,
  acknowledged: 2_000,
};

/** Server-side waits are short, so that progress is visible and a lost term is noticed. */
export const waitSliceSeconds = 1;

/**
 * The connection that runs a statement. "work" runs the change queue. Consecutive "marker"
 * statements share one new connection, because `gtid_next` is per session; it is closed after the
 * last of them or on failure. "request" sets super_read_only, which can block. "fence" is kept open
 * for kills and polls while others are blocked. "accounts" restores the agent's account.
 */
export type Connection = "work" | "marker" | "request" | "fence" | "accounts";

/** Starts or stops the receiver, the applier, or both ("Replica"). */
export type ThreadCommand = `${"start" | "stop"}${"Receiver" | "Applier" | "Replica"}`;

/** What a statement does, where a caller depends on it. Nothing is decided from `sql` or `what`. */
export type StatementKind =
  | ThreadCommand
  | "changeSource"
  | "raiseNetTimeout"
  | "setPassword"
  | "commitEmpty"
  | "superReadOnlyOff"
  | "makeWritable"
  | "other";

/** One statement of a plan. */
export interface Statement {
  readonly kind: StatementKind;
  readonly sql: string;
  /** A short description for logs, status and "Cannot ..." errors. Never contains a secret. */
  readonly what: string;
  readonly deadline: Deadline;
  readonly connection: Connection;
  /** Error numbers that mean the change is already in effect. */
  readonly allowedErrors: readonly number[];
  /** `sql` contains a password and must not be logged, shown or quoted in errors. */
  readonly secret: boolean;
  /** The whole server may stall for about a second while it runs. */
  readonly stalls: boolean;
  /** A failure is only a warning, and the next statement runs. Used for operator settings. */
  readonly mayFail: boolean;
  /** The errors for which `mayFail` does not apply. */
  readonly fatalErrors?: readonly number[];
  /** It turns super_read_only off even while the applier is in a long transaction. */
  readonly ignoresBusyApplier?: boolean;
  /** Logged when it runs, for a statement that operators must know about. */
  readonly warning?: string;
  /**
   * It may delete unapplied transactions; see `relay_log_guard.ts`. "resent": the source has them.
   * "saved": they are saved if possible. "onlyCopy": it fails unless they are saved.
   */
  readonly relayLog?: "resent" | "saved" | "onlyCopy";
}

/** Creates a statement; by default a quick one on the "work" connection. */
export function statement(
  sql: string,
  what: string,
  options: Partial<Omit<Statement, "sql" | "what">> = {},
): Statement {
  return {
    kind: "other",
    sql,
    what,
    deadline: "quick",
    connection: "work",
    allowedErrors: [],
    secret: false,
    stalls: false,
    mayFail: false,
    ...options,
  };
}

/** The plan that has reached its goal. */
export const done: Plan = { kind: "done" };

/** Not done, but nothing is sent until newer facts are read. */
export const pollAgain: Plan = { kind: "run", statements: [] };

/** Runs the statements; done if there are none. */
export function run(...statements: readonly Statement[]): Plan {
  return statements.length === 0 ? done : { kind: "run", statements };
}

/** A plan that cannot proceed. The reason has no final period. */
export function refuse(reason: string): Plan {
  return { kind: "refuse", reason };
}

/** Whether the plan runs a statement of this kind. */
export function hasStep(plan: Plan, kind: StatementKind): boolean {
  return plan.kind === "run" && plan.statements.some((step) => step.kind === kind);
}
