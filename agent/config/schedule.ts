/** Cron schedules with a time zone. A run that was missed while the cluster was down runs once afterwards. */
import { Cron } from "croner";

export interface Schedule {
  /** Empty means never. */
  readonly cron: string;
  readonly timeZone: string;
}

/** Null if the schedule is valid. */
export function scheduleProblem(schedule: Schedule): string | null {
  if (schedule.cron === "") return null;
  // The library would also accept a date here.
  if (schedule.cron.includes(":")) return "it is not a cron expression";
  try {
    return nextRun(schedule, 0) === null ? "it never matches" : null;
  } catch (error) {
    return (error as Error).message.replace(/^Cron\w+: /, "");
  }
}

/** The library reads the first of six fields as seconds, while other schedulers add the year at the end. */
export function scheduleWarning({ cron }: Schedule): string | null {
  const fields = cron.trim().split(/\s+/);
  if (fields.length <= 5) return null;
  const [second, minute, hour] = fields;
  return `has ${fields.length} fields, so it runs at second ${second}, minute ${minute}, hour ${hour}: ` +
    "use five fields (minute, hour, day, month, weekday)";
}

export function nextRun({ cron, timeZone }: Schedule, after: number): number | null {
  if (cron === "") return null;
  // A named zone loads the time zone database.
  const zone = timeZone === "UTC" ? { utcOffset: 0 } : { timezone: timeZone };
  return new Cron(cron, zone).nextRun(new Date(after))?.getTime() ?? null;
}

/** The newest scheduled time in (`last`, `now`]; null if there is none. */
export function dueRun(schedule: Schedule, last: number, now: number): number | null {
  const isDue = (at: number | null): at is number => at !== null && at <= now;
  if (!isDue(nextRun(schedule, last))) return null;
  // Widening the window keeps the search short for a frequent schedule after a long pause.
  for (let windowMs = 1_000;; windowMs *= 4) {
    let due: number | null = null;
    let next = nextRun(schedule, Math.max(last, now - windowMs));
    for (; isDue(next) && next > (due ?? 0); next = nextRun(schedule, next)) due = next;
    if (due !== null) return due;
  }
}
