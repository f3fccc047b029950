/** Reads from the configuration of monit and supervisord whether they start a server. */
import { basename, dirname } from "node:path";

export interface ConfigFiles {
  /** Null for a file that is absent. */
  readonly text: (path: string) => string | null;
  readonly names: (directory: string) => readonly string[];
}

interface Daemon {
  readonly pid: number;
  readonly arguments: readonly string[];
}

const monitFiles = [
  "/root/.monitrc",
  "/etc/monit/monitrc",
  "/etc/monitrc",
  "/usr/local/etc/monitrc",
];
const supervisordFiles = ["/etc/supervisord.conf", "/etc/supervisor/supervisord.conf"];

/**
 * The name of the check that starts this server, or null. `check process db with pidfile
 * /run/db.pid start program = "..."` gives `db`. A check may also have `matching "mysqld"` in place
 * of the pid file.
 */
export function monitService(
  monit: Daemon,
  server: { readonly pidFile: string; readonly commandLine: string },
  files: ConfigFiles,
): string | null {
  const text = readConfig(monit, { usual: monitFiles, include: /^\s*include\s+(\S+)/gim }, files);
  const inRun = (path: string) => path.replace(/^\/var\/run\//, "/run/");
  for (const check of text.split(/^\s*check\s+/im)) {
    const name = /^process\s+(\S+)/i.exec(check)?.[1];
    const starts = /\b(?:re)?start(?:\s+program)?\s*=?\s*["']/i.test(check);
    if (name === undefined || !starts || /\bmode\s+passive\b/i.test(check)) continue;
    const pidFile = /\bpidfile[\s=]+["']?([^\s"']+)/i.exec(check)?.[1];
    if (pidFile !== undefined && inRun(pidFile) === inRun(server.pidFile)) return name;
    const [, quoted, bare] = /\bmatch(?:ing)?\s+(?:["'](.+?)["']|(\S+))/i.exec(check) ?? [];
    const pattern = quoted ?? bare;
    if (pattern !== undefined && matches(pattern, server.commandLine)) return name;
  }
  return null;
}

/**
 * False only if the section of this process turns off both autostart and autorestart.
 * `[program:db]` is the section of a process with SUPERVISOR_PROCESS_NAME=db.
 */
export function supervisordStarts(supervisord: Daemon, pid: number, files: ConfigFiles): boolean {
  const environment = files.text(`/proc/${pid}/environ`)?.split("\0") ?? [];
  const include = /^files\s*[=:](.+)/gm;
  const text = readConfig(supervisord, { usual: supervisordFiles, include }, files);
  const section = text.split(/^\[/m).find((section) => {
    const name = /^program:(.+)\]/.exec(section)?.[1];
    return name !== undefined && environment.includes(`SUPERVISOR_PROCESS_NAME=${name}`);
  });
  const disabled = section?.match(/^auto(?:re)?start\s*[=:]\s*(?:false|no|off|0)\b/gim) ?? [];
  return disabled.length < 2;
}

/** The main file and those that it includes, without comments. */
function readConfig(
  daemon: Daemon,
  { usual, include }: { readonly usual: readonly string[]; readonly include: RegExp },
  files: ConfigFiles,
): string {
  const given = / (?:-[a-zA-Z]*?c ?|--conf\w*[ =])(\S+)/.exec(daemon.arguments.join(" "))?.[1];
  const name = given ?? usual.find((path) => files.text(path) !== null);
  if (name === undefined) return "";
  const below = (directory: string, path: string) =>
    path.startsWith("/") ? path : `${directory}/${path}`;
  const read = (path: string) => files.text(path)?.replace(/(^|\s)[#;].*/g, "$1") ?? "";
  const path = below(`/proc/${daemon.pid}/cwd`, name);
  const main = read(path);
  const patterns = [...main.matchAll(include)].flatMap(([, list = ""]) =>
    list.match(/[^\s"']+/g) ?? []
  );
  const included = patterns.flatMap((pattern) => expand(below(dirname(path), pattern), files));
  return [main, ...included.map(read)].join("\n");
}

/** Expands asterisks in the last component. */
function expand(pattern: string, files: ConfigFiles): readonly string[] {
  const directory = dirname(pattern);
  const literals = basename(pattern).split("*").map((part) => RegExp.escape(part));
  const wanted = new RegExp(`^${literals.join(".*")}$`);
  return files.names(directory).filter((name) => wanted.test(name)).map((name) =>
    `${directory}/${name}`
  );
}

function matches(pattern: string, text: string): boolean {
  try {
    return new RegExp(pattern).test(text);
  } catch {
    // Not every POSIX expression is valid in JavaScript.
    return false;
  }
}
