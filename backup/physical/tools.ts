/** Finds the programs that come with a MySQL server. */
import { dirname } from "node:path";
import { run, succeeded } from "../../lib/process.ts";

const versionMs = 20_000;

/** Looks beside mysqld, in its installation's bin directory and on the PATH. MariaDB's do not count. */
export async function findTool(mysqld: string, name: string): Promise<string | null> {
  const real = dirname(await Deno.realPath(mysqld));
  const directories = new Set([real, dirname(mysqld), `${dirname(real)}/bin`]);
  for (const tool of [...directories.values().map((path) => `${path}/${name}`), name]) {
    const version = await run([tool, "--version"], { deadlineMs: versionMs });
    if (succeeded(version) && !/mariadb|Ver 1[0-2]\./i.test(version.stdoutTail)) return tool;
  }
  return null;
}
