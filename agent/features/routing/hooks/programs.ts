/** Finds the programs of hook commands that this host cannot run, without running the commands. */
import { run } from "../../../../lib/process.ts";
import { quoteShell } from "../../../../lib/text.ts";
import type { Config } from "../../../config/config_shape.ts";
import { type Finding, remedyOf } from "../../../diagnosis/registry/finding.ts";

const other = "config_doubtful";

export type Hook = readonly [key: string, command: string | null, check?: typeof other];

export function commandsOf({ raft, publish }: Config): readonly Hook[] {
  return [
    ["raft.leader-start-command", raft.leaderStartCommand],
    ["raft.leader-check-command", raft.leaderCheckCommand],
    ["publish.command", publish.command],
    ["raft.leader-stop-command", raft.leaderStopCommand, other],
    ["raft.switchover-check-command", raft.switchoverCheckCommand, other],
  ];
}

/** Only its first step, because an upgrade may install the programs of the later ones. */
export function upgradeHook({ mysql }: Config): Hook {
  const command = mysql.upgradeCommand ?? "";
  const first = uncertain.test(command) ? command : stepsOf(command)[0]?.join(" ");
  return ["mysql.upgrade-command", first ?? null, other];
}

/** Changes when a hook's program is installed, removed or modified. It starts no process. */
export async function programsStamp(config: Config): Promise<string> {
  const directories = Deno.env.get("PATH")?.split(":") ?? [];
  const paths = commandsOf(config).flatMap(([, command]) => filesOf(command ?? ""))
    .flatMap((name) => name.startsWith("/") ? name : directories.map((path) => `${path}/${name}`));
  const stamp = (path: string) =>
    Deno.stat(path).then(({ mode, mtime }) => [path, mode, mtime?.getTime()], () => path);
  return (await Promise.all(paths.map(stamp))).join();
}

export async function checkPrograms(hooks: readonly Hook[]): Promise<readonly Finding[]> {
  const findings: Finding[] = [];
  for (const [about, command, name = "command_missing"] of hooks) {
    const obstacle = await findObstacle(command ?? "");
    if (obstacle === null) continue;
    const [state, fix] = describeObstacle(obstacle);
    findings.push({ name, about, message: `${about} needs ${obstacle.file}, which ${state}`, fix });
  }
  return findings;
}

interface Obstacle {
  /** A word that `search` prints. */
  readonly cause: string;
  readonly file: string;
}

function describeObstacle({ cause, file }: Obstacle): readonly [state: string, fix: string] {
  const path = quoteShell(file);
  switch (cause) {
    case "closed":
      return [
        "the agent's user may not read or execute",
        `use chmod or chown on the file, or on a directory that "namei -l ${path}" lists`,
      ];
    case "noexec":
      return ["is on a file system mounted with noexec", "move it to another, and change that key"];
    case "crlf":
      return ["has Windows line endings", `run: sed -i 's/\\r$//' ${path}`];
    case "interpreter":
      return ["names a missing interpreter", "install that, or correct the script's first line"];
    default:
      return ["is missing on this host", remedyOf("command_missing").fix];
  }
}

/** Stops at a keyword or builtin, such as `if` or `cd`, after which nothing is certain. */
const search = `
fail() { echo "$1 $2"; exit; }
isHidden() {
  local above=\${1%/*}
  while [[ $above = /* && ! -e $above ]]; do above=\${above%/*}; done
  [[ $above = /* && -d $above && ! -x $above ]]
}
while read -r kind name; do
  if [[ $name = /* && ! -e $name ]]; then
    isHidden "$name" || fail missing "$name"
    [[ $kind = sudo ]] || fail closed "$name"
  fi
  [[ $kind = script && ! -r $name ]] && fail closed "$name"
  [[ $kind = program ]] || continue
  case $(type -t -- "$name") in file | "") ;; *) exit ;; esac
  [[ $name = /* ]] && path=$name || path=$(type -P -- "$name")
  [[ -f $path ]] || fail missing "$name"
  if [[ ! -x $path ]]; then
    [[ $(findmnt -n -o OPTIONS -T "$path" | tail -n 1) = *noexec* ]] && fail noexec "$path"
    fail closed "$path"
  fi
  line=; read -r -n 200 line < "$path"
  [[ $line =~ ^#![[:blank:]]*(/usr/bin/env +)?([^-[:blank:]][^[:blank:]]*) ]] || continue
  interpreter=\${BASH_REMATCH[2]}
  # Perl accepts a carriage return after an option, and the shells do not.
  [[ $interpreter = *$'\\r' || $interpreter = /*sh && $line = *$'\\r' ]] && fail crlf "$path"
  type -P -- "$interpreter" > /dev/null || fail interpreter "$path"
done`;

