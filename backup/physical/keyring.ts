/**
 * The master keys of encrypted tablespaces in backups and restores. A clone encrypts with a new key in the private
 * keyring of its temporary server. That keyring file travels in the backup; the members' keyrings are never read.
 */
import { dirname } from "node:path";
import { writeAtomically } from "../../lib/files.ts";
import type { Connection } from "../../mysql/client/client.ts";
import { DatabaseError } from "../../mysql/client/client_error.ts";
import { dictionaryScanMs, quoteTable } from "../../mysql/facts/engines.ts";
import { realDirectories } from "../files/real_directories.ts";
import { type Inspection, readInventory } from "./inventory.ts";
import type { Isolation, KeyringFile } from "../temporary/isolation.ts";
import type { Owner } from "../files/directories.ts";

/** The data directory of a temporary server. */
export interface KeyedData {
  readonly isolation: Isolation;
  readonly directory: string;
  readonly owner: Owner;
}

/** MySQL reads this file only if the manifest beside mysqld sets read_local_manifest. */
const localManifest = "mysqld.my";
const fileComponent = '{"components": "file://component_keyring_file"}';
/** A keyring file without keys still has a header. */
const emptyBytesMax = 100;
/** A server that has just started reads its whole data dictionary from disk. */
const limits = { deadlineMs: dictionaryScanMs };

/** Before the temporary server starts: gives it a keyring, with the keys that came with the data. */
export async function loadKeys({ isolation, directory, owner }: KeyedData): Promise<void> {
  await realDirectories.write(
    `${directory}/${localManifest}`,
    isolation.manifest ?? fileComponent,
    owner,
  );
  for (const keyring of isolation.keyrings) {
    const stored = storedPath(directory, keyring);
    if (await hasKeys(stored)) await Deno.rename(stored, keyring.own);
  }
}

/** After it has stopped: copies its keys, if there are any, into the data directory. Returns their keyring. */
export async function saveKeys(
  { isolation, directory, owner }: KeyedData,
): Promise<KeyringFile | null> {
  await realDirectories.removeFile(`${directory}/${localManifest}`);
  const keyring = await usedKeyring(isolation);
  if (keyring !== null) await copyKeys(keyring.own, storedPath(directory, keyring), owner);
  return keyring;
}

/**
 * Passes the keys of a restored data directory on to its server, and returns a line for the operator. The host's
 * keyring is replaced only for the host's own data directory, because its server may be running otherwise.
 */
export async function installKeys(data: KeyedData, isHostData: boolean): Promise<string | null> {
  const keyring = await saveKeys(data);
  if (keyring === null) return null;
  const stored = storedPath(data.directory, keyring);
  if (keyring.real === null || !isHostData) {
    return `Warning: the encrypted tables need the keyring ${stored}. Before you start MySQL, ` +
      `move it out of the data directory and configure it as ${keyring.name}`;
  }
  const path = await realDirectories.realPath(keyring.real) ?? keyring.real;
  const former = await hasKeys(path) ? `${path}.before-restore-${Date.now()}` : null;
  if (former !== null) await copyKeys(path, former, data.owner);
  if (await realDirectories.realPath(dirname(path)) === null) {
    await realDirectories.make(dirname(path), data.owner);
  }
  await copyKeys(stored, path, data.owner);
  await Deno.remove(stored);
  return `Wrote the keys of the encrypted tables to ${path}` +
    (former === null ? "" : `; its former keys are in ${former}`);
}

/** A server starts without the keys of its tablespaces, and fails only when a table is opened. */
export async function assertDecryptable(
  connection: Connection,
  isolation: Isolation,
): Promise<void> {
  const keyring = await usedKeyring(isolation);
  if (keyring === null) return;
  const [table] = (await inspectTables(connection, { complete: true })).unreadable;
  if (table === undefined) return;
  throw new Error(
    `Cannot read the encrypted table ${table}: configure ${keyring.name} ` +
      "for this host's mysqld, or leave the table out with --exclude",
  );
}

/** Lists the tables of a server that was started on a copy, and opens the encrypted ones. */
export async function inspectTables(
  connection: Connection,
  scope = { complete: false },
): Promise<Inspection> {
  const ask = (sql: string) => connection.query(sql, limits);
  const inventory = await readInventory(ask, scope);
  const unreadable: string[] = [];
  for (const table of inventory.encryptedTables) {
    try {
      await ask(`SELECT 1 FROM ${quoteTable(table)} LIMIT 1`);
    } catch (error) {
      if (!(error instanceof DatabaseError) || error.kind !== "sql") throw error;
      unreadable.push(`${table.schema}.${table.name}`);
    }
  }
  return { inventory, unreadable };
}

async function usedKeyring({ keyrings }: Isolation): Promise<KeyringFile | null> {
  for (const keyring of keyrings) if (await hasKeys(keyring.own)) return keyring;
  return null;
}

function storedPath(directory: string, { name }: KeyringFile): string {
  return `${directory}/xenon-${name}`;
}

async function hasKeys(path: string): Promise<boolean> {
  return await realDirectories.realPath(path) !== null &&
    (await Deno.stat(path)).size > emptyBytesMax;
}

async function copyKeys(from: string, to: string, owner: Owner): Promise<void> {
  await writeAtomically(to, await Deno.readFile(from), Deno.uid() === 0 ? { owner } : {});
}
