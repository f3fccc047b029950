/** Finds the data that a rebuild or restore has kept, which XtraBackup 8 takes for the server's own. */
import { resolve } from "node:path";
import { ownPrefix } from "../../files/locations.ts";
import type { Directories } from "../../files/directories.ts";

/** The variables with the directories that the tool searches for tablespaces. */
export const searchedVariables = [
  "datadir",
  "innodb_data_home_dir",
  "innodb_directories",
  "innodb_undo_directory",
] as const;

export async function keptDataProblems(
  directories: Pick<Directories, "list">,
  variables: ReadonlyMap<string, string>,
): Promise<readonly string[]> {
  const searched = searchedVariables.flatMap((name) => variables.get(name)?.split(";") ?? [])
    .map((path) => resolve(variables.get("datadir") ?? "/", path));
  const kept: string[] = [];
  for (const directory of new Set(searched)) {
    for (const name of await directories.list(directory) ?? []) {
      if (!name.startsWith(`${ownPrefix}old-`)) continue;
      const path = `${directory}/${name}`;
      if ((await directories.list(path))?.length) kept.push(path);
    }
  }
  return kept.map((path) =>
    `XtraBackup 8 would take the old data in "${path}" for this server's tablespaces: move it out ` +
    "of MySQL's directories, or remove it if it is no longer needed"
  );
}
