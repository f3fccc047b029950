/** The systemd drop-in that turns a stop of the primary's MySQL into a switchover. Pure. */
import { passed, type Result } from "../registry/finding.ts";

export interface StopHookFacts {
  /** With ".service". */
  readonly unit: string;
  /** The unit's ExecStop commands, in the order in which they run. */
  readonly commands: readonly string[];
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

/** A command line for a unit file. */
export function unitWords(words: readonly string[]): string {
  return words.map((word) => /^[\w/.-]+$/.test(word) ? word : quoted(word)).join(" ");
}

function quoted(word: string): string {
  return JSON.stringify(word).replace(/[%$]/g, "$&$&");
}

/** Whether `doctor --fix` must install the hook for this configuration file. */
export function lacksStopHook({ commands }: StopHookFacts, configPath: string): boolean {
  const name = configPath.replace(/^(\.*\/)+/, "");
  return !commands.some((command) => isHook(command) && command.includes(name));
}

function isHook(command: string): boolean {
  return command.includes("mysql prestop");
}

export function checkStopHook({ unit, commands }: StopHookFacts): Result {
  const place = commands.findIndex(isHook);
  if (place === 0) return passed(`a stop of ${unit} switches over first`, unit);
  const message = `a stop, restart or package upgrade of ${unit} on the primary does not switch ` +
    "over first, and can lose commits that clients saw succeed";
  const fix = place < 0
    ? "xenon doctor --fix"
    : `move the ExecStop of ${unit} that runs before xenon's into a drop-in that sorts after xenon-switchover.conf`;
  return { about: unit, message, fix };
}
