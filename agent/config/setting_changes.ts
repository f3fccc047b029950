/** Describes a setting whose value in the file differs from the one that the agent uses. */
import { agentControl } from "./agent_control.ts";
import { type Effect, formatValue, type Value } from "./config_key.ts";
import { displayName, findSetting } from "./config_schema.ts";

export interface SettingChange {
  /** `section.key` */
  readonly key: string;
  /** Null if unset. Both values are null for a secret. */
  readonly from: Value | null;
  readonly to: Value | null;
  /** An `Effect`, or a name that only a newer agent knows. */
  readonly effect: string;
}

const effectTexts: Readonly<Record<Effect, string>> = {
  now: "effective immediately",
  when_refused: "effective when MySQL rejects the current password",
  next_change: "effective at the next leader change",
  next_promotion: "effective at this node's next promotion",
  next_round: "effective after the current interval",
  next_job: "effective for the next job",
  restart: "effective after an agent restart",
};

export function effectOf(path: string): Effect {
  return findSetting(path)?.effect ?? "restart";
}

/** `log.level: "INFO" -> "DEBUG", effective immediately`. */
export function describeSettingChange({ key, from, to, effect }: SettingChange): string {
  const shown = (value: Value | null) =>
    value === null ? "unset" : formatValue(value, findSetting(key));
  const what = from === null && to === null ? "changed" : `${shown(from)} -> ${shown(to)}`;
  return `${displayName(key)}: ${what}, ${describeSettingEffect(effect)}`;
}

export function describeSettingEffect(effect: string): string {
  return new Map(Object.entries(effectTexts)).get(effect) ?? effect;
}

/** The advice to restart the agent; null if no change needs a restart. */
export function describeWaiting(changes: readonly SettingChange[]): string | null {
  const waiting = changes.filter(({ effect }) => effect === "restart").length;
  if (waiting === 0) return null;
  const what = waiting === 1 ? "1 setting needs" : `${waiting} settings need`;
  return `${what} an agent restart: ${agentControl().restart}`;
}
