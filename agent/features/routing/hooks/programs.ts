/** Finds the programs of hook commands that this host lacks, without running the commands. */
import { run } from "../../../../lib/process.ts";
import type { Config } from "../../../config/config_shape.ts";
import { type Finding, remedyOf } from "../../../diagnosis/registry/finding.ts";

function commandsOf({ raft, publish }: Config) {
  const other = "config_doubtful";
  return [
    ["raft.leader-start-command", raft.leaderStartCommand],
    ["raft.leader-check-command", raft.leaderCheckCommand],
    ["publish.command", publish.command],
    ["raft.leader-stop-command", raft.leaderStopCommand, other],
    ["raft.switchover-check-command", raft.switchoverCheckCommand, other],
  ] as const;
}

/** Changes when a hook's program is installed, removed or modified. It starts no process. */
export async function programsStamp(config: Config): Promise<string> {
  const directories = Deno.env.get("PATH")?.split(":") ?? [];
  const paths = commandsOf(config).flatMap(([, command]) => [...requirementsOf(command ?? "")])
    .map((line) => line.replace(/^\w+ /, "").trimEnd())
    .flatMap((name) => name.startsWith("/") ? name : directories.map((path) => `${path}/${name}`));
  const stamp = (path: string) =>
    Deno.stat(path).then(({ mode, mtime }) => [path, mode, mtime?.getTime()], () => path);
  return (await Promise.all(paths.map(stamp))).join();
}

export async function checkPrograms(config: Config): Promise<readonly Finding[]> {
  const findings: Finding[] = [];
  for (const [about, command, name = "command_missing"] of commandsOf(config)) {
    const program = await missingProgram(command ?? "");
    if (program === "") continue;
    const message = `${about} needs ${program}, which is missing or not executable on this host`;
    findings.push({ name, about, message, ...remedyOf("command_missing") });
  }
  return findings;
}

/** Stops at a keyword or builtin, such as `if` or `cd`, after which nothing is certain. */
const search = `
while read -r kind name; do
  if [[ $kind = file ]]; then
    [[ -e $name || -d \${name%/*} && ! -x \${name%/*} ]] || { echo "$name"; exit; }
    continue
  fi
  case $(type -t -- "$name") in file) ;; "") echo "$name"; exit ;; *) exit ;; esac
  path=$(type -P -- "$name")
  [[ -x $path ]] || { echo "$name"; exit; }
  read -r -n 200 line < "$path"
  [[ $line =~ ^#![[:blank:]]*(/usr/bin/env +)?([^-[:blank:]][^[:blank:]]*) ]] || continue
  type -P -- "\${BASH_REMATCH[2]}" > /dev/null || { echo "the interpreter of $name"; exit; }
done`;

/** Empty if all exist, or if that cannot be determined. Arguments may be secret, and are never returned. */
export async function missingProgram(command: string): Promise<string> {
  const stdin = [...requirementsOf(command)].join("");
  if (stdin === "") return "";
  return (await run(["bash", "-c", search], { stdin, deadlineMs: 5_000 })).stdoutTail.trim();
}

const words = /(?:'[^']*'|"(?:\\.|[^"\\])*"|\\.|>&|&>|[^\s;&|'"\\])+|[;&|\n]+/gs;
/** The first argument of these, apart from options and a duration, is another program. */
const launchers = /(^|\/)(sudo|env|nohup|timeout|(ba|da)?sh|python[\d.]*|perl|ruby|php|node)$/;

function* requirementsOf(command: string): Iterable<string> {
  // With these, a missing program may be expected, or a word may not be what it seems.
  if (/\|\||<<|[`(#]|\$'|\$\{\w*[^\w}]|PATH=/.test(command)) command = firstCommand(command);
  let expected: "program" | "file" | null = "program";
  for (const [word] of command.replaceAll("\\\n", "").matchAll(words)) {
    const name = word.replace(/^(['"])(.*)\1$/, "$2");
    if (/^[;&|\n]/.test(word)) expected = "program";
    else if (expected === null || /^(\w+=|exec$|-n$|\d+s?$)/.test(word)) continue;
    else if (/^(echo|printf|set|true)$/.test(name)) expected = null;
    else if (!/^(\/[\w./+ -]+|\w[\w.+-]*)$/.test(name)) return;
    else {
      if (expected === "program" || name.startsWith("/")) yield `${expected} ${name}\n`;
      expected = launchers.test(name) ? "file" : null;
    }
  }
}

/** The leading plain words of a command without alternatives or functions. */
function firstCommand(command: string): string {
  return /\|\|(?! *exit [1-9])|\(\s*\)/.test(command)
    ? ""
    : /^\s*([\w./-]+ +)*/.exec(command)?.[0] ?? "";
}
