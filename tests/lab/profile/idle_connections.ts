/** Idle client connections. A child process holds them, so that their end delays no writer of a test. */
import { Connection } from "../../../mysql/client/client.ts";
import { defaultDeadlineMs } from "../../../sandbox/wait.ts";
import type { Account } from "../../../sandbox/workload.ts";

export interface Login extends Account {
  readonly host: string;
  readonly port: number;
}

const concurrentLogins = 8;
/** TLS handshakes would take most of the time. */
const transport = { mode: "DISABLED", ca: null } as const;
const requestVariable = "XENON_IDLE_CONNECTIONS";

/** Each connection has run one statement. Those that the server closes are not reopened. */
export async function openIdleConnections(login: Login, count: number): Promise<AsyncDisposable> {
  const child = new Deno.Command(Deno.execPath(), {
    args: ["run", "--quiet", "-A", import.meta.url],
    env: { [requestVariable]: JSON.stringify({ login, count }) },
    stdin: "piped",
    stdout: "piped",
  }).spawn();
  let closed: Promise<unknown> | undefined;
  const close = async () => void await (closed ??= child.stdin.close().then(() => child.status));
  for await (const _ready of child.stdout) return { [Symbol.asyncDispose]: close };
  await close();
  throw new Error(`Cannot open ${count} connections to ${login.host}:${login.port}`);
}

/** The caller closes them. */
export async function openConnections(login: Login, count: number): Promise<Connection[]> {
  const connections: Connection[] = [];
  // After one login with TLS, the server has the password in its cache.
  await (await Connection.connect({ ...login, connectMs: defaultDeadlineMs })).close();
  let started = 0;
  await Promise.all(Array.from({ length: concurrentLogins }, async () => {
    while (started++ < count) {
      const options = {
        ...login,
        transport,
        programName: "application",
        connectMs: defaultDeadlineMs,
      };
      const connection = await Connection.connect(options);
      connections.push(connection);
      await connection.query("SELECT 1", { deadlineMs: defaultDeadlineMs });
    }
  }));
  return connections;
}

if (import.meta.main) {
  const { login, count } = JSON.parse(Deno.env.get(requestVariable)!);
  await openConnections(login, count);
  Deno.stdout.writeSync(new Uint8Array(1));
  // Like a connection pool, the blocked process does not read from idle sockets.
  Deno.stdin.readSync(new Uint8Array(1));
  Deno.exit();
}
