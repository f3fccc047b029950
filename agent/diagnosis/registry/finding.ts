/** The one result type of checks, which doctor, status, `cluster add` and init share. */
import type { Severity } from "../../schemas/checks.ts";
import { type CheckName, checks, severityOf } from "./checks.ts";
import type { AdvisedCommand } from "./commands.ts";

export interface Finding<Name extends string = CheckName> {
  readonly name: Name;
  /** What was found, and its impact. */
  readonly message: string;
  /** What to change or run. */
  readonly fix?: string | null;
  /** The command or the statements that `fix` recommends, to run on this node. */
  readonly command?: AdvisedCommand;
  readonly sql?: string;
  /** Overrides the severity in the registry. */
  readonly severity?: Severity;
  /** The variable, key, file or program concerned. */
  readonly about?: string;
  /** The member that this node could not replicate from. */
  readonly source?: string;
  /** The fix needs a MySQL restart. */
  readonly restart?: boolean;
  /** What `xenon doctor --fix` can apply. */
  readonly autoFix?: SettingFix | null;
  /**
   * Delays the declared effect on elections until this clock time, for example during a change that
   * an operator makes node by node. Infinity exempts a harmless case.
   */
  readonly countsAt?: number;
}

/** A function is called for each status, so that its advice fits the state at that moment. */
export type Findings = readonly Finding[] | (() => readonly Finding[]);

export type SettingFix =
  | { readonly kind: "statement"; readonly sql: string }
  | { readonly kind: "line"; readonly name: string; readonly value: string };

/** A finding whose name the caller adds. */
export type Result = Omit<Finding, "name">;

export function passed(message: string, about = ""): Result {
  return { severity: "good", message, about };
}

/** The message and the fix on one line, for status, logs and refusals. */
export function describe({ message, fix }: Result): string {
  return fix ? `${message}: ${fix}` : message;
}

/** The declared remedy, as the fields of a finding. */
export function remedyOf(name: CheckName): { fix: string; command?: AdvisedCommand } {
  const { remedy: fix, command } = checks[name];
  return { fix, ...command && { command } };
}

/** A finding with the declared remedy. */
export function failedCheck(name: CheckName, message: string): Finding {
  return { name, message, ...remedyOf(name) };
}

/** A finding as it appears in JSON. Its name may come from a newer agent. */
export function toJson({ name, message, ...rest }: Finding<string>) {
  const { severity = severityOf(name), about = "", fix = null, restart = false } = rest;
  return { severity, name, about, sentence: message, fix, restart };
}
