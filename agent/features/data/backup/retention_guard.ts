/**
 * Chooses the policy and the time with which the leader runs retention. A deletion cannot be undone, so
 * neither a change of primary nor a jump of the clock may shorten what is kept.
 */
import type {
  Policy,
  RetentionRecord,
  StoredRetention,
} from "../../../../backup/repository/retention_record.ts";
import { type Finding, remedyOf } from "../../../diagnosis/registry/finding.ts";

/** The settings of each member with MySQL; null if it has not reported them. */
export type MemberPolicies = ReadonlyMap<string, Policy | null>;

const keyNames = {
  keepCount: "repository.keep-count",
  keepDays: "repository.keep-days",
  keepMonths: "repository.keep-months",
} as const;
const rules = Object.keys(keyNames) as readonly (keyof Policy)[];

/** More than the time between two runs, which a new leader cannot measure. */
const jumpMsMin = 45 * 60_000;
/** A clock that keeps its new time for this long was corrected, or the cluster was down. */
const acceptAfterMs = 24 * 3_600_000;

export function policyOf({ keepCount, keepDays, keepMonths }: Policy): Policy {
  return { keepCount, keepDays, keepMonths };
}

export function isSamePolicy(a: Policy, b: Policy): boolean {
  return rules.every((rule) => a[rule] === b[rule]);
}

export class RetentionGuard {
  readonly #self: string;
  #policy: Policy | null;
  #sources: RetentionRecord["sources"];
  /** This member's settings when it last applied retention as the primary. */
  #configured: Policy | null;
  #clock: RetentionRecord["clock"] | null;
  #measuredAt: number | null = null;

  constructor(self: string, { record, leased }: Omit<StoredRetention, "history">) {
    this.#self = self;
    this.#policy = record && leased ? longerOf(record.policy, leased) : record?.policy ?? leased;
    this.#sources = record && isSamePolicy(record.policy, this.#policy!) ? record.sources : null;
    this.#configured = record?.primary === self ? record.configured : null;
    this.#clock = record?.clock ?? null;
  }

  /** A lower setting takes effect if it was changed on the primary, or once all members have it. */
  policy(own: Policy, members: MemberPolicies | null): Policy {
    if (members !== null) this.#sources ??= [...members.keys()];
    const others = members && [...new Set([...members.keys(), ...this.#sources ?? []])]
      .filter((id) => id !== this.#self).map((id) => members.get(id));
    const isIntended = (rule: keyof Policy) =>
      own[rule] !== (this.#configured ?? own)[rule] ||
      (others?.every((other) => other?.[rule] === own[rule]) ?? false);
    const kept = this.#policy ?? own;
    const lowered = byRule((rule) => isIntended(rule) ? own[rule] : kept[rule]);
    // Replacing only one of two zeros would start deletions that no member's settings ask for.
    const isLimited = (["keepCount", "keepDays"] as const).every((rule) =>
      own[rule] === 0 || isIntended(rule)
    );
    const policy = this.#policy = longerOf(
      own,
      keepsAll(kept) && !isLimited ? { ...lowered, keepCount: 0, keepDays: 0 } : lowered,
    );
    this.#configured = own;
    if (isSamePolicy(policy, own)) this.#sources = [this.#self];
    return policy;
  }

  /** The time and policy for a run that starts now, and the record to store. `policy` must have been called. */
  beginRun(
    date: number,
    monotonic: number,
  ): { now: number; policy: Policy; record: RetentionRecord } {
    const elapsedMs = monotonic - (this.#measuredAt ?? monotonic);
    this.#measuredAt = monotonic;
    const at = this.#clock === null ? date : this.#clock.at + elapsedMs;
    // The time since the previous run counts only if the clock already differed then.
    const differsForMs = this.#clock?.differsForMs ? this.#clock.differsForMs + elapsedMs : 1;
    const isSteady = Math.abs(date - at) < jumpMsMin || differsForMs >= acceptAfterMs;
    const clock = this.#clock = isSteady ? { at: date, differsForMs: 0 } : { at, differsForMs };
    return {
      now: Math.min(date, clock.at),
      // With a clock that is behind, right times cannot be told from wrong ones.
      policy: date < clock.at ? { ...this.#policy!, keepCount: 0, keepDays: 0 } : this.#policy!,
      record: {
        policy: this.#policy!,
        sources: this.#sources,
        primary: this.#self,
        configured: this.#configured!,
        clock,
      },
    };
  }
}

/** `members` includes the leader. The advice keeps everything that any of the settings keeps. */
export function retentionFindings(members: MemberPolicies, inForce: Policy): readonly Finding[] {
  const known = [...members].flatMap(([id, policy]) => policy === null ? [] : [{ id, policy }]);
  const longest = known.reduce((all, { policy }) => longerOf(all, policy), inForce);
  return rules.flatMap((rule) => {
    const differing = known.filter(({ policy }) => policy[rule] !== inForce[rule]);
    if (differing.length === 0) return [];
    const about = keyNames[rule];
    const values = differing.map(({ id, policy }) => `${policy[rule]} on ${id}`).join(", ");
    const line = `xenon config set ${about} ${longest[rule]} --cluster`;
    return [{
      name: "retention_differs",
      about,
      message: `${about} is ${values}, but retention uses ${inForce[rule]}`,
      fix: `${remedyOf("retention_differs").fix}: ${line}`,
      command: { line },
    }];
  });
}

function byRule(valueOf: (rule: keyof Policy) => number): Policy {
  return Object.fromEntries(rules.map((rule) => [rule, valueOf(rule)])) as Policy;
}

function keepsAll({ keepCount, keepDays }: Policy): boolean {
  return keepCount === 0 && keepDays === 0;
}

function longerOf(a: Policy, b: Policy): Policy {
  const longer = byRule((rule) => Math.max(a[rule], b[rule]));
  return keepsAll(a) || keepsAll(b) ? { ...longer, keepCount: 0, keepDays: 0 } : longer;
}
