/** Asks whoever answers at the address of our server who it is and where it keeps its files. */

import type { Endpoint } from "../client/client.ts";
import { DatabaseError } from "../client/client_error.ts";
import { messageOf } from "../../lib/message_of.ts";
import { takesConnections } from "./reach.ts";
import { type Row, text } from "../sql/rows.ts";
import { below, errorLogBelow, type ServerPaths } from "./server_paths.ts";
import { within } from "../../lib/real_clock.ts";

export interface ReportedIdentity extends ServerPaths {
  readonly uuid: string;
  readonly hostname: string;
  /** Where it answered: a socket or host:port. */
  readonly address: string;
}

export type Answer =
  /** Nobody listens there. */
  | { readonly kind: "silent" }
  /** Somebody does, and says nothing of himself. */
  | { readonly kind: "shut"; readonly because: string }
  | { readonly kind: "server"; readonly is: ReportedIdentity };

const askMs = 1_000;
const sql =
  "SELECT @@datadir AS folder, @@pid_file AS pid, @@log_error AS log, @@socket AS socket," +
  " @@hostname AS host, @@server_uuid AS uuid";

export interface AnswerParts {
  /** One query by a session of the agent: a login of its own would be one more that may lock the account. */
  readonly ask: (sql: string) => Promise<readonly Row[]>;
  readonly endpoint: Pick<Endpoint, "socketPath" | "elsewhere" | "host" | "port">;
}

/** Leaves nothing behind. */
export async function askServer({ ask, endpoint }: AnswerParts): Promise<Answer> {
  const late = () =>
    new DatabaseError(`no answer within ${askMs} ms`, { kind: "timeout", code: "", errno: 0 });
  try {
    const [row = {}] = await within(askMs, ask(sql), late);
    const { socketPath, host = "localhost", port = 3306 } = endpoint;
    return {
      kind: "server",
      is: portraitOf((name) => text(row, name, ""), socketPath ?? `${host}:${port}`),
    };
  } catch (error) {
    if (error instanceof DatabaseError && error.kind === "refused") return { kind: "silent" };
    // A login that was refused before is not tried again each time, whoever is there now.
    return await listens(endpoint)
      ? { kind: "shut", because: messageOf(error) }
      : { kind: "silent" };
  }
}

function portraitOf(value: (name: string) => string, address: string): ReportedIdentity {
  const dataFolder = below("/", value("folder"));
  return {
    dataFolder,
    pidFile: below(dataFolder, value("pid")),
    errorLog: errorLogBelow(dataFolder, value("log")),
    socket: value("socket") === "" ? null : below(dataFolder, value("socket")),
    hostname: value("host"),
    uuid: value("uuid"),
    address,
  };
}

/** Who takes connections and is silent is somebody all the same. */
async function listens(
  { socketPath, elsewhere = [], host = "localhost", port = 3306 }: AnswerParts["endpoint"],
): Promise<boolean> {
  const places = socketPath === undefined ? [{ host, port }] : [{ path: socketPath }, ...elsewhere];
  for (const place of places) if (await takesConnections(place, askMs)) return true;
  return false;
}
