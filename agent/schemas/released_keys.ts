/**
 * Translates values to and from their released keys. Only the values that each table names may pass
 * through here, because newer output has keys such as `message` of its own.
 */
import { isRecord } from "../../lib/json.ts";

/** Of the assessment, the history and findings. */
const releasedKeys = {
  blocker: "hindrance",
  downtime: "writesAway",
  downtimeMs: "awayMs",
  message: "sentence",
  unreachable: "silent",
  unreachableMs: "silentMs",
  warning: "doubt",
} as const;

/** Of the node status, jobs and the other RPC results that `methods.ts` marks as `renamed`. */
const resultKeys = {
  downtime: "away",
  ineligible: "unfit",
  message: "sentence",
  messages: "sentences",
  tolerance: "margin",
  warnings: "troubles",
} as const;

type Keys = Readonly<Record<string, string>>;
type Inverse<Names extends Keys> = { [Key in keyof Names as Names[Key]]: Key };

type Renamed<T, Names> = T extends readonly (infer Item)[] ? readonly Renamed<Item, Names>[]
  : T extends object ? {
      [Key in keyof T as Key extends keyof Names ? Names[Key] & string : Key]: Key extends "reasons"
        ? T[Key]
        : Renamed<T[Key], Names>;
    }
  : T;

export type Released<T> = Renamed<T, typeof releasedKeys>;
export type Decoded<T> = Renamed<T, Inverse<typeof resultKeys>>;

export const [toReleased, fromReleased] = translators(releasedKeys);
export const [encodeKeys, decodeKeys] = translators(resultKeys);

function translators<Names extends Keys>(names: Names) {
  const released = new Map(Object.entries(names));
  const internal = new Map([...released].map(([key, name]) => [name, key]));
  return [
    <T>(value: T) => rename(value, released) as Renamed<T, Names>,
    <T>(value: T) => rename(value, internal) as Renamed<T, Inverse<Names>>,
  ] as const;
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
