/** Queries the server at the configured address for its identity and paths. */

import type { Endpoint } from "../client/client.ts";
import { DatabaseError } from "../client/client_error.ts";
import { messageOf } from "../../lib/message_of.ts";
import { takesConnections } from "./reach.ts";
import { type Query, text } from "../sql/rows.ts";
import { below, errorLogBelow, type ServerPaths } from "./server_paths.ts";
import { within } from "../../lib/real_clock.ts";

export interface ReportedIdentity extends ServerPaths {
  readonly uuid: string;
  readonly hostname: string;
  /** A socket path or host:port. */
  readonly address: string;
}

export type IdentityResult =
  /** Nothing is listening. */
  | { readonly kind: "silent" }
  /** Something is listening, but the query failed. */
  | { readonly kind: "shut"; readonly because: string }
  | { readonly kind: "server"; readonly is: ReportedIdentity };

const askMs = 1_000;
const sql =
  "SELECT @@datadir AS directory, @@pid_file AS pid, @@log_error AS log, @@socket AS socket," +
  " @@hostname AS host, @@server_uuid AS uuid";

export interface IdentityQueryParts {
  /** Runs a query on an agent session. A separate login could add to an account lockout. */
  readonly ask: Query;
  readonly endpoint: Pick<Endpoint, "socketPath" | "elsewhere" | "host" | "port">;
}

export async function askServer({ ask, endpoint }: IdentityQueryParts): Promise<IdentityResult> {
  const late = () =>
    new DatabaseError(`no answer within ${askMs} ms`, { kind: "timeout", code: "", errno: 0 });
  try {
    const [row = {}] = await within(askMs, ask(sql), late);
    const { socketPath, host = "localhost", port = 3306 } = endpoint;
    return {
      kind: "server",
      is: identityOf((name) => text(row, name, ""), socketPath ?? `${host}:${port}`),
    };
  } catch (error) {
    if (error instanceof DatabaseError && error.kind === "refused") return { kind: "silent" };
    // The error may be a cached refusal, so check whether anything is listening now.
    return await listens(endpoint)
      ? { kind: "shut", because: messageOf(error) }
      : { kind: "silent" };
  }
}

function identityOf(value: (name: string) => string, address: string): ReportedIdentity {
  const dataDirectory = below("/", value("directory"));
  return {
    dataDirectory,
    pidFile: below(dataDirectory, value("pid")),
    errorLog: errorLogBelow(dataDirectory, value("log")),
    socket: value("socket") === "" ? null : below(dataDirectory, value("socket")),
    hostname: value("host"),
    uuid: value("uuid"),
    address,
  };
}

/** Whether any of the endpoint's addresses accepts connections. */
async function listens(
  { socketPath, elsewhere = [], host = "localhost", port = 3306 }: IdentityQueryParts["endpoint"],
): Promise<boolean> {
  const addresses = socketPath === undefined
    ? [{ host, port }]
    : [{ path: socketPath }, ...elsewhere];
  for (const address of addresses) if (await takesConnections(address, askMs)) return true;
  return false;
}
