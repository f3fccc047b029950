/** The configuration section [repository]. */
import {
  optionsProblem,
  type RepositorySettings,
  settingsOf,
} from "../../../backup/repository/settings.ts";
import { count, flag, ms, path, text } from "./config_key.ts";
import type { RuleFinding, RuleInput } from "./config_rules.ts";
import type { Config } from "./config_shape.ts";
import { scheduleProblem, scheduleWarning } from "./schedule.ts";

const cron = 'a cron expression such as "0 2 * * *", or "" for never';

export const repository = {
  url: text("url", "", "an absolute directory or s3://BUCKET/PREFIX").reload()
    .doc("Backup directory or `s3://BUCKET/PREFIX`.", "Setting it enables point-in-time recovery."),
  s3Endpoint: text("s3-endpoint", "", "a URL").reload().doc("URL of the S3 service."),
  s3Region: text("s3-region", "us-east-1", "a region name").reload().doc("Region of the bucket."),
  s3VirtualHosted: flag("s3-virtual-hosted", false).reload().doc(
    "Puts the bucket in the host name.",
  ),
  s3CaFile: path("s3-ca-file", "").reload().doc("Additional CAs of the S3 service."),
  s3CredentialsFile: path("s3-credentials-file", "").reload().doc("AWS credentials file."),
  s3CredentialsCommand: text("s3-credentials-command", "", "a command").reload().secret()
    .doc("Command that prints credentials.", "Its output is that of an AWS credential_process."),
  keyFile: path("key-file", "").reload()
    .doc("Encrypts with this age key.", "Create it with age-keygen, and keep a copy elsewhere."),
  schedule: text("schedule", "0 2 * * *", cron).reload().shared().doc("Cron schedule of backups."),
  drillSchedule: text("drill-schedule", "0 4 * * 0", cron).reload().shared()
    .doc("Cron schedule of restore drills."),
  timeZone: text("time-zone", "UTC", 'a time zone such as "Europe/Berlin"').reload().shared()
    .doc("Zone of both schedules."),
  keepCount: count("keep-count", 2, [0, 10_000]).reload().shared().doc("Backups that always stay."),
  keepDays: count("keep-days", 7, [0, 36_500]).reload().shared()
    .doc("Days that stay recoverable.", "With keep-count also 0, nothing is deleted."),
  archiveIntervalMs: ms("archive-interval", 5_000, [200]).reload().shared()
    .doc("Interval between binary log uploads."),
  holdMegabytes: count("hold-limit-mb", 51_200, [0, 100_000_000]).reload().shared()
    .doc("Unarchived binary logs to keep."),
  bandwidthMegabytes: count("bandwidth-mb", 0, [0, 100_000]).reload().shared()
    .doc("MB/s per transfer; 0 is unlimited."),
  workDirectory: path("work-dir", "").reload("next_job")
    .doc("Space for one database copy.", "The default is meta-datadir with the suffix -work."),
};

/** Null if no repository is configured. */
export function repositorySettings({ repository }: Config): RepositorySettings | null {
  return repository.url === "" ? null : settingsOf(repository);
}

/** Beside the state directory, because MySQL's account cannot enter that one. */
export function workDirectoryOf({ repository, raft }: Config): string {
  return repository.workDirectory.replace(/\/+$/, "") ||
    `${raft.stateDirectory.replace(/\/+$/, "")}-work`;
}

export function* repositoryRules({ config: { repository } }: RuleInput): Iterable<RuleFinding> {
  const problem = (name: string, fix: string): RuleFinding => ({
    severity: "problem",
    key: `repository.${name}`,
    among: ["repository.url"],
    sentence: `repository.${name} ${fix}`,
  });
  if (repository.url === "") return;
  const wrong = optionsProblem(repository);
  if (wrong !== null) yield problem(wrong.key, wrong.fix);
  const { timeZone, schedule, drillSchedule } = repository;
  if (scheduleProblem({ cron: "0 0 * * *", timeZone }) !== null || timeZone === "") {
    return yield problem("time-zone", 'must be a time zone such as "UTC" or "Europe/Berlin"');
  }
  for (
    const [name, value] of [["schedule", schedule], ["drill-schedule", drillSchedule]] as const
  ) {
    const reason = scheduleProblem({ cron: value, timeZone });
    if (reason !== null) yield problem(name, `must be ${cron}: ${reason}`);
    const warning = reason === null ? scheduleWarning({ cron: value, timeZone }) : null;
    if (warning !== null) yield { ...problem(name, warning), severity: "warning" };
  }
}

export const notConfigured =
  "No backup repository is configured: set url in [repository] on every member";
