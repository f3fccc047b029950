/** Reads the local MySQL's settings through a new login, as a starting agent would. */
import type { Config } from "../../base/config/config_shape.ts";
import { isLoopback } from "../../base/config/endpoint.ts";
import type { LoginFacts, OptionFiles } from "../checks/host_facts.ts";
import { isSame, readOwnLines } from "../checks/setting_fixes.ts";
import { loadSource } from "../../base/credentials/secrets.ts";
import { Connection, type ConnectOptions } from "../../../mysql/client/client.ts";
import { DatabaseError } from "../../../mysql/client/client_error.ts";
import { plainMode } from "../../../mysql/client/sessions.ts";
import { explainRefusal } from "../../../mysql/client/login_advice.ts";
import { messageOf } from "../../../lib/message_of.ts";
import {
  findOptionErrors,
  readWritten,
  type StartedBy,
} from "../../../mysql/server/server_location.ts";
import { type Survey, survey } from "../../../mysql/facts/survey.ts";
import { placeOf, transportOf } from "../server/database.ts";
import { chooseRunning, type ServerLocation } from "../server/server.ts";
import { text } from "../../../mysql/sql/rows.ts";

/** A server whose DNS lookups time out takes ten seconds to send its greeting. */
const loginMs = 15_000;
const queryMs = 5_000;

/** Logs in with the agent's account. */
export async function connectAsAgent(
  config: Config,
  how: Pick<ConnectOptions, "greeted">,
): Promise<Connection> {
  const { admin, password } = config.mysql;
  const connection = await Connection.connect({
    user: admin,
    password: (await loadSource(password, "mysql.passwd-file")).reveal(),
    transport: await transportOf(config),
    ...placeOf(config),
    connectMs: loginMs,
    programName: "xenon-doctor",
    ...how,
  });
  await plainMode(connection, queryMs);
  return connection;
}

/** A refused login is not retried, because that could lock the account. */
export async function readServerSettings(
  config: Config,
  place: ServerLocation,
): Promise<LoginFacts> {
  const begunAt = performance.now();
  let greetingMs = 0;
  try {
    const greeted = () => greetingMs = performance.now() - begunAt;
    await using connection = await connectAsAgent(config, { greeted });
    const seen = await survey(connection, queryMs);
    const { mysql, server: { endpoint: { host } } } = config;
    const start = startOf(config, place);
    const plugins = await connection.query("SHOW PLUGINS", { deadlineMs: queryMs });
    const known = [...seen.variables.keys(), ...plugins.map((row) => text(row, "Name"))];
    const options = {
      ...optionPlace(start, place, seen),
      errors: await findOptionErrors(start, known),
    };
    const closed = options.written.get("super-read-only");
    return {
      kind: "in",
      greetingMs,
      server: {
        ...seen,
        // Behind a forward the server may listen on loopback, and hosts may share an address.
        address: isLoopback(host) || mysql.advertise !== null ? null : host,
        startsReadOnly: closed !== undefined && isSame(closed, "ON"),
        knownByName: mysql.socket === null && seen.account.endsWith("@localhost"),
        followerSets: new Set(mysql.followerSysvars.settings.map(({ name }) => name)),
      },
      options,
    };
  } catch (error) {
    const silent = error instanceof DatabaseError && unreachableKinds.has(error.kind);
    if (silent) return { kind: "silent", because: messageOf(error) };
    const known = error instanceof DatabaseError ? explainRefusal(error) : null;
    return {
      kind: "refused",
      ...known ?? { because: messageOf(error), remedy: "correct [mysql] in the configuration" },
    };
  }
}

const unreachableKinds: ReadonlySet<string> = new Set([
  "refused",
  "unreachable",
  "timeout",
  "lost",
]);

/**
 * MySQL reads option files in name order, so this one overrides those of packages and operators.
 */
const ownName = "zz-xenon.cnf";

function startOf(config: Config, { mysqld, defaultsFile }: ServerLocation): StartedBy {
  const running = chooseRunning(config.mysql);
  // A server started without --defaults-file reads several option files.
  const readsAll = running !== null && running.defaultsFile === null;
  return { mysqld, words: readsAll ? [] : [`--defaults-file=${defaultsFile}`] };
}

function optionPlace(
  { words }: StartedBy,
  place: ServerLocation,
  { persisted }: Survey,
): OptionFiles {
  const { options, directories } = readWritten(words);
  const directory = directories.findLast(exists);
  const ownFile = directory === undefined ? null : `${directory}/${ownName}`;
  const ownLines = ownFile === null || !exists(ownFile)
    ? []
    : readOwnLines(Deno.readTextFileSync(ownFile));
  return {
    file: place.defaultsFile,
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
