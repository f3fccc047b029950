/** The process that a command runs in, its files, and how it starts xenon again. */
import { dirname } from "node:path";
import { existsSync } from "node:fs";
import { fileURLToPath } from "node:url";
import {
  type AgentControl,
  processControl,
  setAgentControl,
  unitControl,
} from "../../agent/config/agent_control.ts";
import { parseConfig } from "../../agent/config/config.ts";
import { parseEndpoint } from "../../agent/config/endpoint.ts";
import type { Config } from "../../agent/config/config_shape.ts";
import { locatePaths } from "../../agent/state/config_paths.ts";
import { unlessMissing, writeAtomically } from "../../lib/files.ts";
import { pause } from "../../lib/real_clock.ts";
import { CommandError } from "../exit.ts";
import { escapeControls } from "../output/escape.ts";
import type { Environment } from "../ports.ts";
import { readSecret } from "./secret_input.ts";
import { readUserText, TextFileError } from "../../lib/text_file.ts";

export function createEnvironment(version: string): Environment {
  return {
    workingDirectory: Deno.cwd(),
    executable: executablePath(),
    version,
    get color() {
      return !Deno.noColor && Deno.stdout.isTerminal();
    },
    get columns() {
      return Deno.stdout.isTerminal() ? Deno.consoleSize().columns || null : null;
    },
    now: () => performance.now(),
    sleep: pause,
    date: () => Date.now(),
    report: (line) => {
      Deno.stderr.writeSync(new TextEncoder().encode(`${escapeControls(line)}\n`));
    },
    readSecret,
    variable: (name) => Deno.env.get(name),
    readText,
    locatePaths: (found, start) => locatePaths(found, { ...start, home: start.variable("HOME") }),
    runningAgents: async () => (await import("./running_agents.ts")).findRunningAgents(),
  };
}

/** The runtime starts no program from a directory that this user cannot enter, as after sudo in /root. */
export function leaveClosedDirectory(): void {
  try {
    for (const path of [".", Deno.cwd()]) Deno.statSync(path);
  } catch {
    Deno.chdir("/");
  }
}

const unitDirectories = ["/etc", "/run", "/usr/local/lib", "/usr/lib", "/lib"];

/** Makes advice name the commands that start and stop the agent on this host. */
export function adviseForHost(configPath: string, { server, raft }: Config): void {
  const hasUnit = existsSync("/run/systemd/system") &&
    unitDirectories.some((directory) => existsSync(`${directory}/systemd/system/xenon.service`));
  const program = selfCommand(executablePath());
  const { stateDirectory } = raft;
  const own = hasUnit ? unitControl : processControl({ program, configPath, stateDirectory });
  const others = new Map<string, AgentControl>();
  setAgentControl((member = server.id) => {
    const sharesHost = parseEndpoint(member)?.host === parseEndpoint(server.id)?.host;
    if (member === server.id || !sharesHost) return own;
    const control = others.get(member) ??
      processControl({ program, ...filesOf(member, dirname(configPath)) });
    others.set(member, control);
    return control;
  });
}

/** For another agent on this host, as in the demo. Placeholders, unless its file is in `directory`. */
function filesOf(member: string, directory: string) {
  const attempt = <T>(read: () => T) => {
    try {
      return read();
    } catch {
      return null;
    }
  };
  for (const { name, isFile } of attempt(() => [...Deno.readDirSync(directory)]) ?? []) {
    if (!isFile || !name.endsWith(".toml")) continue;
    const configPath = `${directory}/${name}`;
    const parsed = attempt(() => parseConfig(Deno.readTextFileSync(configPath)));
    if (parsed?.kind === "config" && parsed.config.server.id === member) {
      return { configPath, stateDirectory: parsed.config.raft.stateDirectory };
    }
  }
  return { configPath: "ITS_CONFIG", stateDirectory: "ITS_META_DATADIR" };
}

async function readText(path: string): Promise<string | undefined> {
  try {
    return await unlessMissing(readUserText(path)) ?? undefined;
  } catch (error) {
    if (!(error instanceof TextFileError)) throw error;
    throw new CommandError(error.message, { next: "name a text file in UTF-8" });
  }
}

/** Absolute path of the xenon executable, or an empty string if xenon runs from source. */
export function executablePath(
  runtime = { standalone: Deno.build.standalone, execPath: Deno.execPath },
): string {
  // After `deno compile` the runtime is the executable, and it does not understand `run`.
  if (runtime.standalone) return runtime.execPath();
  // The launcher scripts run the program from a cache, so they export their own path.
  return Deno.env.get("XENON_SELF") ?? "";
}

/** The command line that starts xenon, without arguments. */
export function selfCommand(executable: string): readonly string[] {
  if (executable !== "") return [executable];
  const main = fileURLToPath(new URL("../../main.ts", import.meta.url));
  return [Deno.execPath(), "run", "--quiet", "-A", main];
}

const directoryMode = 0o755;

/** Creates the directory if needed. Overwrites only if `replace` is set. */
export async function writePrivate(
  path: string,
  text: string,
  { replace }: { readonly replace: boolean },
): Promise<void> {
  try {
    await Deno.mkdir(dirname(path), { recursive: true, mode: directoryMode });
    await writeAtomically(path, text, { replace });
  } catch (error) {
    throw failureOf(path, error);
  }
}

function failureOf(path: string, cause: unknown): CommandError {
  if (cause instanceof Deno.errors.AlreadyExists) {
    const next = "review the file, then overwrite it with --force";
    return new CommandError(`Cannot write "${path}": the file already exists`, { next });
  }
  const next = "run as a user with write access, or specify another file";
  return new CommandError(`Cannot write "${path}"`, { next, cause });
}
