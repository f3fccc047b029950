/**
 * Finds the config file. In order: `--config`, XENON_CONFIG, the path in a file named config.path,
 * the default location, and the config of the agent that runs on this host.
 */
import { dirname } from "node:path";
import { CommandError } from "./exit.ts";
import type { CommandContext, Environment, FoundConfig, RunningAgent } from "./ports.ts";
import type { Config } from "../agent/config/config_shape.ts";
import {
  describeConfigMessage,
  type DetailedConfig,
  readFoundConfig,
} from "../agent/config/config.ts";
import { canManageVip, isJsonConfig } from "../agent/config/json_config.ts";

/** The default location. */
export const packagedConfig = "/etc/xenon/xenon.toml";

const pointerName = "config.path";

/** Finds and reads the config, or throws an error that lists every location tried. */
export async function findConfig(env: Environment, flag: string | undefined): Promise<FoundConfig> {
  return required(await lookForConfig(env, flag));
}

/** A new agent never takes the config of a running one. */
export async function findAgentConfig(
  env: Environment,
  flag: string | undefined,
): Promise<FoundConfig> {
  return required(await lookInFiles(env, flag));
}

function required({ found, tried, others = [] }: Lookup): FoundConfig {
  if (found !== null) return found;
  const paths = tried.map((path) => `"${path}"`).join(", ");
  const message =
    `Cannot find the config: --config and XENON_CONFIG are not set, and there is no ${paths}`;
  const specify = "or specify the config with --config FILE";
  const [other] = others;
  if (other === undefined) {
    throw new CommandError(message, {
      next: `start the agent, create a config with xenon init or xenon join, ${specify}`,
    });
  }
  const why = other.isTrusted ? "its config cannot be read" : "it belongs to another user";
  throw new CommandError(`${message}. An agent runs with pid ${other.pid}, but ${why}`, {
    next: `run the command as its user (uid ${other.uid}), ${specify}`,
  });
}

/** Where `xenon init` and `xenon join` write the config. */
export function newConfigPath({ config, env }: CommandContext): string {
  return resolvePath(
    env.workingDirectory,
    config ?? (env.variable("XENON_CONFIG") || packagedConfig),
  );
}

/** Exists while `xenon join` is unfinished. */
export function joinProgressPath(configPath: string): string {
  return resolvePath(dirname(configPath), "join.json");
}

export interface Lookup {
  /** Null if there is no config yet. An explicitly specified file that is missing throws. */
  readonly found: FoundConfig | null;
  /** The locations tried without success. */
  readonly tried: readonly string[];
  /** The running agents whose config is not used. */
  readonly others?: readonly RunningAgent[];
}

/** Like `findConfig`, for commands that also work without a config. */
export async function lookForConfig(env: Environment, flag: string | undefined): Promise<Lookup> {
  const lookup = await lookInFiles(env, flag);
  if (lookup.found !== null) return lookup;
  const agents = await env.runningAgents?.() ?? [];
  const trusted = agents.filter(({ isTrusted }) => isTrusted);
  const configs = await Promise.all(trusted.map((agent) => configOf(env, agent)));
  if (trusted.length < 2) return { ...lookup, found: configs[0] ?? null, others: agents };
  throw new SeveralAgents(`Cannot find the config: ${trusted.length} agents run on this host`, {
    next: "choose one with --config FILE or XENON_CONFIG",
    details: trusted.map(({ pid }, index) => `pid ${pid}: ${configs[index]?.path ?? "unknown"}`),
  });
}

class SeveralAgents extends CommandError {}

/** Repeats the lookup that the agent made when it started. */
async function configOf(env: Environment, agent: RunningAgent): Promise<FoundConfig | null> {
  const { config, workingDirectory, executable, variable } = agent;
  if (workingDirectory === "" && !config?.startsWith("/")) return null;
  const start = { ...env, workingDirectory, executable, variable };
  return await lookInFiles(start, config).then(({ found }) => found, () => null);
}

