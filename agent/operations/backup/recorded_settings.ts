/** The settings that the repository records, unencrypted, for the recovery of a lost cluster. */
import { formatVariables } from "../../../mysql/sql/cluster_variables.ts";
import type { Value } from "../../config/config_key.ts";
import type { Config } from "../../config/config_shape.ts";

type Recorded = Pick<Config, "mysql" | "replication" | "repository">;
type Settings = Readonly<Record<string, Value>>;

/** With the default retention, a recovered cluster would delete backups that the lost one kept. */
const readers: Readonly<Record<string, (config: Recorded) => Value>> = {
  "mysql.variables": ({ mysql }) => formatVariables(mysql.variables).join(";"),
  "replication.user": ({ replication }) => replication.user,
  "repository.schedule": ({ repository }) => repository.schedule,
  "repository.drill-schedule": ({ repository }) => repository.drillSchedule,
  "repository.time-zone": ({ repository }) => repository.timeZone,
  "repository.keep-count": ({ repository }) => repository.keepCount,
  "repository.keep-days": ({ repository }) => repository.keepDays,
  "repository.keep-months": ({ repository }) => repository.keepMonths,
  "repository.archive-interval": ({ repository }) => repository.archiveIntervalMs,
  "repository.hold-limit-mb": ({ repository }) => repository.holdMegabytes,
  "repository.bandwidth-mb": ({ repository }) => repository.bandwidthMegabytes,
};

export function recordedSettings(config: Recorded): Settings {
  const inherited = Object.entries(readers).map(([key, read]) => [key, read(config)]);
  // A recovery has its own account. A staging copy replaces the password of this one.
  return { ...Object.fromEntries(inherited), "mysql.admin": config.mysql.admin };
}

/** Whoever can write to the repository must not be able to configure a command. */
export function acceptedSettings(recorded: Settings): Settings {
  // An empty schedule means never, unlike the default.
  return Object.fromEntries(
    Object.entries(recorded).filter(([key, value]) =>
      Object.hasOwn(readers, key) && (value !== "" || key.endsWith("schedule"))
    ),
  );
}
