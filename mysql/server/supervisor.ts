/**
 * Recognizes a program that would start mysqld again after a crash, before the agent can rewind it.
 * systemd's own restarts are in `server_service.ts`. The caller supplies the processes and files.
 */
import { basename } from "node:path";
import { type ConfigFiles, monitService, supervisordStarts } from "./supervisor_config.ts";

export interface HostProcess {
  readonly pid: number;
  readonly parent: number;
  readonly session: number;
  readonly arguments: readonly string[];
}

export interface SupervisedServer {
  readonly pid: number;
  readonly pidFile: string;
  /** Its systemd unit, with the main process. */
  readonly unit: { readonly service: string; readonly pid: number } | null;
}

export interface Supervisor {
  readonly name: string;
  readonly pid: number;
  readonly remedy: string;
  /** False for an unknown parent process, which may never restart mysqld. */
  readonly isCertain: boolean;
}

const shell = /^(a|ba|da|k|z)?sh$/;
const interpreter = /^((a|ba|da|k|z)?sh|busybox|env|(python|perl|ruby)[\d.]*)$/;
/** These run a command once, and wait for it. */
const launchers = ["su", "sudo", "runuser", "setsid", "flock", "time", "timeout", "pidproxy"];

/** How to take mysqld away from each supervisor that is its ancestor. */
const removals: ReadonlyMap<string, string> = new Map([
  ["supervisord", `remove MySQL's [program] section, and run "supervisorctl update"`],
  ["runsv", `run "sv down SERVICE", and remove MySQL's link from runit's service directory`],
  ["s6-supervise", `run "s6-svc -d SERVICE", and remove MySQL from the scan directory`],
  ["supervise", `remove MySQL's link from the service directory, and run "svc -dx SERVICE"`],
  ["supervise-daemon", `run "rc-update del SERVICE" and "rc-service SERVICE stop"`],
]);

const copyOptions =
  "copy the options on mysqld's command line, such as user, to [mysqld] in my.cnf";

export function findSupervisors(
  server: SupervisedServer,
  processes: readonly HostProcess[],
  files: ConfigFiles,
): readonly Supervisor[] {
  const commandLine = processes.find(({ pid }) => pid === server.pid)?.arguments.join(" ") ?? "";
  const monitors = processes.filter((running) => programOf(running) === "monit").flatMap(
    (monit) => {
      const service = monitService(monit, { pidFile: server.pidFile, commandLine }, files);
      if (service === null) return [];
      const remedy = `add "mode passive" to "check process ${service}", and run "monit reload"`;
      return { name: "monit", pid: monit.pid, remedy, isCertain: true };
    },
  );
  const ancestor = supervisingAncestor(server, processes, files);
  return ancestor === null ? monitors : [ancestor, ...monitors];
}

/** Whether this is a script, such as mysqld_safe, or another program that only runs a command. */
export function isWrapper(running: Command): boolean {
  const program = programOf(running);
  return isShell(running) || program === "mysqld_safe" || launchers.includes(program);
}

/** The outermost one, because it would start the others again. */
function supervisingAncestor(
  server: SupervisedServer,
  processes: readonly HostProcess[],
  files: ConfigFiles,
): Supervisor | null {
  const ancestors = startersOf(server, processes);
  const [parent] = ancestors;
  const outermost = ancestors.at(-1);
  if (parent === undefined || outermost === undefined) return null;
  const name = programOf(outermost);
  const { pid } = outermost;
  const removal = removals.get(name);
  if (removal && (name !== "supervisord" || supervisordStarts(outermost, server.pid, files))) {
    const remedy = `${copyOptions}; while this server is a replica, ${removal}; ` +
      'then run "xenon mysql start"';
    return { name, pid, remedy, isCertain: true };
  }
  const script = ancestors.findLast((running) => restartsInLoop(running, files));
  if (script !== undefined) {
    // The end of a unit's main process would stop mysqld too.
    const unit = ancestors.some(({ pid }) => pid === server.unit?.pid) ? server.unit : null;
    const step = unit === null
      ? `run "kill -KILL ${script.pid}", which leaves mysqld running, and remove the script that starts it at boot`
      : `make ExecStart run mysqld itself with "systemctl edit --full ${unit.service}", and ` +
        "restart that unit while this server is a replica";
    const remedy = `${copyOptions}; then ${step}`;
    return { name: programOf(script), pid: script.pid, remedy, isCertain: true };
  }
  // The agent starts mysqld in a session of its own.
  const isDetached = processes.some(({ pid, session }) => pid === server.pid && session === pid);
  if (removal || isDetached || isWrapper(parent) || pid === 1 || name === "systemd") return null;
  const remedy = "if so, turn that off, so that only the agent starts MySQL";
  return { name, pid, remedy, isCertain: false };
}

