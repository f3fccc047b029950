/**
 * MySQL Router on the clients' host, in front of a replication group. It has the configuration that
 * `mysqlrouter --bootstrap` writes, except that it listens on free loopback ports and has no REST API.
 */
import { join } from "node:path";
import {
  connectAsRoot,
  findFreePorts,
  runStatements,
  type Sandbox,
} from "../../sandbox/sandbox.ts";
import { defaultDeadlineMs, waitFor } from "../../sandbox/wait.ts";
import type { Account } from "../../sandbox/workload.ts";
import { describeResult, run, succeeded } from "../../lib/process.ts";
import { Connection } from "../../mysql/client/client.ts";
import { findRouter } from "../../tests/lab/checkout.ts";
import { clusterMetadata } from "./cluster_metadata.ts";

/** The default `ttl`: how often Router asks the group for its primary. */
export const routerPollMs = 500;

const host = "127.0.0.1";
/** The first leads to the primary. */
const routes = ["rw", "ro", "rw_split", "x_rw", "x_ro"];

export interface Router extends AsyncDisposable {
  /** `host:port` for writes. */
  readonly endpoint: string;
}

/** Returns once the account can log in through Router. Needs root. */
export async function startRouter(primary: Sandbox, account: Account): Promise<Router> {
  const program = await findRouter();
  const plugins = join(program, "../../prefix/usr/lib/mysqlrouter/plugin");
  await using onFailure = new AsyncDisposableStack();
  const directory = Deno.makeTempDirSync({ prefix: "xenon-router-" });
  onFailure.defer(() => Deno.remove(directory, { recursive: true }));
  await runStatements(connectAsRoot(primary), ...clusterMetadata);
  const ports = findFreePorts(routes.length);
  const result = await run([
    program,
    "--bootstrap=root@localhost",
    `--bootstrap-socket=${primary.socket}`,
    `--directory=${directory}`,
    "--user=root",
    "--disable-rest",
    `--report-host=${host}`,
    `--conf-bind-address=${host}`,
    `--conf-set-option=DEFAULT.plugin_folder=${plugins}`,
    ...routes.map((route, index) =>
      `--conf-set-option=routing:bootstrap_${route}.bind_port=${ports[index]}`
    ),
  ], { deadlineMs: defaultDeadlineMs, stdin: `${primary.rootPassword}\n` });
  if (!succeeded(result)) throw new Error(`${describeResult(result)}\n${result.stderrTail}`);

  const args = ["--config", `${directory}/mysqlrouter.conf`];
  onFailure.use(new Deno.Command(program, { args, stdin: "null", stdout: "null" }).spawn());
  const [port = 0] = ports;
  const login = { ...account, host, port, connectMs: defaultDeadlineMs };
  const readLog = () => Deno.readTextFileSync(`${directory}/log/mysqlrouter.log`);
  await using _connection = await waitFor(
    () => Connection.connect(login).catch(() => null),
    () => `Router accepts no login:\n${readLog()}`,
  );
  return Object.assign(onFailure.move(), { endpoint: `${host}:${port}` });
}
