/** The building blocks for declaring a configuration key. The keys are in config_schema.ts. */
import * as v from "valibot";
import { hasControl } from "../../mysql/sql/quote.ts";
import { splitList } from "../../lib/text.ts";
import { formatQuantity, parseQuantity, type Unit, units } from "../../lib/units.ts";

/**
 * A value as RPC and JSON have it: a duration or size is a number, and a list is one string.
 */
export type Value = string | number | boolean;

/** When a running agent applies a changed value. */
export type Effect =
  | "now"
  | "when_refused"
  | "next_change"
  | "next_promotion"
  | "next_round"
  | "next_job"
  | "restart";

export interface KeySpec {
  readonly name: string;
  readonly shape: v.GenericSchema<unknown, unknown>;
  /** Describes a valid value, for error messages. */
  readonly wanted: string;
  /** The default; null if the key is unset by default. */
  readonly fallback: Value | null;
  /** The default, or a sample value for config.example.toml. */
  readonly example: Value;
  readonly effect: Effect;
  readonly doc: string;
  /** The unit of a duration or size. */
  readonly unit?: Unit;
  /** A smaller bare number was probably meant in another unit. */
  readonly plausibleMin?: number;
  /** Splits the value of a list. */
  readonly split?: (text: string) => readonly string[];
  readonly alias?: string;
  readonly shared?: true;
  readonly secret?: true;
  readonly derived?: true;
}

/** One key. `T` is the type of its field in `Config`. */
export class Key<T> {
  constructor(readonly spec: KeySpec, readonly convert: (value: Value | null) => T) {}

  /** The reference table shows the first sentence, and config.example.toml all of them. */
  doc(...messages: string[]): Key<T> {
    return this.#with({ doc: messages.join(" ") });
  }

  /** A reload applies the key. Code must then read it at each use, and keep no copy. */
  reload(effect: Effect = "now"): Key<T> {
    return this.#with({ effect });
  }

  /**
   * `config set` may write the key from another host. Never use this for a program, file, account
   * or host address: the agent reads and runs those as root.
   */
  shared(): Key<T> {
    return this.#with({ shared: true });
  }

  /** The value never appears in output. */
  secret(): Key<T> {
    return this.#with({ secret: true });
  }

  /** A second name. Files may use either; RPC and JSON output use this one. */
  alias(alias: string): Key<T> {
    return this.#with({ alias });
  }

  /** config_shape.ts may compute another value for the field, which `config show` then reports. */
  derived(): Key<T> {
    return this.#with({ derived: true });
  }

  /** The field is null if the key is unset or empty. The declared default is only a sample. */
  optional(): Key<T | null> {
    const convert = (value: Value | null) =>
      value === null || value === "" ? null : this.convert(value);
    return new Key({ ...this.spec, fallback: null }, convert);
  }

  /** Warns about a bare number below this value. */
  plausibleFrom(plausibleMin: number): Key<T> {
    return this.#with({ plausibleMin });
  }

  /** Narrows the valid values, which are passed as text. */
  accepts(valid: (text: string) => boolean, wanted = this.spec.wanted): Key<T> {
    return this.#with({
      shape: v.pipe(this.spec.shape, v.check((text) => valid(String(text)))),
      wanted,
    });
  }

  /** Converts the value for the field in `Config`. */
  map<U>(convert: (value: T) => U): Key<U> {
    return new Key(this.spec, (value) => convert(this.convert(value)));
  }

  #with(changes: Partial<KeySpec>): Key<T> {
    return new Key({ ...this.spec, ...changes }, this.convert);
  }
}

/** A key with a schema of its own, whose output has the type of the default. */
export function key<T extends Value>(
  name: string,
  fallback: T,
  type: Pick<KeySpec, "shape" | "wanted" | "unit" | "split">,
): Key<T> {
  const spec = { name, ...type, fallback, example: fallback, doc: "" };
  return new Key({ ...spec, effect: "restart" }, (value) => value as T);
}

const plainText = v.pipe(v.string(), v.maxLength(4096), v.check((text) => !hasControl(text)));

export function text(name: string, fallback: string, wanted: string): Key<string> {
  return key(name, fallback, { shape: plainText, wanted });
}

/** An array of strings, or one string with separators. It is empty by default. */
export function list(
  name: string,
  wanted: string,
  { split = splitList, separator = ", " } = {},
): Key<readonly string[]> {
  const array = v.pipe(v.array(v.string()), v.transform((items) => items.join(separator)));
  const shape = v.pipe(v.union([v.string(), array]), plainText);
  return key<string>(name, "", { shape, wanted, split }).map(split);
}

