/** Checks of the settings and versions of xenon and MySQL, also between members. */
import { previousRelease } from "../../schemas/previous_release.ts";
import { commands } from "./commands.ts";
import type { Check } from "./declaration.ts";

export const settingChecks = {
  config_missing: {
    severity: "warning",
    title: "There is no configuration file",
    election: "unreported",
    remedy: 'create one with "xenon init"',
  },
  config_wrong: {
    severity: "error",
    title: "The agent would not start with this configuration",
    election: "unreported",
    remedy: "correct the key that the message names",
  },
  config_doubtful: {
    severity: "warning",
    title: "A setting has no effect, or looks like a mistake",
    election: "ignored",
    remedy: "correct or remove the key that the message names",
  },
  setting: {
    severity: "warning",
    title: "A MySQL variable should be changed",
    election: "unreported",
    remedy: 'change it as the message says, or run "xenon doctor --fix"',
  },
  server_unfit: {
    severity: "error",
    title: "MySQL does not meet a requirement for membership",
    election: "unhealthy",
    remedy: "change the setting that the message names",
  },
  option_invalid: {
    severity: "error",
    title: "An option in my.cnf would stop the next start of MySQL",
    election: "unhealthy",
    traits: ["preventsStart", "preventsJoin"],
    remedy: "correct the option, and start MySQL if it is down",
    command: commands.startMysql,
  },
  start_failed: {
    severity: "error",
    title: "The last start of MySQL failed",
    election: "unhealthy",
    traits: ["preventsStart"],
    remedy: "correct what MySQL's error log or systemd reports, and start MySQL",
    command: commands.startMysql,
  },
  start_unsafe: {
    severity: "warning",
    title: "MySQL could restart writable, or with unsafe replication",
    details: "See [A safe start](requirements.md#a-safe-start).",
    election: "ignored",
    remedy: "remove the persisted variable, option or statement that the message names",
  },
  server_id_twice: {
    severity: "error",
    title: "Two members have the same server_id",
    election: "unhealthy",
    remedy: "set a unique server_id in my.cnf, and restart MySQL",
  },
  server_uuid_twice: {
    severity: "error",
    title: "Two members have the same server_uuid",
    election: "unhealthy",
    remedy: "stop MySQL on one of them, delete auto.cnf, and start it again",
  },
  settings_differ: {
    severity: "error",
    title: "A setting that must match on all members differs",
    details: "That covers `[vip]`, timing, versions and `lower_case_table_names`. It affects " +
      "elections after 5 minutes, and never for timing.",
    election: "unhealthy",
    remedy: "use the same value on all members",
  },
  setting_differs: {
    severity: "warning",
    title: "A global variable differs between members",
    details: "After a failover, the former primary may have the intended value.",
    election: "ignored",
    remedy: 'set one value with "xenon cluster set"',
    command: commands.setVariable("NAME", "VALUE"),
  },
  variable_not_set: {
    severity: "warning",
    title: "A variable does not have the value of xenon cluster set",
    details: "It was changed by hand, or this server rejects it.",
    election: "ignored",
    remedy: 'set or reset it with "xenon cluster set"',
    command: commands.setVariable("NAME", "VALUE"),
  },
  objects_differ: {
    severity: "warning",
    title: "An account, definition or component differs from the primary's",
    details: "See [accounts, definitions and components](../objects.md) for other differences.",
    election: "ignored",
    remedy: 'run "xenon doctor --fix" to create what is missing',
    command: commands.doctorFix,
  },
  objects_not_compared: {
    severity: "note",
    title: "Not all objects could be compared with the primary's",
    election: "ignored",
    remedy: 'run "xenon doctor"',
  },
  older_than_leader: {
    severity: "warning",
    title: "MySQL is of an older series than on the primary",
    election: "avoided",
    remedy: "upgrade this server next",
  },
  newer_than_others: {
    severity: "warning",
    title: "MySQL is of a newer series than on other replicas",
    election: "avoided",
    traits: ["preventsSwitchover"],
    remedy: "upgrade the other replicas",
  },
  agent_older: {
    severity: "error",
    title: `A member runs a release of xenon before ${previousRelease}`,
    election: "unreported",
    remedy: `install ${previousRelease} on it first`,
  },
  agent_versions_differ: {
    severity: "note",
    title: "The agents and this program are not all of one version",
    election: "unreported",
    remedy:
      "finish the upgrade: install the same version on every host, and restart the agents that still run another",
  },
} satisfies Record<string, Check>;