async function lookInFiles(env: Environment, flag: string | undefined): Promise<Lookup> {
  const named = flag ?? (env.variable("XENON_CONFIG") || undefined);
  if (named !== undefined) {
    const by = flag === undefined ? "XENON_CONFIG" : "--config";
    const found = await readNamed(env, resolvePath(env.workingDirectory, named), by);
    return { found, tried: [] };
  }
  const directories = [env.workingDirectory, env.executable && dirname(env.executable)];
  const pointers = directories.filter((directory) => directory !== "").map((directory) =>
    resolvePath(directory, pointerName)
  );
  const tried: string[] = [];
  for (const pointer of new Set(pointers)) {
    const target = await readPointer(env, pointer);
    if (target === undefined) {
      tried.push(pointer);
      continue;
    }
    if (target === "") {
      throw new CommandError(`Cannot find the config: "${pointer}" is empty`, {
        next: `write the path of the config into "${pointer}"`,
      });
    }
    const found = await readNamed(
      env,
      resolvePath(dirname(pointer), target),
      `"${pointer}"`,
    );
    return { found, tried };
  }
  const text = await read(env, packagedConfig);
  if (text !== undefined) return { found: await foundAt(env, packagedConfig, text), tried };
  await rejectTxtExtension(env, packagedConfig);
  return { found: null, tried: [...tried, packagedConfig] };
}

/** After su or sudo, the working directory may be closed to this user. */
async function readPointer(env: Environment, pointer: string): Promise<string | undefined> {
  try {
    return (await read(env, pointer))?.trim();
  } catch (error) {
    const cause = await env.readText(dirname(pointer)).catch((cause: unknown) => cause);
    if (cause instanceof Error && cause.name === "PermissionDenied") return undefined;
    throw error;
  }
}

async function readNamed(env: Environment, path: string, by: string): Promise<FoundConfig> {
  const text = await read(env, path);
  if (text !== undefined) return await foundAt(env, path, text);
  await rejectTxtExtension(env, path);
  throw new CommandError(`Cannot read the config: "${path}", specified by ${by}, does not exist`, {
    next: "correct the path or create the file",
  });
}

async function foundAt(env: Environment, path: string, text: string): Promise<FoundConfig> {
  const found = isJsonConfig(text) && await keepsHooks(env)
    ? { path, text, keepsHooks: true }
    : { path, text };
  return env.locatePaths ? { ...found, paths: env.locatePaths(found, env) } : found;
}

/** Whether an agent with the privileges of this process could not replace hooks with [vip]. */
export async function keepsHooks(env: Environment): Promise<boolean> {
  return !canManageVip(await env.readText("/proc/self/status").catch(() => "") ?? "");
}

/** Some Windows and macOS editors append a hidden .txt extension. */
async function rejectTxtExtension(env: Environment, path: string): Promise<void> {
  if (await read(env, `${path}.txt`) === undefined) return;
  throw new CommandError(`Cannot find the config "${path}": the file is named "${path}.txt"`, {
    next: `rename it: mv "${path}.txt" "${path}"`,
  });
}

async function read(env: Environment, path: string): Promise<string | undefined> {
  try {
    return await env.readText(path);
  } catch (error) {
    if (error instanceof CommandError) throw error;
    throw new CommandError(`Cannot read "${path}"`, {
      next: error instanceof Error && error.name === "IsADirectory"
        ? "specify a file, not a directory"
        : "run as a user who can read it, or specify another config with --config FILE",
      cause: error,
    });
  }
}

/** Unlike `resolve`, it keeps "..", which may follow a symbolic link. */
export function resolvePath(directory: string, path: string): string {
  return path.startsWith("/") ? path : `${directory.replace(/\/+$/, "")}/${path}`;
}

/** The error for an invalid config. Pass `details` unless the problems were already printed. */
export function invalidConfigError(
  path: string,
  problems: number,
  details: readonly string[] = [],
): CommandError {
  const count = problems === 1 ? "one problem" : `${problems} problems`;
  return new CommandError(`Cannot use the config "${path}": it has ${count}`, {
    next: "correct the file; xenon config example describes every key",
    details,
  });
}

/** Null on a host without a configuration. A command that names its repository needs none. */
export async function optionalConfig(
  { env, config }: CommandContext,
  { repository }: { readonly repository?: string | undefined } = {},
): Promise<Config | null> {
  const { found } = await lookForConfig(env, config).catch((error: unknown) => {
    if (error instanceof SeveralAgents && repository !== undefined) return { found: null };
    throw error;
  });
  return found === null ? null : readConfig(found);
}

export function readConfig(found: FoundConfig): Config {
  return readDetailedConfig(found).config;
}

/** Parses a config. The error lists each problem as `path:line:column key: message`. */
export function readDetailedConfig(found: FoundConfig): DetailedConfig {
  const { path } = found;
  const result = readFoundConfig(found);
  if (result.kind === "config") return result;
  const details = result.problems.map((problem) => describeConfigMessage(path, problem));
  throw invalidConfigError(path, details.length, details);
}
