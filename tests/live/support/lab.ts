/** Shared by the tests with real servers: the path of mysqld, and temporary directories. */

import { createSandbox, findFreePorts, type Sandbox, startSandbox } from "../../../lab/sandbox.ts";
import { removeSandbox } from "../../../lab/sandbox.ts";
import { describeResult, run, succeeded } from "../../../lib/process.ts";
import { setupError } from "./setup_timeout.ts";

const root = new URL("../../../", import.meta.url).pathname;
const fetchMs = 900_000;
const startMs = 60_000;

/** Initialised data directories are cached here between runs. */
export const cacheDirectory = `${root}.cache/templates`;

const built = Deno.env.get("XENON_PROGRAM") ?? "";
export const isBuilt = built !== "";

/**
 * The command that runs xenon, without arguments: the executable in XENON_PROGRAM, or else the
 * sources.
 */
export const program: readonly string[] = isBuilt
  ? ["env", `XENON_HOME=${root}.cache/unpacked-${userKey()}`, built]
  : [Deno.execPath(), "run", "--quiet", "-A", `${root}main.ts`];

/** The path of mysqld: XENON_MYSQLD, or the result of packaging/fetch_mysql.sh. */
export async function findMysqld(): Promise<string> {
  const given = Deno.env.get("XENON_MYSQLD");
  if (given !== undefined && given !== "") return given;
  const result = await run([`${root}packaging/fetch_mysql.sh`], { deadlineMs: fetchMs });
  const path = result.stdoutTail.trimEnd().split("\n").at(-1) ?? "";
  if (succeeded(result) && path !== "") return path;
  throw new Error(`Cannot find a MySQL server: ${describeResult(result)}\n${result.stderrTail}`);
}

/** A directory that is removed when disposed of. */
export class TemporaryDirectory implements Disposable {
  readonly path = Deno.makeTempDirSync({ prefix: "xenon-lab-" });

  [Symbol.dispose](): void {
    Deno.removeSync(this.path, { recursive: true });
  }
}

/** A running server in its own directory. Disposing of it removes both. */
export class LabServer implements AsyncDisposable {
  readonly sandbox: Sandbox;

  private constructor(sandbox: Sandbox) {
    this.sandbox = sandbox;
  }

  /** `extraLines` go to its option file, after all others. */
  static async start(
    serverId = 1,
    extraLines: readonly string[] = [],
    program?: string,
  ): Promise<LabServer> {
    const directory = Deno.makeTempDirSync({ prefix: "xenon-lab-" });
    const [port = 0] = findFreePorts(1);
    const mysqld = program ?? await findMysqld();
    const wish = { mysqld, directory, cacheDirectory, serverId, port, extraLines };
    const sandbox = await createSandbox(wish);
    const server = new LabServer(sandbox);
    try {
      await startSandbox(sandbox, { deadlineMs: startMs });
      return server;
    } catch (error) {
      await removeSandbox(sandbox);
      throw setupError(error);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await removeSandbox(this.sandbox);
  }
}

/** In a user namespace the same files have another owner, so the executable would keep replacing them. */
function userKey(): string {
  return `${Deno.uid()}-${Deno.statSync("/").uid}`;
}
