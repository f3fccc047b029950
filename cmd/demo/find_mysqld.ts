/** Locates what the demo needs: mysqld, the cache of data directory templates, and xenon itself. */
import { homedir } from "node:os";
import { versionOf } from "../../mysql/server/server.ts";
import { CommandError } from "../exit.ts";
import type { Environment } from "../ports.ts";
import { messageOf } from "../../lib/text.ts";
import { has } from "../../mysql/capabilities.ts";
import { selfCommand } from "../host/environment.ts";

const requirement = "MySQL 5.7 or later";

/** Returns the mysqld that the user specified, or else the first usable one on this machine. */
export async function findMysqld(named: string | undefined, env: Environment): Promise<string> {
  const requested = named ?? (env.variable("XENON_MYSQLD") || undefined);
  if (requested !== undefined) {
    const path = requested.startsWith("/") ? requested : `${env.workingDirectory}/${requested}`;
    const reason = await whyUnusable(path);
    if (reason === null) return path;
    const source = named === undefined ? "XENON_MYSQLD" : "--mysqld";
    throw new CommandError(`Cannot use the mysqld specified by ${source}: ${reason}`, {
      next: `specify the mysqld of ${requirement}`,
    });
  }
  const directories = (env.variable("PATH") ?? "").split(":").filter((directory) =>
    directory.startsWith("/")
  );
  for (const directory of new Set([...directories, "/usr/sbin", "/usr/local/sbin"])) {
    const path = `${directory}/mysqld`;
    if (isFile(path) && await whyUnusable(path) === null) return path;
  }
  throw new CommandError(`Cannot find ${requirement} on this machine`, {
    next:
      "specify one with --mysqld PATH or XENON_MYSQLD; in a checkout, packaging/fetch_mysql.sh " +
      "downloads one and prints its path (make demo does both)",
  });
}

/** Returns null for a supported mysqld. MariaDB's is not supported. */
async function whyUnusable(path: string): Promise<string | null> {
  try {
    const version = await versionOf(path);
    return has(version, "the minimum for xenon")
      ? null
      : `"${path}" is version ${version.text}, but ${requirement} is required`;
  } catch (error) {
    return messageOf(error);
  }
}

/** Initializing a data directory takes seconds, so the result is kept in xenon's cache. */
export function templateDirectory(env: Environment): string {
  if (env.executable === "") return new URL("../../.cache/templates", import.meta.url).pathname;
  const cache = env.variable("XENON_HOME") ?? env.variable("DENO_DIR")?.replace(/\/[^/]*$/, "");
  // A compiled executable has no launcher script to set DENO_DIR.
  const userCache = env.variable("XDG_CACHE_HOME") ?? `${homedir()}/.cache`;
  return `${cache ?? `${userCache}/xenon`}/templates`;
}

/** The command line that starts this xenon as a child process, without arguments. */
export function programOf(env: Environment): readonly string[] {
  const command = selfCommand(env.executable);
  const home = env.variable("XENON_HOME");
  // Child processes get a clean environment, but need XENON_HOME to find the unpacked program.
  return home === undefined ? command : ["/usr/bin/env", `XENON_HOME=${home}`, ...command];
}

function isFile(path: string): boolean {
  try {
    return Deno.statSync(path).isFile;
  } catch {
    return false;
  }
}
