/**
 * Decides where the files are that a configuration does not name by an absolute path: a relative
 * state directory, and the default locations that only root can create.
 */
import { accessSync, constants, existsSync } from "node:fs";
import { dirname, resolve } from "node:path";
import * as v from "valibot";
import { readIfPossible, unlessMissing, writeAtomically } from "../../lib/files.ts";
import { parseJson } from "../../lib/json.ts";
import {
  type DetailedConfig,
  type FoundConfig,
  type HostPaths,
  readConfigText,
  type ReplacedPath,
} from "../config/config.ts";
import { isLoopback } from "../config/endpoint.ts";
import { isJsonConfig } from "../config/json_config.ts";
import { TLS_DIRECTORY } from "../schemas/tls.ts";
import { readStateFile } from "./store.ts";

const stateKey = "raft.meta-datadir";
const secretKey = "rpc.secret-file";
const tlsKeys = ["tls.ca-file", "tls.cert-file", "tls.key-file"];
const packagedSecret = "/etc/xenon/secret";

/** The directories in which an agent is started. */
export interface StartDirectories {
  readonly workingDirectory: string;
  /** Empty when xenon runs from source. */
  readonly executable: string;
  readonly home?: string | undefined;
}

interface StatePlace {
  readonly used: string;
  readonly problem?: string;
  readonly isGuess?: boolean;
}

/** Changes nothing. An invalid configuration has no paths. */
export function locatePaths(found: FoundConfig, start: StartDirectories): HostPaths {
  const read = readConfigText(found.text, found.keepsHooks);
  if (read.kind === "wrong") return { replaced: [] };
  const path = realPathOf(found.path);
  const written = read.config.raft.stateDirectory;
  const { used, ...doubts } = locateState(path, read, start);
  const beside = (name: string) => [dirname(path), used].map((place) => `${place}/${name}`);
  const replaced: ReplacedPath[] = [{ key: stateKey, written, used }];
  // A radondb/xenon file has no secret, so the conversion supplies the packaged one.
  if (isJsonConfig(found.text) && !/"secret-file"/i.test(found.text)) {
    const secret = firstUsable([packagedSecret, ...beside("secret")]);
    replaced.push({ key: secretKey, written: packagedSecret, used: secret });
  }
  if (!read.given.has(secretKey)) {
    const secret = locateSecret(beside("secret"), read, start);
    replaced.push({ key: secretKey, written: "", used: secret });
  }
  if (!tlsKeys.some((key) => read.given.has(key))) {
    const directory = firstUsable([TLS_DIRECTORY, ...beside("tls")]);
    for (const key of tlsKeys) {
      const written = String(read.values.get(key));
      replaced.push({ key, written, used: written.replace(TLS_DIRECTORY, () => directory) });
    }
  }
  const work = `${used.replace(/\/+$/, "")}-work`;
  const usable = firstUsable([work, `${dirname(path)}/xenon-work`]);
  if (usable !== work) replaced.push({ key: "repository.work-dir", written: "", used: usable });
  return { replaced: replaced.filter(({ written, used }) => written !== used), ...doubts };
}

/** Several agents of one user on one host must find the same secret, wherever their files are. */
function locateSecret(
  beside: readonly string[],
  { config: { server } }: DetailedConfig,
  { home }: StartDirectories,
): string {
  const ofUser = home && existsSync(home) && isLoopback(server.endpoint.host)
    ? [`${home}/.config/xenon/secret`]
    : [];
  const shared = Deno.uid() === 0 ? [packagedSecret] : ofUser;
  return beside.find((path) => existsSync(path)) ?? firstUsable([...shared, ...beside]);
}

/** The first path that exists, or else the first that this user can create. */
function firstUsable(paths: readonly string[]): string {
  return paths.find((path) => existsSync(path)) ?? paths.find(canWrite) ?? paths[0] ?? "";
}

function locateState(path: string, read: DetailedConfig, start: StartDirectories): StatePlace {
  const written = read.config.raft.stateDirectory;
  const isRelative = !written.startsWith("/");
  if (!isRelative && read.given.has(stateKey)) return { used: written };
  const recorded = readRecord(path, written);
  if (isRelative) return locateRelative(path, read, { ...start, recorded });
  if (recorded?.config === path) return { used: recorded.used };
  const keepsDefault = existsSync(written) || canWrite(written) || !canWrite(recordOf(path));
  return { used: keepsDefault ? written : `${path.replace(/\.(json|toml)$/, "")}.state` };
}

