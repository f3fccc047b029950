/** Reads the files that a configuration names, as an agent does when it starts. */
import { type FileFindings, type FoundConfig, parseConfig } from "../config/config.ts";
import { checkCommandSyntax } from "../hooks/command_syntax.ts";
import { localAddressOf, loopbackOnlyWarning } from "../host/own_address.ts";
import { secretWarnings } from "../credentials/secret_warnings.ts";
import {
  checkConfigMode,
  type LoadedSecrets,
  loadSecrets,
  readSecretFile,
} from "../credentials/secrets.ts";
import type { Config } from "../config/config_shape.ts";
import { ownStart, readServerPlace } from "./server.ts";
import { whyNoPassword } from "../../mysql/accounts/replication_account.ts";
import { messageOf } from "../../lib/message_of.ts";
import { nearestName } from "../config/config_names.ts";
import type { Secret } from "../config/secret.ts";
import { Connection } from "../../mysql/client/client.ts";
import { DatabaseError } from "../../mysql/client/client_error.ts";
import type { Sysvars } from "../../mysql/sql/sysvars.ts";
import { keyOf } from "../webhooks/signature.ts";
import { placeOf, transportOf } from "./database.ts";

/** What is wrong with the files of a configuration that is right in itself. */
export async function checkFiles({ path, text }: FoundConfig): Promise<FileFindings> {
  const read = parseConfig(text);
  if (read.kind === "wrong") return { problems: [], warnings: [] };
  const { config } = read;
  const [mode, started] = await Promise.all([checkConfigMode(path, config), ownStart(config)]);
  const unit = started === null ? {} : { unit: `${started.because}; ${started.cure}` };
  const commands = await checkCommandSyntax(config);
  const warnings = [
    ...commands.warnings,
    ...(mode === null ? [] : [mode]),
    ...await ownName(config),
    ...await serverFiles(config),
    ...await webhookSecret(config),
  ];
  try {
    const secrets = await loadSecrets(config);
    warnings.push(...secretWarnings(config, secrets));
    if (!config.raft.witness) {
      warnings.push(...await unknownSysvars(config, secrets.mysqlPassword));
    }
    const problems = [...commands.problems, ...judgeSecrets(config, secrets)];
    return { problems, warnings, ...unit };
  } catch (error) {
    return { problems: [...commands.problems, ...sentencesOf(error)], warnings, ...unit };
  }
}

function judgeSecrets(
  { raft, replication }: Config,
  { replicationPassword }: LoadedSecrets,
): readonly string[] {
  const because = raft.witness ? null : whyNoPassword(replicationPassword.reveal());
  const key = replication.password.kind === "file" ? "passwd-file" : "passwd";
  return because === null ? [] : [`replication.${key}: ${because}`];
}

async function ownName({ rpc }: Config): Promise<readonly string[]> {
  const address = await localAddressOf(rpc.bindHost);
  return address === "" ? [] : [loopbackOnlyWarning(rpc.bindHost, address)];
}

/** The agent starts without them, and finds no server to start. */
async function serverFiles(config: Config): Promise<readonly string[]> {
  if (config.raft.witness) return [];
  const { mysqld, defaultsFile } = await readServerPlace(config);
  const named = [["mysql.defaults-file", defaultsFile]];
  if (config.mysql.service === null) named.push(["mysql.mysqld", mysqld]);
  const warnings: string[] = [];
  for (const [key = "", path = ""] of named) {
    const absent = await Deno.stat(path).then(() => false, isNotFound);
    if (absent) {
      warnings.push(`${key}: ${JSON.stringify(path)} does not exist; set this key to where it is`);
    }
  }
  return warnings;
}

/** The agent starts without it, and posts nothing. */
async function webhookSecret({ webhooks: { secretFile } }: Config): Promise<readonly string[]> {
  if (secretFile === null) return [];
  return await readSecretFile(secretFile, "webhooks.secret-file").then(keyOf)
    .then(() => [], sentencesOf);
}

function isNotFound(error: unknown): boolean {
  return error instanceof Deno.errors.NotFound;
}

function sentencesOf(error: unknown): readonly string[] {
  const errors: readonly unknown[] = error instanceof AggregateError ? error.errors : [error];
  return errors.map(messageOf);
}

/** A server that is down refuses at once; a busy one may take its time. */
const connectMs = 5_000;
const queryMs = 5_000;

/** One sentence for each unknown one; none where no server answers, as there may be none yet. */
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
    password: password.reveal(),
    transport: await transportOf(config),
    ...placeOf(config),
    connectMs,
  }).catch((error: unknown) => isAbsent(error) ? null : messageOf(error));
  if (known === null) return [];
  if (typeof known === "string") {
    return [`mysql.*-sysvars are not compared with the server: ${known}`];
  }
  return wanted.filter(({ name }) => !known.includes(name)).map(({ key, name }) => {
    const nearest = nearestName(name, known);
    const cure = nearest === null ? "correct or remove it" : `did you mean ${nearest}?`;
    return `${key}: this server has no variable ${name}, ${cure}`;
  });
}

function isAbsent(error: unknown): boolean {
  return error instanceof DatabaseError && ["refused", "unreachable"].includes(error.kind);
}

function namesOf(key: string, { statements }: Sysvars) {
  return statements.map(({ what }) => ({ key, name: what.replace(/^set /, "") }));
}

async function variablesOf(
  options: Parameters<typeof Connection.connect>[0],
): Promise<readonly string[]> {
  await using connection = await Connection.connect(options);
  const rows = await connection.query("SHOW GLOBAL VARIABLES", { deadlineMs: queryMs });
  return rows.map((row) => String(row["Variable_name"]).toLowerCase());
}
