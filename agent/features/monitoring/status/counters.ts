/** Counts role changes and Raft messages since the agent started. */
import type { Role } from "../../../schemas/status.ts";

type Counts = Record<
  | "leaderPromotes"
  | "leaderDegrades"
  | "leaderGetHeartbeats"
  | "leaderGetVotes"
  | "candidatePromotes"
  | "candidateDegrades",
  number
>;

export class Counters {
  readonly #counts: Counts = {
    leaderPromotes: 0,
    leaderDegrades: 0,
    leaderGetHeartbeats: 0,
    leaderGetVotes: 0,
    candidatePromotes: 0,
    candidateDegrades: 0,
  };
  #role: Role | null = null;

  get current(): Readonly<Counts> {
    return this.#counts;
  }

  /** Records the current role, and returns true if it changed. */
  enter(role: Role): boolean {
    const before = this.#role;
    if (role === before) return false;
    this.#role = role;
    if (before === "LEADER") this.#counts.leaderDegrades++;
    if (before === "CANDIDATE" && role !== "LEADER") this.#counts.candidateDegrades++;
    if (role === "LEADER") this.#counts.leaderPromotes++;
    if (role === "CANDIDATE") this.#counts.candidatePromotes++;
    return true;
  }

  /** Counts a message that arrived while the node had `role`. */
  heard(kind: string, role: string): void {
    if (role !== "leader") return;
    if (kind === "heartbeat") this.#counts.leaderGetHeartbeats++;
    if (kind === "vote") this.#counts.leaderGetVotes++;
  }
}
