/** The configuration section [verify]. */
import { scheduleProblem } from "./schedule.ts";
import { ms, text } from "./config_key.ts";
import type { RuleFinding, RuleInput } from "./config_rules.ts";
import { lagMsMax } from "../schemas/verify.ts";

const cron = 'a cron expression such as "0 3 * * 6", or "" for never';
const zone = 'a time zone such as "UTC" or "Europe/Berlin"';

export const verify = {
  schedule: text("schedule", "", cron).reload().shared().doc("Cron schedule of `cluster verify`."),
  timeZone: text("time-zone", "UTC", zone).reload().shared().doc("Zone of the schedule."),
  maxLagMs: ms("max-lag", 1_000, [1, lagMsMax]).reload("next_job").shared()
    .doc("Replica lag at which it waits."),
};

export function* verifyRules({ config }: RuleInput): Iterable<RuleFinding> {
  const { schedule, timeZone } = config.verify;
  const problem = (key: string, expected: string): RuleFinding => {
    return { severity: "problem", key, among: [key], sentence: `${key} must be ${expected}` };
  };
  // The default needs no check, which would load the time zone database.
  if (schedule === "" && timeZone === "UTC") return;
  if (timeZone === "" || scheduleProblem({ cron: "0 0 * * *", timeZone }) !== null) {
    return yield problem("verify.time-zone", zone);
  }
  const reason = scheduleProblem({ cron: schedule, timeZone });
  if (reason !== null) yield problem("verify.schedule", `${cron}: ${reason}`);
}
