/** The check before an operation that a refusal between two versions would interrupt halfway. */
import { releaseOf } from "../../lib/release_version.ts";
import { Refusal } from "../transport/rpc/agents.ts";

interface Versioned {
  readonly id: string;
  readonly agentVersion: string;
}

export function haveSameVersion(statuses: readonly Versioned[]): boolean {
  return new Set(statuses.map(({ agentVersion }) => releaseOf(agentVersion))).size <= 1;
}

export function requireSameVersion(statuses: readonly Versioned[]): void {
  if (haveSameVersion(statuses)) return;
  throw new Refusal("The members run different versions of xenon: finish the upgrade", {
    next: "repeat the command afterwards",
    details: statuses.map(({ id, agentVersion }) => `${id} runs ${agentVersion}`),
  });
}
