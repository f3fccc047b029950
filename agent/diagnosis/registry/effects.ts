/** What a member's findings mean for elections and switchovers, by their declarations. */
import { type CheckName, electionEffectOf, type Named, preventing, withTrait } from "./checks.ts";
import type { Finding } from "./finding.ts";
import type { Policy } from "../../../raft/election/priority.ts";

type Timed = Pick<Finding<string>, "name" | "countsAt">;

/** The clock time from which the finding reduces the failure tolerance; Infinity for never. */
export function countsFrom({ name, countsAt = 0 }: Timed): number {
  const effect = electionEffectOf(name);
  return effect === "unhealthy" || effect === "blocked" ? countsAt : Infinity;
}

/** The one name that the member's replies to the leader carry, or on which it acts if it `leads`. */
export function electionWarning(findings: readonly Timed[], now = 0, leads = false): string | null {
  const counted = findings.filter((finding) => now >= countsFrom(finding));
  const actedOn = counted.filter(withTrait("leaderActs"));
  // A replica's lossy link changes only a message, whereas a blocker makes it the last choice.
  const urgent = actedOn.filter(({ name }) => leads || name !== "link_lossy");
  const first = promotionBlocker(urgent) ?? urgent[0] ?? promotionBlocker(counted) ?? actedOn[0] ??
    counted[0] ??
    findings.find(({ name }) => electionEffectOf(name) === "avoided");
  return first?.name ?? null;
}

/** Whether this is the warning in a member's reply, or in its own view of its server. */
export function carries(reply: Policy | undefined, name: CheckName): boolean {
  return reply?.healthWarning === name;
}

/** The first of these findings with which a promotion would fail, or not reach the clients. */
export function promotionBlocker<T extends Named>(findings: readonly T[]): T | undefined {
  return findings.find(({ name }) => electionEffectOf(name) === "blocked");
}

export function switchoverBlocker<T extends Named>(findings: readonly T[]): T | undefined {
  return promotionBlocker(findings) ?? findings.find(preventing("switchover"));
}