export function path(name: string, fallback: string): Key<string> {
  return text(name, fallback, 'an absolute path such as "/etc/xenon/file"')
    .accepts((path) => path === "" || path.startsWith("/"));
}

export function password(name: string): Key<string> {
  return text(name, "", "a quoted string").accepts(({ length }) => length <= 256).secret();
}

/** A shell command. The field is null for "nop" or an empty string. */
export function hook(name: string): Key<string | null> {
  return text(name, "nop", 'a command, or "nop" for none').reload("next_change")
    .map((command) => ["", "nop"].includes(command.trim().toLowerCase()) ? null : command);
}

/** A hook's command line may contain a password, so logs and the API do not show it. */
export function isHookName(name: string): boolean {
  return /(?:^|[.-])command$/.test(name);
}

export function flag(name: string, fallback: boolean): Key<boolean> {
  return key(name, fallback, { shape: v.boolean(), wanted: "true or false, without quotes" });
}

type Range = readonly [min: number, max: number, what?: string];

export function count(name: string, fallback: number, [min, max, what]: Range): Key<number> {
  const shape = v.pipe(v.number(), v.integer(), v.minValue(min), v.maxValue(max));
  const wanted = `${what ?? "a whole number"} from ${min} to ${max}`;
  return key(name, fallback, { shape, wanted });
}

/** A duration in milliseconds. The default maximum is one hour. */
export function ms(
  name: string,
  fallback: number,
  [min, max = 3_600_000]: readonly [min: number, max?: number],
): Key<number> {
  return quantity(name, fallback, [min, max, units.ms]);
}

/** A duration or size, with a suffix or as a bare number of the unit. */
export function quantity(
  name: string,
  fallback: number,
  [min, max, unit]: readonly [min: number, max: number, unit: Unit],
): Key<number> {
  const shape = v.pipe(
    v.unknown(),
    v.transform((value): unknown => typeof value === "string" ? parseQuantity(value, unit) : value),
    count(name, fallback, [min, max]).spec.shape,
  );
  const [sample, from, to] = [fallback || 50, min, max].map((amount) =>
    formatQuantity(amount, unit)
  );
  const wanted = `a ${unit.kind} such as "${sample}", from ${from} to ${to} in whole ${unit.name}`;
  return key(name, fallback, { shape, wanted, unit }).plausibleFrom(Math.min(1000, fallback / 10));
}

/** A size that is passed to a MySQL tool. Spellings that the tool rejects become whole MB. */
export function toolSize(name: string, fallback: string): Key<string> {
  const native = /^[1-9]\d{0,8}[KMGT]?B?$/i;
  const convert = (size: string) =>
    native.test(size) ? size : `${Math.round(parseQuantity(size, units.megabytes) ?? 0)}MB`;
  const shape = v.pipe(v.string(), v.transform(convert), v.regex(native));
  return key(name, fallback, { shape, wanted: 'a size such as "512MB" or "2GB"' });
}

export function port(name: string, fallback: number): Key<number> {
  return count(name, fallback, [1, 65_535, "a port"]);
}

/** One of a list of words, matched without regard to case. */
export function choice<const T extends string>(
  name: string,
  fallback: NoInfer<T>,
  words: readonly T[],
): Key<T> {
  const find = (text: string) => words.find((word) => word.toLowerCase() === text.toLowerCase());
  const shape = v.pipe(v.string(), v.transform((text) => find(text) ?? ""), v.nonEmpty());
  const wanted = `one of ${words.map((word) => `"${word}"`).join(", ")}`;
  return key<T>(name, fallback, { shape, wanted });
}

/** A duration or size with its suffix; any other value unchanged. */
export function withUnit(spec: KeySpec | undefined, value: Value): Value {
  return spec?.unit && typeof value === "number" && value !== 0
    ? formatQuantity(value, spec.unit)
    : value;
}

/** The value as TOML, with a suffix or as an array. Without a key, a plain number or string. */
export function formatValue(value: Value, spec?: KeySpec): string {
  if (spec?.split) {
    return `[${spec.split(String(value)).map((item) => formatValue(item)).join(", ")}]`;
  }
  // A JSON string is valid TOML, except that TOML also requires DEL to be escaped.
  return JSON.stringify(withUnit(spec, value)).replaceAll("\u007f", "\\u007f");
}
