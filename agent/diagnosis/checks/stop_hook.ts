/** The systemd drop-in that turns a stop of the primary's MySQL into a switchover. Pure. */
import { passed, type Result } from "../registry/finding.ts";

export interface StopHookFacts {
  /** With ".service". */
  readonly unit: string;
  /** The unit's ExecStop commands, in the order in which they run. */
  readonly commands: readonly string[];
  /** TimeoutStopSec, if it is below a minute. */
  readonly shortTimeoutSeconds?: number;
  /** `doctor --fix` keeps an edited file. */
  readonly isEdited?: boolean;
  /** The check ran without root, which `doctor --fix` needs for the hook. */
  readonly lacksRoot?: boolean;
  /** Absent if the hook has passed its test, or could not be tested. */
  readonly failure?: StopHookFailure;
}

export interface StopHookFailure {
  readonly reason: string;
  /** Null if `doctor --fix` corrects it, by writing the hook again. */
  readonly fix: string | null;
}

/** The same name as in the package, so that a file in /etc replaces the packaged one. */
export function stopHookPath(unit: string): string {
  return `/etc/systemd/system/${unit}.d/xenon-switchover.conf`;
}

/** `program` is the command that runs xenon. */
export function stopHookText(program: readonly string[], configPath: string): string {
  // systemd also runs ExecStop after a crash, without a main process. "+" runs it as root, "-" ignores failure.
  const script =
    '[ -z "$$MAINPID" ] || [ ! -e "$$0" ] || exec "$$@" --config "$$0" mysql prestop "$$MAINPID"';
  return [
    "# Switches over before the primary's MySQL stops.",
    "[Service]",
    `ExecStop=-+/bin/sh -c '${script}' \\`,
    `  ${[configPath, ...program].map(quoted).join(" ")}`,
    "",
  ].join("\n");
}

/** Whether this is the text of `stopHookText` for some program and configuration. */
export function isPlainStopHook(text: string): boolean {
  const words = /^ {2}".*\n$/m;
  return text.replace(words, "") === stopHookText([], "").replace(words, "");
}

/** The configuration and the program in the text of a hook; empty for another text. */
export function stopHookWords(text: string): readonly string[] {
  const line = /^ {2}".*" ".*"$/m.exec(text)?.[0] ?? "";
  return (line.match(/"(?:[^"\\]|\\["\\])*"/g) ?? [])
    .map((word) => word.slice(1, -1).replace(/\\(.)/g, "$1").replace(/([%$])\1/g, "$1"));
}

/** A command line for a unit file. */
export function unitWords(words: readonly string[]): string {
  return words.map((word) => /^[\w/.-]+$/.test(word) ? word : quoted(word)).join(" ");
}

function quoted(word: string): string {
  return JSON.stringify(word).replace(/[%$]/g, "$&$&");
}

/** Whether `doctor --fix` must install the hook for this configuration file. */
export function lacksStopHook({ commands, failure }: StopHookFacts, configPath: string): boolean {
  if (failure?.fix === null) return true;
  const name = configPath.replace(/^(\.*\/)+/, "");
  return !commands.some((command) => isHook(command) && command.includes(name));
}

function isHook(command: string): boolean {
  return command.includes("mysql prestop");
}

/** A switchover drains the clients, and may then wait for its successor. */
const switchoverSeconds = 30;
const doctorFix = "xenon doctor --fix";

export function checkStopHook(facts: StopHookFacts): Result {
  const { unit, commands, failure, shortTimeoutSeconds = Infinity } = facts;
  const command = facts.isEdited
    ? `this, which discards the edited hook: rm ${stopHookPath(unit)} && ${doctorFix}`
    : doctorFix;
  const rewrite = facts.lacksRoot ? `as root ${command}` : command;
  const failed = (fix: string, cause = "") => ({
    about: unit,
    message: `a stop, restart or package upgrade of ${unit} on the primary does not switch over ` +
      `first, and can lose commits that clients saw succeed${cause && `, because ${cause}`}`,
    fix: fix === doctorFix && rewrite !== doctorFix
      ? `run ${rewrite}`
      : fix.replace(doctorFix, () => rewrite),
  });
  const place = commands.findIndex(isHook);
  if (place < 0) return failed(doctorFix);
  if (place > 0) {
    return failed(
      `move the ExecStop of ${unit} that runs before xenon's into a drop-in that sorts after xenon-switchover.conf`,
    );
  }
  if (failure !== undefined) return failed(failure.fix ?? doctorFix, failure.reason);
  if (shortTimeoutSeconds >= switchoverSeconds) {
    return passed(`a stop of ${unit} switches over first`, unit);
  }
  return {
    about: unit,
    message: `systemd ends the stop hook of ${unit} after ${shortTimeoutSeconds} s, and a ` +
      "switchover can take longer",
    fix: `set TimeoutStopSec=90 or more in [Service] (systemctl edit ${unit})`,
  };
}
