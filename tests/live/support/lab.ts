/** Shared by the tests with real servers: a single server, and temporary directories. */

import { cacheDirectory, findMysqld } from "../../lab/checkout.ts";
import {
  createSandbox,
  findFreePorts,
  removeSandbox,
  type Sandbox,
  startSandbox,
} from "../../../sandbox/sandbox.ts";
import { setupError } from "../../lab/setup_timeout.ts";
import { Connection } from "../../../mysql/client/client.ts";

const startMs = 60_000;

/** A root connection with the product's session settings. */
export function connectAsXenon({ socket, rootPassword }: Sandbox): Promise<Connection> {
  const login = { user: "root", password: rootPassword, socketPath: socket };
  return Connection.connect({ ...login, connectMs: startMs });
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
    const request = { mysqld, directory, cacheDirectory, serverId, port, extraLines };
    const sandbox = await createSandbox(request);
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
