/**
 * Isolates a temporary server from the real server's keyring. A manifest next to mysqld applies to
 * every server on the host, and the keyring component reads its configuration from the plugin
 * directory. A temporary server therefore gets its own plugin directory, whose configuration names
 * a private keyring file.
 */
import { Buffer } from "node:buffer";
import { realDirectories } from "../../backup/files/real_directories.ts";
import type { Owner } from "../../backup/ports.ts";
import { tablespaceRoots } from "../../backup/files/tablespaces.ts";
import { below } from "../../mysql/server/server_paths.ts";
import type { ServerVariables } from "../../mysql/server/server_variables.ts";
import { isRecord, parseJson } from "../rpc/json.ts";
import type { Isolation, IsolationRequest } from "../../backup/ports.ts";
import { writeAtomically } from "../../lib/atomic_file.ts";

const components = ["component_keyring_file", "component_keyring_encrypted_file"];
const pluginVariables = ["keyring_file_data", "keyring_encrypted_file_data"];
/** A temporary server reads no option file of the host, and needs these to find its own installation. */
const installation = ["basedir", "lc_messages_dir"];

interface KeyringFile {
  readonly real: string;
  readonly own: string;
}

/** Prepares the files of a temporary server below `workDirectory`. `variables` are those of the real server. */
export async function isolateScratch(
  variables: ServerVariables,
  { workDirectory, owner, sharesKeys, externalTablespaces = false }: IsolationRequest,
): Promise<Isolation> {
  const data = variables.get("datadir") ?? "";
  const root = `${workDirectory}/isolated`;
  await realDirectories.removeTree(`${root}/plugins`);
  await realDirectories.make(root, owner);
  const files = [
    ...await copyPlugins(variables, root, owner),
    ...pluginVariables.filter((name) => variables.has(name))
      .map((name) => ({ real: below(data, variables.get(name) ?? ""), own: `${root}/${name}` })),
  ];
  const seeds = await Promise.all(files.map(async ({ real, own }) => {
    const keys = sharesKeys ? await readKeys(real) : Buffer.alloc(0);
    // The server that verifies a backup reuses the keyring of the server that received it.
    if (await realDirectories.realPath(own) === null) await writeKeys(own, keys, owner);
    return keys;
  }));
  // The real data directory must stay out: the temporary server has its own system tablespaces.
  const directories = tablespaceRoots(variables).filter((path) =>
    !`${data}/`.startsWith(`${path}/`)
  );
  const option = (name: string, value: string) => `--loose-${name.replaceAll("_", "-")}=${value}`;
  return {
    options: [
      ...installation.filter((name) => variables.has(name))
        .map((name) => option(name, variables.get(name) ?? "")),
      ...externalTablespaces ? [option("innodb_directories", directories.join(";"))] : [],
      `--plugin-dir=${root}/plugins`,
      ...pluginVariables.map((name) => option(name, `${root}/${name}`)),
    ],
    manifest: await realDirectories.read(`${data}/mysqld.my`),
    async storeKeys() {
      for (const [index, seed] of sharesKeys ? seeds.entries() : []) {
        const file = files[index];
        if (file !== undefined) await storeKeys(file, seed, owner);
      }
    },
  };
}

/** Links to all plugins, and a configuration for each file keyring that names a private file. */
async function copyPlugins(
  variables: ServerVariables,
  root: string,
  owner: Owner,
): Promise<readonly KeyringFile[]> {
  const from = variables.get("plugin_dir");
  if (from === undefined) throw new Error("Cannot start a temporary server: plugin_dir is unknown");
  const data = variables.get("datadir") ?? "";
  await realDirectories.make(`${root}/plugins`, owner);
  for (const name of await realDirectories.list(from) ?? []) {
    if (components.some((component) => name === `${component}.cnf`)) continue;
    await Deno.symlink(below(from, name), `${root}/plugins/${name}`);
  }
  const files: KeyringFile[] = [];
  for (const component of components) {
    const global = await readConfig(`${from}/${component}.cnf`);
    const isLocal = global["read_local_config"] === true;
    const config = isLocal ? await readConfig(`${data}/${component}.cnf`) : global;
    const own = `${root}/${component}`;
    const text = JSON.stringify({ read_only: false, ...config, path: own });
    await realDirectories.write(`${root}/plugins/${component}.cnf`, text, owner);
    const { path } = config;
    if (typeof path === "string") files.push({ real: below(data, path), own });
  }
  return files;
}

async function readConfig(path: string): Promise<Readonly<Record<string, unknown>>> {
  const config = parseJson(await realDirectories.read(path) ?? "{}");
  return isRecord(config) ? config : {};
}

/** The private keyring began as a copy of the real one, so it holds the old keys and the new one. */
async function storeKeys({ real, own }: KeyringFile, seed: Buffer, owner: Owner): Promise<void> {
  const keys = await readKeys(own);
  if (keys.equals(seed)) return;
  if (!(await readKeys(real)).equals(seed)) {
    throw new Error(`The keyring "${real}" changed during the copy: run the rebuild again`);
  }
  const path = await realDirectories.realPath(real) ?? real;
  await writeKeys(path, keys, await realDirectories.owner(path) ?? owner);
}

async function readKeys(path: string): Promise<Buffer> {
  const exists = await realDirectories.realPath(path) !== null;
  return exists ? Buffer.from(await Deno.readFile(path)) : Buffer.alloc(0);
}

function writeKeys(path: string, keys: Buffer, owner: Owner): Promise<void> {
  return writeAtomically(path, keys, Deno.uid() === 0 ? { owner } : {});
}