/**
 * The wrappers above mysqld, and the first other ancestor. That one may be the agent or sshd, so a
 * supervisor above it does not supervise mysqld.
 */
function startersOf(
  server: SupervisedServer,
  processes: readonly HostProcess[],
): readonly HostProcess[] {
  const byPid = new Map(processes.map((running) => [running.pid, running]));
  const found: HostProcess[] = [];
  let child = byPid.get(server.pid);
  while (child !== undefined && child.pid !== server.unit?.pid) {
    const parent = byPid.get(child.parent);
    // Process 1 also inherits the server that an earlier agent has started.
    if (parent === undefined || parent.pid === 1 && parent.session !== child.session) break;
    found.push(parent);
    child = isWrapper(parent) ? parent : undefined;
  }
  return found;
}

/** A shell loop, such as `while true; do mysqld; done`. */
const loopBody = /\b(?:while|until)\b[^]*?\bdone\b/g;
/** A command with the word mysqld or mysqld_safe, as in `/usr/sbin/mysqld` or `"$MYSQLD"`. */
const serverCommand = /(?:^|[\s/${])mysqld(?:_safe)?[}"']*(?:\s|$)/i;
/** Commands that only mention it, such as `pgrep mysqld`. */
const otherCommand = /\b(?:echo|printf|logger|p?grep|pidof|ps|p?kill|killall|test)\s|\[\s/;

function restartsInLoop(running: HostProcess, files: ConfigFiles): boolean {
  if (programOf(running) === "mysqld_safe") return true;
  const script = isShell(running) ? scriptOf(running) : undefined;
  if (script === undefined) return false;
  const path = script.startsWith("/") ? script : `/proc/${running.pid}/cwd/${script}`;
  const text = isInline(running) ? script : files.text(path) ?? "";
  const loops = text.replace(/(^|\s)#.*/g, "").match(loopBody) ?? [];
  return loops.flatMap((loop) => loop.split(/[;&|\n]/))
    .some((command) => serverCommand.test(command) && !otherCommand.test(command));
}

type Command = Pick<HostProcess, "arguments">;

/** The name of the executable, or of the script that it interprets. */
function programOf(running: Command): string {
  const executable = executableOf(running);
  if (!interpreter.test(executable) || isInline(running)) return executable;
  return basename(scriptOf(running) ?? executable);
}

/** A login shell has a leading dash, and some programs append their state. */
function executableOf({ arguments: [first = ""] }: Command): string {
  return basename(first.replace(/^-|:? [^]*$/g, ""));
}

function scriptOf(running: Command): string | undefined {
  return running.arguments.slice(1).find((word) => word !== "" && !word.startsWith("-"));
}

/** Whether the script is an argument. It may contain a password, and is never shown. */
function isInline(running: Command): boolean {
  const options = running.arguments.slice(1, running.arguments.indexOf(scriptOf(running) ?? ""));
  const inline = isShell(running) ? /^-[a-z]*c[a-z]*$/ : /^-[a-z]*[ce]$/i;
  return options.some((option) => inline.test(option));
}

function isShell(running: Command): boolean {
  return shell.test(executableOf(running));
}
