/**
 * Reads the password files and the cluster secret. A file that other users can read is refused,
 * because its mode is its only protection.
 */
import type { Config, SecretSource } from "../config/config_shape.ts";
import {
  hasReplacementCharacters,
  hasUnusualSpace,
  replacementCharacter,
  unusualSpace,
} from "../config/file_text.ts";
import { Secret } from "../config/secret.ts";
import { newPassword } from "../../mysql/accounts/new_password.ts";
import { hmacSha256 } from "./hashes.ts";
import { otherSecretsIn, type SecretRing } from "./secret_ring.ts";
import { PasswordRing } from "../../mysql/client/password_ring.ts";
import { mayExist } from "../../lib/files.ts";
import { readUserText, TextFileError, whyUnreadable } from "../../lib/text_file.ts";

/** A password or a secret is one line. */
const FILE_BYTES_MAX = 4096;
/** A shorter secret could be brute-forced from one recorded call. */
const RPC_SECRET_CHARACTERS_MIN = 16;
const GROUP_OR_OTHERS = 0o077;

/** For a check of the configuration before the first start, which creates the real one. */
const provisionalSecret = new Secret(crypto.randomUUID());

export interface LoadedSecrets {
  readonly mysqlPassword: Secret;
  readonly replicationPassword: Secret;
  /** With the others that their files list during a rotation. */
  readonly passwords: Readonly<Record<"admin" | "replication", PasswordRing>>;
  readonly rpcSecret: Secret;
  /** Also accepted during a rotation. In a running agent, read both at each use. */
  readonly otherRpcSecrets?: readonly Secret[];
}

/** Loads all secrets, or throws one error that names every invalid file. */
export async function loadSecrets(config: Config): Promise<LoadedSecrets> {
  const [mysqlPassword, replicationPassword, rpcSecret] = await Promise.allSettled([
    loadPasswords(config.mysql.password, "mysql.passwd-file"),
    loadReplicationPasswords(config),
    loadRpcSecret(config),
  ]);
  const results = [mysqlPassword, replicationPassword, rpcSecret];
  const errors = results.flatMap((result) => result.status === "rejected" ? [result.reason] : []);
  if (errors.length > 0) {
    throw new AggregateError(errors, errors.map((error) => (error as Error).message).join("\n"));
  }
  return {
    mysqlPassword: new Secret(valueOf(mysqlPassword).inUse),
    replicationPassword: new Secret(valueOf(replicationPassword).inUse),
    passwords: { admin: valueOf(mysqlPassword), replication: valueOf(replicationPassword) },
    rpcSecret: valueOf(rpcSecret).current,
    otherRpcSecrets: valueOf(rpcSecret).others,
  };
}

/** Reads the first line of a secret file. `key` is the setting that names it. */
export async function readSecretFile(path: string, key: string): Promise<Secret> {
  return (await readSecretRing(path, key)).current;
}

/** Also reads the further secrets that `rpc.secret-file` lists during a rotation. */
export async function readSecretRing(path: string, key: string): Promise<SecretRing> {
  const subject = `Cannot use ${key} ${JSON.stringify(path)}`;
  const refuse = (cause: Error) => {
    throw new Error(
      `${subject}: ${whyNotRead(cause)}`,
      cause instanceof TextFileError ? {} : { cause },
    );
  };
  const { mode, isFile } = await Deno.stat(path).catch(refuse);
  if (!isFile) throw new Error(`${subject}: it is not a regular file`);
  if (mode !== null && (mode & GROUP_OR_OTHERS) !== 0) {
    const present = (mode & 0o777).toString(8).padStart(4, "0");
    throw new Error(`${subject}: others can read it (mode ${present}), run chmod 600 ${path}`);
  }
  const text = await readUserText(path, FILE_BYTES_MAX).catch(refuse);
  const line = text.split(/\r\n?|\n/)[0] ?? "";
  if (line === "") throw new Error(`${subject}: its first line is empty`);
  return { current: new Secret(line), others: otherSecretsIn(text) };
}

function whyNotRead(cause: Error): string {
  if (cause instanceof Deno.errors.NotFound) return "it does not exist";
  if (cause instanceof Deno.errors.PermissionDenied) return "this user may not read it";
  return whyUnreadable(cause);
}

/**
 * A warning if the configuration contains passwords and other users can read it; otherwise null.
 */
