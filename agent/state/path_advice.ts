/** The commands that create the files which an agent needs, in places that this user can write. */
import { existsSync } from "node:fs";
import { dirname } from "node:path";
import { quoteShell } from "../../lib/text.ts";
import type { FoundConfig } from "../config/config.ts";
import type { Config } from "../config/config_shape.ts";
import { canWrite } from "./config_paths.ts";

/** Lines for the operator. Empty unless the cluster secret is missing. */
export function missingSecretAdvice(found: FoundConfig, { rpc }: Config): readonly string[] {
  if (rpc.hasDefaultSecret || rpc.secretFile === null || !isMissing(rpc.secretFile)) return [];
  const { path, steps } = writablePlace(found, rpc.secretFile, "secret");
  const file = quoteShell(path);
  const directory = existsSync(dirname(path)) || steps.length > 0
    ? []
    : [`$ mkdir -p ${quoteShell(dirname(path))}`];
  const preparation = [...steps, ...directory];
  return [
    "All members need the same secret. On the first host, create it:",
    ...preparation,
    `$ (umask 077 && head -c 32 /dev/urandom | base64 > ${file})`,
    "On each other host, copy it from a host that has it:",
    ...preparation,
    `$ scp -p HOST:${file} ${file}`,
  ];
}

/** Lines for the operator about the state directory and the log file, if they are not writable. */
export function unwritablePathAdvice(found: FoundConfig, { raft, log }: Config): readonly string[] {
  const lines = (key: string, path: string | null, name: string, isDirectory: boolean) => {
    if (path === null || canWrite(path)) return [];
    // What exists may be in use, and must not be left behind.
    const steps = existsSync(path)
      ? [`$ sudo chown -R ${Deno.uid()} ${quoteShell(path)}`]
      : writablePlace(found, path, name, isDirectory).steps;
    return [`This user cannot write ${path} (${key}). To correct that:`, ...steps];
  };
  return Deno.uid() === 0 ? [] : [
    ...lines("raft.meta-datadir", raft.stateDirectory, "state", true),
    ...lines("log.file", log.file, "xenon.log", false),
  ];
}

/** Moves the setting beside the configuration if this user can edit that. Otherwise root must help. */
function writablePlace(
  found: FoundConfig,
  wanted: string,
  name: string,
  isDirectory = false,
): { readonly path: string; readonly steps: readonly string[] } {
  if (canWrite(wanted)) return { path: wanted, steps: [] };
  const path = `${dirname(found.path)}/${name}`;
  const isPlain = /^[\w/.-]+$/.test(wanted + path) && found.text.includes(`"${wanted}"`);
  if (isPlain && canWrite(dirname(found.path))) {
    return { path, steps: [`$ sed -i 's|"${wanted}"|"${path}"|' ${quoteShell(found.path)}`] };
  }
  const kind = isDirectory ? "-d -m 700" : "-D -m 600 /dev/null";
  return { path: wanted, steps: [`$ sudo install -o ${Deno.uid()} ${kind} ${quoteShell(wanted)}`] };
}

function isMissing(path: string): boolean {
  try {
    Deno.lstatSync(path);
    return false;
  } catch (error) {
    return error instanceof Deno.errors.NotFound;
  }
}
