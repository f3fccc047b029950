/**
 * Tablespace files outside the data directory. A clone writes them straight to the paths that they have on the
 * donor, so the old ones must be moved aside before it begins. Old files that the donor does not have must go
 * too: InnoDB refuses to start if it finds a tablespace ID twice.
 */
import { dirname } from "node:path";
import type { ServerVariables } from "../../mysql/server/server_variables.ts";
import { type DataLocation, isWithin, realPathOf } from "./locations.ts";
import type { Directories } from "./directories.ts";

const tablespaceFile = ".*\\.ib[du]";

/**
 * The directories with old or new external tablespaces, and donor files that have no location here.
 */
export async function tablespaceLocations(
  directories: Directories,
  variables: ServerVariables,
  /** Real path of the data directory. */
  data: string,
  donorFiles: readonly string[],
): Promise<{ readonly locations: readonly DataLocation[]; readonly problems: readonly string[] }> {
  const roots = tablespaceRoots(variables);
  const realRoots = await Promise.all(roots.map((root) => realPathOf(directories, root)));
  const found = new Set<string>();
  for (const root of realRoots) {
    for (const directory of await withTablespaces(directories, root, data)) found.add(directory);
  }
  const problems: string[] = [];
  for (const file of donorFiles) {
    const directory = await realPathOf(directories, dirname(file));
    if (!isWithin(directory, data) && realRoots.some((root) => isWithin(directory, root))) {
      found.add(directory);
    } else {
      problems.push(
        `The donor has the tablespace "${file}", and this server does not look for tablespaces ` +
          "there: give it the donor's innodb_directories, restart it, and create that directory",
      );
    }
  }
  const locations = [...found].map((directory): DataLocation => ({
    role: "tablespace",
    directory,
    names: [tablespaceFile],
  }));
  return { locations, problems };
}

/** The directories in which a server with these variables looks for tablespaces, besides its data directory. */
export function tablespaceRoots(variables: ServerVariables): readonly string[] {
  return ["innodb_directories", "innodb_data_home_dir", "innodb_undo_directory"]
    .flatMap((name) => (variables.get(name) ?? "").split(";"))
    .filter((path) => path.startsWith("/")).map((path) => path.replace(/\/+$/, ""));
}

/** Does the rebuild replace tablespaces outside the data directory? */
export function hasTablespaces(
  { locations }: { readonly locations: readonly DataLocation[] },
): boolean {
  return locations.some(({ role }) => role === "tablespace");
}

/** InnoDB searches recursively and skips hidden directories. */
async function withTablespaces(
  directories: Directories,
  directory: string,
  data: string,
): Promise<readonly string[]> {
  if (isWithin(directory, data) || await directories.device(directory) === null) return [];
  const names = await directories.list(directory) ?? [];
  const isTablespace = (name: string) => new RegExp(`^${tablespaceFile}$`).test(name);
  const found = names.some(isTablespace) ? [directory] : [];
  for (const name of names) {
    if (name.startsWith(".") || name === "lost+found" || isTablespace(name)) continue;
    found.push(...await withTablespaces(directories, `${directory}/${name}`, data));
  }
  return found;
}
