/** Checks the files that a configuration refers to, as the agent does at startup. */
import { type FileFindings, type FoundConfig, readFoundConfig } from "../../../config/config.ts";
import { nearestName } from "../../../config/nearest_name.ts";
import { checkCommandSyntax } from "../../routing/hooks/syntax.ts";
import { missingSecretAdvice } from "../../../state/path_advice.ts";
import { localAddressOf, loopbackOnlyWarning } from "../../../host/own_address.ts";
import {
  checkConfigMode,
  type LoadedSecrets,
  loadSecrets,
  readSecretFile,
  rotationWarnings,
  secretWarnings,
} from "../../../credentials/secrets.ts";
import type { Config } from "../../../config/config_shape.ts";
import { checkAutoStart, readServerLocation } from "../../mysql/server/server.ts";
import { whyNoPassword } from "../../../../mysql/accounts/replication_account.ts";
import { messageOf } from "../../../../lib/text.ts";
import type { Secret } from "../../../config/secret.ts";
import { Connection } from "../../../../mysql/client/client.ts";
import { DatabaseError } from "../../../../mysql/client/client_error.ts";
import type { Sysvars } from "../../../../mysql/sql/sysvars.ts";
import { keyOf } from "../../monitoring/webhooks/signature.ts";
import { loadTls } from "../../../transport/tls/files.ts";
import { readPreferredUser, serverAddress, transportOf } from "../../mysql/server/database.ts";
import { readCaFile } from "../../../../lib/trust_store.ts";
import { mayExist } from "../../../../lib/files.ts";

/** Problems and warnings for the files of a valid configuration. */
export async function checkFiles(found: FoundConfig): Promise<FileFindings> {
  const { path, paths } = found;
  const read = readFoundConfig(found);
  if (read.kind === "wrong") return { problems: [], warnings: [] };
  const { config } = read;
  const [mode, started] = await Promise.all([
    checkConfigMode(path, config),
    checkAutoStart(config),
  ]);
  const unit = started === null ? {} : { unit: `${started.reason}; ${started.remedy}` };
  const commands = await checkCommandSyntax(config);
  const known = [...commands.problems, ...paths?.problem ? [paths.problem] : []];
  const warnings = [
    ...found.hooksWarning === undefined ? [] : [found.hooksWarning],
    ...commands.warnings,
    ...(mode === null ? [] : [mode]),
    ...await bindHostWarnings(config),
    ...await serverFiles(config),
    ...await webhookFiles(config),
  ];
  try {
    const secrets = await loadSecrets(config);
    // A host that lists rpc.agents only runs commands, so its certificate needs no particular name.
    await loadTls(config.tls, config.rpc.agents.length > 0 ? null : config.server.endpoint.host);
    warnings.push(...secretWarnings(config, secrets), ...rotationWarnings(secrets));
    if (!config.raft.witness) {
      warnings.push(...await unknownSysvars(config, secrets.mysqlPassword));
    }
    const problems = [...known, ...secretProblems(config, secrets)];
    return { problems, warnings, ...unit };
  } catch (error) {
    const advice = missingSecretAdvice(found, config).join(" ");
    const messages = [...messagesOf(error)];
    // The secret is the last of the files that are read together.
    if (advice !== "") messages.push(`${messages.pop()}. ${advice}`);
    return { problems: [...known, ...messages], warnings, ...unit };
  }
}

function secretProblems(
  { raft, replication }: Config,
  { replicationPassword }: LoadedSecrets,
): readonly string[] {
  const reason = raft.witness ? null : whyNoPassword(replicationPassword.reveal());
  const key = replication.password.kind === "file" ? "passwd-file" : "passwd";
  return reason === null ? [] : [`replication.${key}: ${reason}`];
}

async function bindHostWarnings({ rpc }: Config): Promise<readonly string[]> {
  const address = await localAddressOf(rpc.bindHost);
  return address === "" ? [] : [loopbackOnlyWarning(rpc.bindHost, address)];
}

/** Missing files are only a warning: the agent starts, but cannot start MySQL. */
async function serverFiles(config: Config): Promise<readonly string[]> {
  if (config.raft.witness) return [];
  const { mysqld, defaultsFile } = await readServerLocation(config);
  const named = [["mysql.defaults-file", defaultsFile]];
  if (config.mysql.service === null) named.push(["mysql.mysqld", mysqld]);
  const warnings: string[] = [];
  for (const [key = "", path = ""] of named) {
    if (!await mayExist(path)) {
      warnings.push(`${key}: ${JSON.stringify(path)} does not exist; set this key to where it is`);
    }
  }
  return warnings;
}

/** An unusable file is only a warning: the agent starts, but sends no webhooks. */
async function webhookFiles({ webhooks }: Config): Promise<readonly string[]> {
  const { secretFile, caFile } = webhooks;
  const results = await Promise.allSettled([
    secretFile && readSecretFile(secretFile, "webhooks.secret-file").then(keyOf),
    caFile && readCaFile(caFile, "webhooks.ca-file"),
  ]);
  return results.flatMap((result) => result.status === "rejected" ? messagesOf(result.reason) : []);
}

function messagesOf(error: unknown): readonly string[] {
  const errors: readonly unknown[] = error instanceof AggregateError ? error.errors : [error];
  return errors.map(messageOf);
}

/** A stopped server refuses at once, but a busy one may be slow to accept. */
const connectMs = 5_000;
const queryMs = 5_000;

/**
 * One warning per unknown variable. None if MySQL is not running, because it may not be installed
 * yet.
 */
export async function unknownSysvars(
  config: Config,
  password: Secret,
): Promise<readonly string[]> {
  const { mysql } = config;
  const wanted = [
    ...namesOf("mysql.master-sysvars", mysql.leaderSysvars),
    ...namesOf("mysql.slave-sysvars", mysql.followerSysvars),
  ];
  if (wanted.length === 0) return [];
  const known = await variablesOf({
    user: mysql.admin,
    preferredUser: await readPreferredUser(config),
    password: password.reveal(),
    transport: await transportOf(config),
    ...serverAddress(config),
    connectMs,
  }).catch((error: unknown) => isAbsent(error) ? null : messageOf(error));
  if (known === null) return [];
  if (typeof known === "string") {
    return [`mysql.*-sysvars are not compared with the server: ${known}`];
  }
  return wanted.filter(({ name }) => !known.includes(name)).map(({ key, name }) => {
    const nearest = nearestName(name, known);
    const advice = nearest === null ? "correct or remove it" : `did you mean ${nearest}?`;
    return `${key}: this server has no variable ${name}, ${advice}`;
  });
}

function isAbsent(error: unknown): boolean {
  return error instanceof DatabaseError && ["refused", "unreachable"].includes(error.kind);
}

function namesOf(key: string, { settings }: Sysvars) {
  return settings.map(({ name }) => ({ key, name }));
}

async function variablesOf(
  options: Parameters<typeof Connection.connect>[0],
): Promise<readonly string[]> {
  await using connection = await Connection.connect(options);
  const rows = await connection.query("SHOW GLOBAL VARIABLES", { deadlineMs: queryMs });
  return rows.map((row) => String(row["Variable_name"]).toLowerCase());
}