/** Null if all can run, or if that cannot be determined. Arguments may be secret, and are never returned. */
export async function findObstacle(command: string): Promise<Obstacle | null> {
  const stdin = [...requirementsOf(command)].map(({ kind, name }) => `${kind} ${name}\n`).join("");
  if (stdin === "") return null;
  const { stdoutTail } = await run(["bash", "-c", search], { stdin, deadlineMs: 5_000 });
  const [, cause, file = ""] = /^(\w+) (.+)$/m.exec(stdoutTail) ?? [];
  return cause === undefined ? null : { cause, file };
}

/** The programs and scripts that a command names. */
export function filesOf(command: string): readonly string[] {
  return [...requirementsOf(command)].map(({ name }) => name);
}

/** Shell words with their quotes, and separators: `a 'b c'; d` gives `a`, `'b c'`, `;` and `d`. */
const words = /(?:'[^']*'|"(?:\\.|[^"\\])*"|\\.|>&|&>|[^\s;&|'"\\])+|[;&|\n]+/gs;
const separator = /^[;&|\n]/;
/** The first argument of these, apart from options and a duration, is another program. */
const launchers = /(^|\/)(env|nohup|timeout)$/;
const interpreters = /(^|\/)((ba|da)?sh|python[\d.]*|perl|ruby|php|node)$/;
const sudo = /(^|\/)sudo$/;
const harmless = /^(echo|printf|set|true)$/;
/** With these, a missing program may be expected, or a word may not be what it seems. */
const uncertain = /\|\||<<|[`(#]|\$'|\$\{\w*[^\w}]|PATH=/;

interface Requirement {
  /** The agent's user executes a program, and reads a script. Root opens a file after sudo. */
  readonly kind: "program" | "script" | "sudo";
  readonly name: string;
}

function* requirementsOf(command: string): Iterable<Requirement> {
  for (const step of stepsOf(uncertain.test(command) ? firstCommand(command) : command)) {
    let kind: Requirement["kind"] = "program";
    let isFirst = true;
    for (const word of step) {
      const name = word.replace(/^(['"])(.*)\1$/, "$2");
      if (/^(\w+=|exec$|-n$|\d+s?$)/.test(word)) continue;
      if (harmless.test(name)) break;
      if (!/^(\/[\w./+ -]+|\w[\w.+-]*)$/.test(name)) return;
      if (isFirst || name.startsWith("/")) yield { kind, name };
      isFirst = false;
      if (![sudo, interpreters, launchers].some((pattern) => pattern.test(name))) break;
      if (sudo.test(name)) kind = "sudo";
      else if (kind === "program" && interpreters.test(name)) kind = "script";
    }
  }
}

/** The words of each simple command. */
function stepsOf(command: string): readonly (readonly string[])[] {
  const steps: string[][] = [[]];
  for (const [word] of command.replaceAll("\\\n", "").matchAll(words)) {
    if (separator.test(word)) steps.push([]);
    else steps.at(-1)?.push(word);
  }
  return steps.filter((step) => step.length > 0);
}

export interface SudoCall {
  readonly program: string;
  /** Null if only the shell knows them, or if they may contain a password, which sudo would log. */
  readonly args: readonly string[] | null;
}

/** What a command runs with a plain `sudo` or `sudo -n`, up to the first step that may be a condition. */
export function* sudoCallsOf(command: string): Iterable<SudoCall> {
  const isWhole = !uncertain.test(command);
  for (const [first = "", ...rest] of stepsOf(isWhole ? command : firstCommand(command))) {
    if (!sudo.test(first)) {
      if (first.startsWith("/") || harmless.test(first)) continue;
      return;
    }
    const [program = "", ...args] = rest[0] === "-n" ? rest.slice(1) : rest;
    if (!/^[\w/][\w./+-]*$/.test(program)) return;
    const isPlain = isWhole && args.every((word) => /^[\w./:=,@+-]+$/.test(word));
    const hasNoSecret = args.length === 0 || /(^|\/)(ip|arping)$/.test(program);
    yield { program, args: isPlain && hasNoSecret ? args : null };
  }
}

/** The leading plain words of a command without alternatives or functions. */
function firstCommand(command: string): string {
  return /\|\|(?! *exit [1-9])|\(\s*\)/.test(command)
    ? ""
    : /^\s*([\w./-]+ +)*/.exec(command)?.[0] ?? "";
}
