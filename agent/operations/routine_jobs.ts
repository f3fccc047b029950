/** Backups, drills and verifications. A schedule can start them at any time, so other jobs wait for them. */
import { jobNames } from "../schemas/backup.ts";
import { callEach, type Peers } from "../transport/rpc/calls.ts";
import type { JobSummary } from "../schemas/jobs.ts";

export interface MemberJob extends JobSummary {
  readonly node: string;
}

/** "backup" is the job of `mysql backup`, which operators run from cron. */
export const routineKinds: readonly string[] = [...Object.values(jobNames), "backup", "verify"];

const deadlineMs = 10_000;

/** Finds the jobs that may have caused an agent to refuse another one. */
export class BlockingJobs {
  readonly #peers: Peers;
  readonly #kinds: readonly string[];
  /** The number of the last job that was returned for each node. */
  readonly #returned = new Map<string, number>();

  constructor(peers: Peers, kinds = routineKinds) {
    this.#peers = peers;
    this.#kinds = kinds;
  }

  /**
   * Call this after a refusal. A finished job counts too, because it may have ended since then. Each
   * job is returned only once, so an empty list means that the refusal has another cause.
   */
  async find(nodes: readonly string[]): Promise<readonly MemberJob[]> {
    const found = (await newestJobs(this.#peers, nodes)).filter(({ node, number, kind }) =>
      this.#kinds.includes(kind) && this.#returned.get(node) !== number
    );
    for (const { node, number } of found) this.#returned.set(node, number);
    return found;
  }
}

/** Omits the nodes that do not respond or have no job. */
export async function newestJobs(
  peers: Peers,
  nodes: readonly string[],
): Promise<readonly MemberJob[]> {
  const answers = await callEach(peers, nodes, { method: "jobs.list", params: {}, deadlineMs });
  return answers.flatMap(({ id: node, ...answer }) =>
    "ok" in answer ? answer.ok.jobs.slice(0, 1).map((job) => ({ ...job, node })) : []
  );
}
