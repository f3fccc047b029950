/** The temporary server of a restore: its account, and the settings with which each transaction originally ran. */
import { isDeepStrictEqual } from "node:util";
import { Connection } from "../../mysql/client/client.ts";
import { loginMsMax } from "../../mysql/client/slow_logins.ts";
import { DatabaseError } from "../../mysql/client/client_error.ts";
import { type GtidSet, intersect, isEmpty, subtract, union } from "../../mysql/gtid.ts";
import type { ServerVariables } from "../../mysql/server/server_variables.ts";
import { quoteString } from "../../mysql/sql/quote.ts";
import { readSystemTimeZone, timeZoneFile } from "../temporary/time_zone.ts";
import {
  type ServerSettings,
  setAfterStart,
  settingsOfHost,
  startOptions,
} from "../temporary/server_settings.ts";
import type { Plan } from "./plan.ts";
import {
  crashRecoveryMs,
  stopServerIn,
  TemporaryServer,
  type TemporaryServerOptions,
} from "../temporary/server.ts";
import { realDirectories } from "../files/real_directories.ts";
import { has } from "../../mysql/capabilities.ts";
import { versionOf } from "../../mysql/server/server.ts";
import type { Version } from "../../mysql/version.ts";
import { writeAtomically } from "../../lib/files.ts";
import { newPassword } from "../../mysql/accounts/new_password.ts";
import { createAdministrator } from "../../mysql/accounts/own_accounts.ts";

/** A part of the replay that needs no restart of the server. */
export interface Stage {
  readonly settings: ServerSettings;
  /** The set at its end. */
  readonly gtids: GtidSet;
}

type Report = (line: string) => void;

/** The restored accounts keep their passwords, which the operator of an empty host may not have at hand. */
export const restoreAccount = "xenon_restore";

/** The applier silently skips events that carry its own server_id, so no member may ever have had this one. */
const serverId = 4_294_967_294;
const applierWorkers = 4;
const limits = { deadlineMs: 600_000 };

/** At least one stage. A segment without settings keeps those before it, and a backup gets those of this host. */
export function stagesOf(
  { backup, segments, gtids }: Pick<Plan, "backup" | "segments" | "gtids">,
  host: ServerVariables,
): readonly Stage[] {
  const stages: Stage[] = [];
  let stage: Stage = { settings: backup.server ?? settingsOfHost(host), gtids: backup.gtids };
  const forReplay = (settings: ServerSettings) => ({ ...settings, persisted: {} });
  for (const segment of segments) {
    const added = subtract(intersect(segment.gtids, gtids), stage.gtids);
    if (isEmpty(added)) continue;
    const settings = segment.server ?? stage.settings;
    const changed = !isDeepStrictEqual(forReplay(settings), forReplay(stage.settings));
    if (changed && stage.gtids !== backup.gtids) stages.push(stage);
    stage = { settings, gtids: union(stage.gtids, added) };
  }
  return [...stages, { ...stage, gtids }];
}

/** The caller stops the server, also if this throws. */
export async function startWithSettings(
  start: TemporaryServerOptions,
  settings: ServerSettings,
  warn: Report,
): Promise<TemporaryServer> {
  const options = [...start.options, ...startOptions(settings)];
  const wanted = settings.systemTimeZone;
  // A mysqld with file capabilities ignores a private time zone file. The host's own zone may still match.
  for (const systemTimeZone of [wanted, ""]) {
    await stopServerIn(start.workDirectory);
    const server = await startReplayServer({ ...start, options }, systemTimeZone);
    await using connection = await server.connect();
    if (
      wanted !== "" && await readSystemTimeZone((sql) => connection.query(sql, limits)) !== wanted
    ) continue;
    for (const [name, value] of Object.entries(settings.variables)) {
      if (!setAfterStart.includes(name) || await trySet(connection, `GLOBAL ${name}`, value)) {
        continue;
      }
      warn(`the replay cannot use the primary's ${name} = ${value}`);
    }
    return server;
  }
  throw new Error(
    "The temporary server does not accept the primary's system time zone: " +
      "run the restore as root, or set TZ to that zone",
  );
}

/** `systemTimeZone` is from `readSystemTimeZone`. An empty one keeps the zone of this process. */
export async function startReplayServer(
  start: TemporaryServerOptions,
  systemTimeZone = "",
): Promise<TemporaryServer> {
  const { workDirectory: directory, owner } = start;
  const version = await versionOf(start.mysqld);
  const forServer = Deno.uid() === 0 ? { owner } : {};
  await realDirectories.removeTree(`${directory}/relay`);
  await realDirectories.make(`${directory}/relay`, owner);
  await realDirectories.make(`${directory}/tmp`, owner);
  const zoneFile = `${directory}/localtime`;
  if (systemTimeZone) await writeAtomically(zoneFile, timeZoneFile(systemTimeZone), forServer);
  const password = newPassword(crypto.getRandomValues(new Uint8Array(12)).toHex());
  const init = `DROP USER IF EXISTS ${restoreAccount}@localhost;\n` +
    createAdministrator(restoreAccount, password).map(({ sql }) => `${sql};\n`).join("");
  await writeAtomically(`${directory}/init.sql`, init, forServer);
  const server = await TemporaryServer.start({
    ...start,
    version,
    options: [...replayOptions(directory, version), ...start.options],
    account: { user: restoreAccount, password },
    environment: systemTimeZone ? { TZ: `:${zoneFile}` } : {},
    deadlineMs: crashRecoveryMs,
  }).finally(() => Deno.remove(`${directory}/init.sql`));
  await writeAtomically(
    clientFileOf(server),
    `[client]\nuser=${restoreAccount}\npassword="${password}"\nsocket="${server.socketPath}"\n`,
  );
  return server;
}

