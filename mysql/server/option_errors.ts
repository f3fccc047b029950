/**
 * Finds options that would stop the next start of mysqld. `mysqld --validate-config` cannot do this:
 * it rejects the options of installed plugins, and before 8.0.16 it starts InnoDB.
 */

export interface OptionSources {
  /** The dashed names in the option files, except those with the prefix "loose". */
  readonly written: readonly string[];
  /** The output of `mysqld --verbose --help`. */
  readonly help: { readonly stdoutTail: string; readonly stderrTail: string };
  /** The names of the running server's variables and plugins. */
  readonly running: readonly string[];
}

/** Never includes a value, which may be a secret. */
export interface OptionError {
  readonly kind: "unknown" | "value";
  readonly option: string;
}

const modifier = /^(?:(?:skip|disable|enable|maximum)-)?(?:plugin-)?/;
const invalidValue =
  /Error while setting value '.*' to '(.+?)'|option '--(.+?)' (?:requires|cannot take) an argument/g;

export function optionErrors({ written, help, running }: OptionSources): readonly OptionError[] {
  const invalid = [...help.stderrTail.matchAll(invalidValue)].map(([, one, other]) =>
    dashed(one ?? other ?? "")
  );
  const listed = help.stdoutTail.match(/(?<=^ {2}(?:-., )?--)[\w-]+/gm) ?? [];
  const known = new Set([...listed, ...running].map(dashed));
  // A dot marks the variable of a component or of a named key cache.
  const unknown = listed.length === 0 || invalid.length > 0
    ? []
    : written.filter((name) =>
      !name.includes(".") && !known.has(name) && !known.has(name.replace(modifier, ""))
    );
  return [
    ...[...new Set(invalid)].map((option) => ({ kind: "value" as const, option })),
    ...unknown.map((option) => ({ kind: "unknown" as const, option })),
  ];
}

function dashed(name: string): string {
  return name.toLowerCase().replaceAll("_", "-");
}
