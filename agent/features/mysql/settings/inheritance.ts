/** Which of the last primary's variables a member takes over, and which were changed on purpose. */
import { inheritedVariables, type ResultValues } from "../../../../mysql/variables/results.ts";
import type { Inheritance } from "../../../schemas/settings.ts";

export interface OwnReading extends ResultValues {
  readonly serverUuid: string;
  readonly run: string;
}

/** The value, with what SYSTEM means on that host. */
export function meaningOf({ values, zone }: ResultValues, name: string): string | undefined {
  const value = values[name];
  return name === "time_zone" && value === "SYSTEM" ? `SYSTEM (${zone.offsets})` : value;
}

/** A variable that one of the servers lacks does not differ. */
export function differing(own: ResultValues, other: ResultValues): readonly string[] {
  return inheritedVariables.filter((name) => {
    if (!(name in own.values && name in other.values)) return false;
    // With an increment of 1, the offset has no effect.
    if (name === "auto_increment_offset" && other.values.auto_increment_increment === "1") {
      return false;
    }
    const isSystem = name === "time_zone" && other.values[name] === "SYSTEM";
    return isSystem
      ? own.zone.offsets !== other.zone.offsets
      : own.values[name] !== other.values[name];
  });
}

/**
 * A change of this server's value is an operator's, unless a restart has only discarded a SET GLOBAL.
 * `setAtRuntime` is needed for the first reading of a mysqld process.
 */
export function withOwn(
  record: Inheritance,
  own: OwnReading,
  setAtRuntime: readonly string[],
): Inheritance {
  const before = record.own?.serverUuid === own.serverUuid ? record.own : null;
  const isSameRun = before?.run === own.run;
  const changed = new Set(before === null ? [] : record.changed);
  const atStart = isSameRun
    ? { ...record.atStart }
    : Object.fromEntries(setAtRuntime.map((name) => [name, null]));
  for (const name of inheritedVariables) {
    const old = before === null ? undefined : meaningOf(before, name);
    const value = meaningOf(own, name);
    if (old === undefined || old === value) continue;
    if (isSameRun && !(name in atStart)) atStart[name] = old;
    const isDiscarded = !isSameRun && [null, value].includes(record.atStart[name]);
    if (isDiscarded) changed.delete(name);
    else changed.add(name);
  }
  return { ...record, own, atStart, changed: [...changed] };
}

/** A change on the primary supersedes an earlier one on this server. */
export function withPrimary(
  record: Inheritance,
  primary: NonNullable<Inheritance["primary"]>,
): Inheritance {
  const { own, primary: before } = record;
  const unlike = own === null ? [] : differing(own, primary);
  const changed = record.changed.filter((name) =>
    unlike.includes(name) && before !== null && meaningOf(before, name) === meaningOf(primary, name)
  );
  return { ...record, primary, changed };
}

/** While its time_zone only substitutes for a zone that it lacks, a primary passes on that zone. */
export function asPrimary(record: Inheritance, id: string, own: ResultValues): Inheritance {
  const { substitute = null, primary: before } = record;
  const zoned = before !== null && own.values.time_zone === substitute ? before : own;
  const { time_zone } = zoned.values;
  const values = { ...own.values, ...time_zone !== undefined && { time_zone } };
  const primary = { id, values, zone: zoned.zone };
  return { ...record, primary, changed: [], substitute: zoned === own ? null : substitute };
}

export interface Promotion {
  readonly self: string;
  /** In a requested switchover, the values of the other replicas that vote. Null in a failover. */
  readonly replicas: readonly ResultValues[] | null;
  /** The variables of `cluster set`. */
  readonly listed: readonly string[];
  /** Those of master-sysvars and slave-sysvars. */
  readonly byRole: readonly string[];
}

/**
 * An operator's change stays if it is evidently meant for the primary: it was made by `cluster set`, on
 * the last primary itself, or on all replicas before a switchover.
 */
export function planInheritance(
  { own, primary, changed }: Inheritance,
  { self, replicas, listed, byRole }: Promotion,
): { readonly taken: readonly string[]; readonly kept: readonly string[] } {
  if (own === null || primary === null) return { taken: [], kept: [] };
  const names = differing(own, primary).filter((name) => !byRole.includes(name));
  const kept = names.filter((name) =>
    changed.includes(name) && (listed.includes(name) || primary.id === self ||
      replicas?.every((other) => meaningOf(other, name) === meaningOf(own, name)))
  );
  return { taken: names.filter((name) => !kept.includes(name)), kept };
}