/** An option file for mysql and mysqldump, readable by its creator only. */
export function clientFileOf({ directory }: Pick<TemporaryServer, "directory">): string {
  return `${directory}/client.cnf`;
}

/** Connects to the temporary server of a restore with the option file that it printed. */
export async function connectToRestored(clientFile: string): Promise<Connection> {
  const text = await Deno.readTextFile(clientFile);
  const value = (name: string) => new RegExp(`^${name}="?([^"\\n]*)`, "m").exec(text)?.[1] ?? "";
  const login = { user: value("user"), password: value("password"), socketPath: value("socket") };
  return await Connection.connect({ ...login, connectMs: loginMsMax });
}

function replayOptions(directory: string, version: Version): readonly string[] {
  const replica = has(version, "variables with replica and source") ? "replica" : "slave";
  const ordered = has(version, "ordered parallel apply by default");
  return [
    `--init-file=${directory}/init.sql`,
    `--tmpdir=${directory}/tmp`,
    "--gtid-mode=ON",
    "--enforce-gtid-consistency=ON",
    `--server-id=${serverId}`,
    `--relay-log=${directory}/relay/relay`,
    `--skip-${replica}-start`,
    `--${replica}-parallel-workers=${applierWorkers}`,
    ...ordered ? [] : [`--${replica}-parallel-type=LOGICAL_CLOCK`],
    `--${replica}-preserve-commit-order=OFF`,
    `--${replica}-pending-jobs-size-max=1G`,
    // The primary has accepted every statement, perhaps because its settings were lenient.
    "--max-allowed-packet=1G",
    "--innodb-strict-mode=OFF",
    // The applier keeps this mode. DATA DIRECTORY would name the files of the real server.
    "--sql-mode=NO_DIR_IN_CREATE",
    "--loose-restrict-fk-on-non-standard-key=OFF",
    ...has(version, "mysql_native_password enabled by default")
      ? []
      : ["--loose-mysql-native-password=ON"],
    // After a crash the replay continues from gtid_executed, which InnoDB keeps consistent with the data.
    "--innodb-flush-log-at-trx-commit=0",
    "--performance-schema=OFF",
  ];
}

/** The agent sets these according to the server's role. */
const roleVariable = /read_only$|^offline_mode$|^rpl_semi_sync_|^skip_(replica|slave)_start$/;
/** These could prevent a start on another host, or let a copy act as the original. */
const hostVariable =
  /^server_id$|port$|^innodb_(buffer_pool_|redo_log_capacity|log_file)|^event_scheduler$|^group_replication_|^require_secure_transport$/;

/** Repeats the primary's SET PERSIST statements, and names the settings that the operator must add. */
export async function restorePersisted(
  connection: Connection,
  { variables, persisted }: ServerSettings,
  { host, report }: { readonly host: ServerVariables; readonly report: Report },
): Promise<void> {
  const restored: string[] = [];
  const left: string[] = [];
  for (const [name, value] of Object.entries(persisted)) {
    if (roleVariable.test(name)) continue;
    const done = value !== null && !hostVariable.test(name) &&
      await trySet(connection, `PERSIST_ONLY ${name}`, value);
    if (done) restored.push(name);
    else left.push(value === null ? name : `${name} = ${value}`);
  }
  const here = settingsOfHost(host).variables;
  const different = Object.entries(variables)
    .filter(([name, value]) =>
      !restored.includes(name) && value.toUpperCase() !== (here[name] ?? value).toUpperCase()
    )
    .map(([name, value]) => `${name === "time_zone" ? "default_time_zone" : name} = ${value}`);
  if (restored.length > 0) report(`Restored the persisted variables ${restored.join(", ")}`);
  if (left.length > 0) {
    report(`Warning: these persisted variables are not restored: ${left.join(", ")}`);
  }
  if (different.length === 0) return;
  const listed = different.join(", ");
  report(
    `Warning: the primary had other settings than this host. Add to the option file: ${listed}`,
  );
}

/** False if the server rejects the variable or the value. */
async function trySet(connection: Connection, variable: string, value: string): Promise<boolean> {
  const literal = /^\d+(\.\d+)?$/.test(value) ? value : quoteString(value);
  try {
    await connection.query(`SET ${variable} = ${literal}`, limits);
    return true;
  } catch (error) {
    if (error instanceof DatabaseError && error.kind === "sql") return false;
    throw error;
  }
}
