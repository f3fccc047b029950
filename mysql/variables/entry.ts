/** The columns of the table of server variables, and what its rows have in common. */
import type { Capability } from "../capabilities.ts";

/**
 * - enforced: the agent sets it.
 * - refused: with an unsafe value, the server cannot be a member.
 * - warned: doctor reports an unsafe value.
 * - session: xenon overrides it in its own sessions.
 * - harmless: it has no effect on xenon.
 */
export const classes = ["enforced", "refused", "warned", "session", "harmless"] as const;

export type VariableClass = typeof classes[number];

/** Tests an upper-case value. `other` returns another variable of the same server, or "". */
export type Safe = (value: string, other: (name: string) => string) => boolean;

export interface Columns {
  /** What an unsafe value causes. It completes "NAME is VALUE, so". */
  readonly reason?: string;
  /** The value that the agent sets or doctor recommends. */
  readonly value?: string;
  /** By default only `value` is safe, or any value if there is none. */
  readonly safe?: Safe;
  /** Replaces the advice to set `value`. */
  readonly fix?: string;
  /** By default a warning. `cluster set` accepts an unsafe value only if it is a note. */
  readonly severity?: "error" | "note";
  /** It can be changed online without affecting clients. */
  readonly live?: true;
  /** The check that reports the effect of an unsafe value, in place of `setting`. */
  readonly check?: string;
  /** Where the agent sets `value` as soon as a poll shows an unsafe one. */
  readonly corrected?: "member" | "primary";
  /** The correction is persisted, because the value does harm before the agent can poll. */
  readonly persisted?: true;
  /** `ServerFacts.variables` has it, on all servers or those with a capability. */
  readonly polled?: true | Capability;
  /** xenon's sessions override it, although it is in another class. */
  readonly session?: true;
  /** Only promotion and fencing may set it. */
  readonly reserved?: true;
  /** Why `cluster set` refuses every value. It follows the name. */
  readonly unshared?: string;
  /** It is read-only and only tunes a server, so `cluster set` may set it for the next start. */
  readonly tuning?: true;
  /**
   * How a difference between members is reported; by default as a note. With "results" the same
   * statement reads or writes other data, so status and `join` report it too.
   */
  readonly compared?: "never" | "warning" | "results";
  /** A new primary takes over the last one's value, as it does for all "results". */
  readonly inherited?: true;
  /** Doctor and the node details list it even if it is equal on all members. */
  readonly listed?: true;
  /** It changes the result of a replay, and the binary log does not carry it. Never a secret. */
  readonly replayed?: true;
  /** The default of a variable that is fixed when a data directory is initialized. */
  readonly initial?: string;
  /** An option of mysqld that no server has as a variable. */
  readonly option?: true;
}

export interface Entry extends Columns {
  readonly class: VariableClass;
}

/** Names separated by white space, with "replica" and "source" for "slave" and "master". */
export type Row = readonly [names: string, columns: Columns];

export const perHost = { compared: "never" } as const;
export const behavior = { compared: "warning" } as const;
export const inherited = { ...behavior, inherited: true } as const;
export const results = { compared: "results" } as const;
/** Only for variables that the agent sets. */
export const managed = { unshared: "is managed by xenon" } as const;
/** For those that it only checks. */
export const checked = {
  unshared: 'affects failovers: set it on each server, and check it with "xenon doctor"',
} as const;
export const replicationState = { unshared: "belongs to the replication of one server" } as const;
export const clonePlugin = {
  unshared: "belongs to the clone plugin, which not every member has loaded",
  ...perHost,
} as const;
export const byRole = { ...managed, ...perHost } as const;
export const code = { unshared: "names a file or runs code" } as const;
export const path = { ...code, ...perHost } as const;
export const security = { unshared: "concerns keys or could lock the agents out" } as const;
export const secret = { ...security, ...perHost } as const;
export const identity = { unshared: "identifies one server", ...perHost } as const;

export const atLeastOf = (minimum: number): Safe => (value) => Number(value) >= minimum;
export const atMostOf = (maximum: number): Safe => (value) => Number(value) <= maximum;
/** For a limit that 0 or -1 turns off. */
export const unlimitedOr = (minimum: number): Safe => (value) =>
  Number(value) <= 0 || Number(value) >= minimum;
export const matches = (pattern: RegExp): Safe => (value) => pattern.test(value);
export const lacks = (pattern: RegExp): Safe => (value) => !pattern.test(value);