export async function checkConfigMode(path: string, config: Config): Promise<string | null> {
  const sources = [config.mysql.password, config.replication.password];
  const inline = sources.some((source) => source.kind === "inline" && !source.secret.empty);
  const login = config.webhooks.urls.some((url) => {
    const { password = "", search = "" } = URL.parse(url) ?? {};
    return password !== "" || search !== "";
  });
  if (!inline && !login) return null;
  const { mode } = await Deno.stat(path);
  if (mode === null || (mode & GROUP_OR_OTHERS) === 0) return null;
  return `${path} contains passwords and others can read it; run chmod 600 ${path} or use passwd-file`;
}

/** Loads a password from the configuration or its file. */
export async function loadPasswords(source: SecretSource, key: string): Promise<PasswordRing> {
  if (source.kind === "inline") return new PasswordRing([source.secret.reveal()]);
  const { current, others } = await readSecretRing(source.path, key);
  return new PasswordRing([current, ...others].map((secret) => secret.reveal()));
}

/** Whether the agent chooses the replication password; see `replication_password.ts`. */
export function hasAutomaticPassword({ replication: { password } }: Config): boolean {
  return password.kind === "inline" && password.secret.empty;
}

export function storedPasswordPath({ raft }: Config): string {
  return `${raft.stateDirectory}/replication.passwd`;
}

export function derivedPassword(secret: Secret): string {
  return newPassword(hmacSha256(secret.reveal(), "xenon replication password 1"));
}

/** An automatic password is empty until the agent has stored one. */
export async function loadReplicationPasswords(config: Config): Promise<PasswordRing> {
  const path = storedPasswordPath(config);
  const isStored = hasAutomaticPassword(config) && await mayExist(path);
  const source = isStored ? { kind: "file", path } as const : config.replication.password;
  return await loadPasswords(source, "replication.passwd-file");
}

/** The file of the cluster secret. Null if it is left to the agent, which has not started yet. */
export async function existingSecretFile({ rpc }: Config): Promise<string | null> {
  return rpc.hasDefaultSecret && !await mayExist(rpc.secretFile ?? "") ? null : rpc.secretFile;
}

async function loadRpcSecret(config: Config): Promise<SecretRing> {
  const path = await existingSecretFile(config);
  if (path === null) return { current: provisionalSecret, others: [] };
  const ring = await readSecretRing(path, "rpc.secret-file");
  const length = Math.min(
    ...[ring.current, ...ring.others].map((secret) => secret.reveal().length),
  );
  if (length >= RPC_SECRET_CHARACTERS_MIN) return ring;
  throw new Error(
    `Cannot use rpc.secret-file ${JSON.stringify(path)}: the secret has ${length} characters, ` +
      `but needs at least ${RPC_SECRET_CHARACTERS_MIN}; create one with openssl rand -hex 32`,
  );
}

function valueOf<T>(result: PromiseSettledResult<T>): T {
  if (result.status === "fulfilled") return result.value;
  throw result.reason;
}

/** These are only warnings, because the characters may be intended. */
export function secretWarnings(
  { mysql, replication }: Config,
  { mysqlPassword, replicationPassword, rpcSecret }: LoadedSecrets,
): readonly string[] {
  const files: readonly (readonly [string, Secret | null])[] = [
    ["mysql.passwd-file", mysql.password.kind === "file" ? mysqlPassword : null],
    ["replication.passwd-file", replication.password.kind === "file" ? replicationPassword : null],
    ["rpc.secret-file", rpcSecret],
  ];
  return files.flatMap(([key, secret]) => {
    const line = secret?.reveal() ?? "";
    return [
      ...(hasUnusualSpace(line) ? [`${key}: it has ${unusualSpace}`] : []),
      ...(hasReplacementCharacters(line) ? [`${key}: it has ${replacementCharacter}`] : []),
    ];
  });
}

/** Several passwords in a file mean that the old one may still be valid. */
export function rotationWarnings(
  { passwords }: Pick<LoadedSecrets, "passwords">,
): readonly string[] {
  return Object.entries(passwords).filter(([, { all }]) => all.length > 1).map(([account]) =>
    `The rotation of the ${account} password has not finished on this host: unless it is still ` +
    `running or this replica is delayed, run "xenon mysql rotate ${account}"`
  );
}
