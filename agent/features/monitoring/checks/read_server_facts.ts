/** Reads the local MySQL's settings through a new login, as a starting agent would. */
import type { Config } from "../../../config/config_shape.ts";
import { isLoopback } from "../../../config/endpoint.ts";
import type { LoginFacts, OptionFiles } from "../../../diagnosis/checks/host_facts.ts";
import { slowGreetingMs } from "../../../diagnosis/checks/host.ts";
import { isSameValue } from "../../../diagnosis/checks/variables.ts";
import { readOwnLines } from "../../../../mysql/server/option_files.ts";
import { DatabaseError } from "../../../../mysql/client/client_error.ts";
import { explainRefusal, missingSocketAdvice } from "../../../../mysql/client/login.ts";
import { stopwatch } from "../../../../lib/real_clock.ts";
import { messageOf } from "../../../../lib/text.ts";
import {
  findOptionErrors,
  readWritten,
  type StartedBy,
} from "../../../../mysql/server/server_location.ts";
import { readServerInventory, type ServerInventory } from "../../../../mysql/facts/inventory.ts";
import { chooseRunning } from "../../mysql/server/server.ts";
import type { ServerLocation } from "../../../ports.ts";
import { text } from "../../../../mysql/sql/rows.ts";
import { connectAsAgent } from "../../mysql/server/database.ts";
import { ownName } from "../../mysql/server/server_changes.ts";
import { isSkipGrantTables } from "../../../../mysql/accounts/privileges.ts";
import { readPasswordExpiries } from "../../../../mysql/accounts/expiry.ts";

const queryMs = 5_000;

/** A refused login is not retried, because that could lock the account. */
export async function readServerSettings(
  config: Config,
  location: ServerLocation,
  scanMs: number,
): Promise<LoginFacts> {
  let greetingMs = Infinity;
  const logIn = () => {
    const elapsed = stopwatch();
    return connectAsAgent(config, { greeted: () => greetingMs = Math.min(greetingMs, elapsed()) });
  };
  try {
    await using connection = await logIn();
    // A brief load can delay one login. Repeating a very slow one would exceed the caller's deadline.
    if (greetingMs > slowGreetingMs && greetingMs < 4 * slowGreetingMs) {
      await using _second = await logIn().catch(() => null);
    }
    const query = (sql: string) => connection.query(sql, { deadlineMs: queryMs });
    const plugins = await query("SHOW PLUGINS");
    const expiries = await readPasswordExpiries(query, config.replication.user).catch(() => null);
    const found = await readServerInventory(connection, queryMs, scanMs);
    const { mysql, server: { endpoint: { host } } } = config;
    const start = startOf(config, location);
    const known = [...found.variables.keys(), ...plugins.map((row) => text(row, "Name"))];
    const options = {
      ...optionPlace(start, location, found),
      errors: await findOptionErrors(start, known),
    };
    const closed = options.written.get("super-read-only");
    return {
      kind: "in",
      greetingMs,
      server: {
        ...found,
        expiries,
        // Behind a forward the server may listen on loopback, and hosts may share an address.
        address: isLoopback(host) || mysql.advertise !== null ? null : host,
        startsReadOnly: closed !== undefined && isSameValue(closed, "ON"),
        knownByName: mysql.socket === null && found.account.endsWith("@localhost"),
        followerSets: new Set(mysql.followerSysvars.settings.map(({ name }) => name)),
      },
      options,
    };
  } catch (error) {
    if (isSkipGrantTables(error)) return { kind: "skipsGrantTables" };
    const unreachable = error instanceof DatabaseError && unreachableKinds.has(error.kind);
    if (unreachable) return { kind: "silent", reason: messageOf(error) };
    const known = error instanceof DatabaseError ? explainRefusal(error, config.mysql.admin) : null;
    // MySQL has then refused the TCP fallback.
    if (known !== null && config.mysql.socket !== null && !exists(config.mysql.socket)) {
      return { kind: "refused", reason: known.reason, remedy: missingSocketAdvice };
    }
    return {
      kind: "refused",
      ...known ?? { reason: messageOf(error), remedy: "correct [mysql] in the configuration" },
    };
  }
}

const unreachableKinds: ReadonlySet<string> = new Set([
  "refused",
  "unreachable",
  "timeout",
  "lost",
]);

function startOf(config: Config, { mysqld, defaultsFile }: ServerLocation): StartedBy {
  const running = chooseRunning(config.mysql);
  // A server started without --defaults-file reads several option files.
  const readsAll = running !== null && running.defaultsFile === null;
  return { mysqld, args: readsAll ? [] : [`--defaults-file=${defaultsFile}`] };
}

function optionPlace(
  { args }: StartedBy,
  location: ServerLocation,
  { persisted }: ServerInventory,
): OptionFiles {
  const { options, directories } = readWritten(args);
  const directory = directories.findLast(exists);
  const ownFile = directory === undefined ? null : `${directory}/${ownName}`;
  const ownLines = ownFile === null || !exists(ownFile)
    ? []
    : readOwnLines(Deno.readTextFileSync(ownFile));
  return {
    file: location.defaultsFile,
    ownFile: ownLines === null ? null : ownFile,
    ownLines: ownLines ?? [],
    written: options,
    persisted,
  };
}

function exists(path: string): boolean {
  try {
    Deno.statSync(path);
    return true;
  } catch {
    return false;
  }
}
