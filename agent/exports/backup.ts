/** What the backup and restore commands share with the agent. Load it only on demand. */
export { contentsOf } from "../features/backup/overview.ts";
export { temporaryServerMemoryBytes } from "../features/backup/worker_tasks.ts";
export { advance, type Meter, shown } from "../features/jobs/job_meter.ts";
