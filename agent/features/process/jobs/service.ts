/** Builds the job runner and its journal. */
import type { AgentContext } from "../../context.ts";
import { JobJournal } from "./job_journal.ts";
import { type JobKind, Jobs } from "./jobs.ts";
import { list, read, remove, writeDurably } from "../../../host/files.ts";

/** No job runs before `resume`. */
export async function openJobs(
  context: AgentContext,
  kinds: Readonly<Record<string, JobKind>>,
): Promise<Jobs> {
  return await Jobs.open({
    journal: new JobJournal(
      { read, writeDurably, list, remove },
      context.config.raft.stateDirectory,
    ),
    clock: context.clock,
    log: context.log,
    date: () => new Date().toISOString(),
    kinds,
  });
}
