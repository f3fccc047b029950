/**
 * Translates the assessment, the history and findings to and from their released keys. Other values
 * must not pass through here, because newer output has keys such as `message` of its own.
 */
import { isRecord } from "../../../lib/json.ts";

const releasedKeys = {
  blocker: "hindrance",
  downtime: "writesAway",
  downtimeMs: "awayMs",
  message: "sentence",
  unreachable: "silent",
  unreachableMs: "silentMs",
  warning: "doubt",
} as const;

type ReleasedKeys = typeof releasedKeys;
type InternalKeys = { [Key in keyof ReleasedKeys as ReleasedKeys[Key]]: Key };

type Renamed<T, Names> = T extends readonly (infer Item)[] ? readonly Renamed<Item, Names>[]
  : T extends object ? {
      [Key in keyof T as Key extends keyof Names ? Names[Key] & string : Key]: Key extends "reasons"
        ? T[Key]
        : Renamed<T[Key], Names>;
    }
  : T;

export type Released<T> = Renamed<T, ReleasedKeys>;

const released = new Map(Object.entries(releasedKeys));
const internal = new Map([...released].map(([key, name]) => [name, key]));

export function toReleased<T>(value: T): Released<T> {
  return rename(value, released) as Released<T>;
}

export function fromReleased<T>(value: T): Renamed<T, InternalKeys> {
  return rename(value, internal) as Renamed<T, InternalKeys>;
}

/** Keeps the order of the keys. `reasons` always have their released form; see `chain`. */
function rename(value: unknown, names: ReadonlyMap<string, string>): unknown {
  if (Array.isArray(value)) return value.map((item) => rename(item, names));
  if (!isRecord(value)) return value;
  return Object.fromEntries(
    Object.entries(value).map(([key, field]) => [
      names.get(key) ?? key,
      key === "reasons" ? field : rename(field, names),
    ]),
  );
}
