/**
 * Isolates a temporary server from the real server's keyring. A manifest next to mysqld applies to
 * every server on the host, and the keyring component reads its configuration from the plugin
 * directory. A temporary server therefore gets its own plugin directory, whose configuration names
 * a private keyring file.
 */
import { Buffer } from "node:buffer";
import { realDirectories } from "../files/real_directories.ts";
import { tablespaceRoots } from "../files/tablespaces.ts";
import { below } from "../../mysql/server/server_paths.ts";
import type { ServerVariables } from "../../mysql/server/server_variables.ts";
import { isRecord, parseJson } from "../../lib/json.ts";
import type { Owner } from "../files/directories.ts";
import { writeAtomically } from "../../lib/files.ts";

export interface IsolationRequest {
  /** Exists, and is removed with the job. */
  readonly workDirectory: string;
  readonly owner: Owner;
  /** True if the real server will run on the copy and must be able to decrypt it. */
  readonly sharesKeys: boolean;
  /** True if it may use the directories of external tablespaces; CLONE refuses to write to unknown ones. */
  readonly externalTablespaces?: boolean;
}

/** One kind of keyring that keeps its keys in a file. */
export interface KeyringFile {
  /** The component, or the variable of the plugin. */
  readonly name: string;
  /** The file of the real server; null if it does not use this kind. */
  readonly real: string | null;
  /** The file of the temporary server. */
  readonly own: string;
}

export interface Isolation {
  /** For the command line of the temporary server. */
  readonly options: readonly string[];
  /** Loads the keyring plugin, in a series that has one. A component needs no option. */
  readonly keyringOptions: readonly string[];
  readonly keyrings: readonly KeyringFile[];
  /** The text of `mysqld.my` in the real data directory; null if there is none. */
  readonly manifest: string | null;
  /** Adds the master key of the copy to the real keyring. The real server must be stopped. */
  readonly storeKeys: () => Promise<void>;
}

const components = ["component_keyring_file", "component_keyring_encrypted_file"];
const filePlugin = "keyring_file.so";
const pluginVariables = ["keyring_file_data", "keyring_encrypted_file_data"];
/** A temporary server reads no option file of the host, and needs these to find its own installation. */
const installation = ["basedir", "lc_messages_dir"];

/** Prepares the files of a temporary server below `workDirectory`. `variables` are those of the real server. */
export async function isolateServer(
  variables: ServerVariables,
  { workDirectory, owner, sharesKeys, externalTablespaces = false }: IsolationRequest,
): Promise<Isolation> {
  const data = variables.get("datadir") ?? "";
  const root = `${workDirectory}/isolated`;
  await realDirectories.removeTree(`${root}/plugins`);
  await realDirectories.make(root, owner);
  const componentFiles = await copyPlugins(variables, root, { owner, sharesKeys });
  const keyrings = [
    ...componentFiles,
    ...pluginVariables.map((name) => {
      const path = variables.get(name);
      return { name, real: path === undefined ? null : below(data, path), own: `${root}/${name}` };
    }),
  ];
  const files = keyrings.flatMap(({ real, own }) => real === null ? [] : [{ real, own }]);
  const usesPlugin = await realDirectories.realPath(`${root}/plugins/${filePlugin}`) !== null &&
    (variables.has("keyring_file_data") || componentFiles.every(({ real }) => real === null));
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
    keyringOptions: usesPlugin ? [`--early-plugin-load=${filePlugin}`] : [],
    keyrings,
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
  { owner, sharesKeys }: Pick<IsolationRequest, "owner" | "sharesKeys">,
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
    const readOnly = sharesKeys && config["read_only"] === true;
    const text = JSON.stringify({ ...config, read_only: readOnly, path: own });
    await realDirectories.write(`${root}/plugins/${component}.cnf`, text, owner);
    const { path } = config;
    files.push({ name: component, real: typeof path === "string" ? below(data, path) : null, own });
  }
  return files;
}

async function readConfig(path: string): Promise<Readonly<Record<string, unknown>>> {
  const config = parseJson(await realDirectories.read(path) ?? "{}");
  return isRecord(config) ? config : {};
}

/** The private keyring began as a copy of the real one, so it holds the old keys and the new one. */
async function storeKeys(
  { real, own }: { readonly real: string; readonly own: string },
  seed: Buffer,
  owner: Owner,
): Promise<void> {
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
