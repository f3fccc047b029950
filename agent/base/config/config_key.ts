/** The building blocks for declaring a configuration key. The keys are in config_schema.ts. */
import * as v from "valibot";
import { hasControl } from "../../../mysql/sql/quote.ts";

/** A value as it is written in the file. */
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
  readonly alias?: string;
  readonly shared?: true;
  readonly secret?: true;
  readonly derived?: true;
}

/** One key. `T` is the type of its field in `Config`. */
export class Key<T> {
  constructor(readonly spec: KeySpec, readonly convert: (value: Value | null) => T) {}

  /** The reference table shows the first sentence, and config.example.toml all of them. */
  doc(...sentences: string[]): Key<T> {
    return this.#with({ doc: sentences.join(" ") });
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

  /** The name under which the key was released. Files may use either; RPC and JSON use this one. */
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

  /** Narrows the valid values of a text key. */
  accepts(valid: (text: string) => boolean): Key<T> {
    return this.#with({ shape: v.pipe(this.spec.shape, v.check((text) => valid(String(text)))) });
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
  { shape, wanted }: Pick<KeySpec, "shape" | "wanted">,
): Key<T> {
  const spec = { name, shape, wanted, fallback, example: fallback, doc: "" };
  return new Key({ ...spec, effect: "restart" }, (value) => value as T);
}

export function text(name: string, fallback: string, wanted: string): Key<string> {
  const shape = v.pipe(v.string(), v.maxLength(4096), v.check((text) => !hasControl(text)));
  return key(name, fallback, { shape, wanted });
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
    .map((command) => ["", "nop"].includes(command.trim()) ? null : command);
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
  return count(name, fallback, [min, max, "a whole number of milliseconds"]);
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