/** Releases up to 0.7.0 used the working directory of each start, and left no record. */
function locateRelative(
  path: string,
  { config: { raft, server } }: DetailedConfig,
  start: StartDirectories & { readonly recorded: StateRecord | null },
): StatePlace {
  const { workingDirectory, executable, home, recorded } = start;
  const below = (directory: string) => realPathOf(resolve(directory, raft.stateDirectory));
  const here = below(workingDirectory);
  // A copied or moved installation brings the record of its former place.
  const own = recorded?.config === path ? recorded : null;
  const known = [own?.used ?? here, here].find((directory) => memberIn(directory) !== "");
  if (known !== undefined) return { used: known };
  if (own !== null && !own.isGuess) return { used: own.used };
  const program = dirname(executable || path);
  const usual = [dirname(path), program, dirname(program), home || "/", "/"].map(below);
  const earlier = [...new Set([...usual, recorded?.used ?? here])].filter((one) =>
    memberIn(one) === server.id
  );
  const setting = `${stateKey} is the relative path ${JSON.stringify(raft.stateDirectory)}`;
  if (earlier.length > 1) {
    const problem = `${setting}, and ${earlier.join(" and ")} each hold a state of this node: ` +
      "set it to the absolute path of the one with the newest state.json";
    return { used: here, problem };
  }
  if (earlier[0] !== undefined) return { used: earlier[0] };
  if (own !== null) return { used: own.used, isGuess: true };
  if (existsSync(`${here}/state.json`)) return { used: here };
  const fresh = canWrite(here) ? here : below(dirname(path));
  if (canWrite(recordOf(path))) return { used: fresh, isGuess: true };
  const problem = `${setting}, no earlier state was found, and this user cannot record a new ` +
    `location in ${dirname(path)}: set it to an absolute path`;
  return { used: fresh, problem };
}

/** The member that the state belongs to, or "". Null if there is a state that cannot be read. */
function memberIn(directory: string): string | null {
  const path = `${directory}/state.json`;
  if (!existsSync(path)) return "";
  const state = readStateFile(readIfPossible(path));
  if (state.kind !== "intact") return null;
  const { member, membership } = state.stored.durable;
  return membership?.members.find((one) => one.member === member)?.id ?? "";
}

// The record is a file beside the configuration. It applies while the setting keeps its value.

const recordSchema = v.object({
  /** The relative `meta-datadir` in the configuration. The record lapses when that changes. */
  written: v.string(),
  /** The absolute path that it stands for. */
  used: v.pipe(v.string(), v.startsWith("/")),
  /** The real path of the configuration file. */
  config: v.string(),
  /** No member list has confirmed the directory yet. */
  isGuess: v.boolean(),
});

type StateRecord = v.InferOutput<typeof recordSchema>;

function recordOf(configPath: string): string {
  return `${realPathOf(configPath)}.meta-datadir`;
}

function readRecord(configPath: string, written: string): StateRecord | null {
  const read = v.safeParse(recordSchema, parseJson(readIfPossible(recordOf(configPath)) ?? "null"));
  return read.success && read.output.written === written ? read.output : null;
}

/** Lets later starts and commands find the state from any directory. Returns a warning, or null. */
export async function recordStateDirectory(
  { path, paths }: FoundConfig,
  isGuess = paths?.isGuess ?? false,
): Promise<string | null> {
  const { written, used } = paths?.replaced.find(({ key }) => key === stateKey) ?? {};
  const text = `${JSON.stringify({ written, used, config: realPathOf(path), isGuess })}\n`;
  if (written === undefined || readIfPossible(recordOf(path)) === text) return null;
  return await writeAtomically(recordOf(path), text, { mode: 0o644 }).then(
    () => null,
    () =>
      `Cannot write ${recordOf(path)}, so a start from another directory may not find the state: ` +
      `set ${stateKey} to ${JSON.stringify(used)}`,
  );
}

/** Removes the new state of a start that guessed its directory, and returns the error to report. */
export async function discardGuess({ path }: FoundConfig, directory: string): Promise<Error> {
  await unlessMissing(Deno.remove(recordOf(path)));
  await Deno.remove(`${directory}/state.json`);
  return new Error(
    `This node is a member of a cluster, but ${stateKey} is a relative path, and its state is not ` +
      `in ${directory}: set it to the absolute path of the directory with the earlier state.json, or ` +
      "start the agent once in the directory of its earlier starts. If that state is lost, set any " +
      "absolute path",
  );
}

/** Whether this user can write the path, or create it with its parents. */
export function canWrite(path: string): boolean {
  try {
    accessSync(path, constants.W_OK);
    return true;
  } catch (error) {
    return (error as { code?: string }).code === "ENOENT" && canWrite(dirname(path));
  }
}

function realPathOf(path: string): string {
  try {
    return Deno.realPathSync(path);
  } catch {
    return path;
  }
}
