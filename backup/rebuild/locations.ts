/** Finds the directories that a rebuild replaces on this host. Read-only. */
import { directoriesOf, type ServerVariables } from "../../mysql/server/server_variables.ts";
import { mountPointProblem } from "../files/file_systems.ts";
import { findHostFiles, keeping } from "../files/host_files.ts";
import {
  belongs,
  contentProblem,
  type DataLocation,
  locationsOf,
  mayHoldData,
  pathProblem,
  realLocations,
  realPathOf,
} from "../files/locations.ts";
import type { Directories, Host, Owner } from "../ports.ts";

export interface FoundLocations {
  readonly locations: readonly DataLocation[];
  /** Directories that contain server files. */
  readonly oldData: readonly string[];
  /** False if none of them can contain a transaction. */
  readonly holdsData: boolean;
  /** Symbolic links in the data directory that the copy replaces. */
  readonly links: readonly string[];
  readonly owner: Owner;
  readonly variables: ServerVariables;
  readonly problems: readonly string[];
}

/** Locates the server's files from its variables, with symbolic links resolved. */
export async function findLocations(
  { host, directories, configuredDirectory }: RebuildOptions,
): Promise<FoundLocations> {
  const variables = await host.variables().catch((error) => error as Error);
  if (variables instanceof Error) return notFound(variables.message);
  const owner = await directories.ownerNamed(variables.get("user"));
  const named = directoriesOf(variables);
  if (named === null) {
    return notFound("The data directory is unknown: set datadir in the server's option file");
  }
  const real = await realLocations(directories, locationsOf(named));
  const data = real[0]?.directory ?? named.data;
  const problems: (string | null)[] = [];
  if (configuredDirectory !== null && await realPathOf(directories, configuredDirectory) !== data) {
    problems.push(
      `backup.backupdir is "${configuredDirectory}", but the server's datadir is "${named.data}": ` +
        "make them match",
    );
  }
  const { kept, expected, links } = await findHostFiles(directories, real, variables);
  const locations = keeping(real, kept);
  const oldData: string[] = [];
  let holdsData = false;
  for (const location of locations) {
    const { directory, role } = location;
    const names = await directories.list(directory) ?? [];
    problems.push(
      pathProblem(directory, role),
      role === "data"
        ? contentProblem(directory, names.filter((one) => !expected.includes(one)))
        : null,
      await mountPointProblem(directories, location),
    );
    if (names.some((name) => belongs(location, name))) oldData.push(directory);
    holdsData ||= names.some((name) => mayHoldData(location, name));
  }
  return {
    locations,
    oldData,
    holdsData,
    links,
    variables,
    problems: problems.filter((problem) => problem !== null),
    owner: await directories.owner(data) ?? owner,
  };
}

function notFound(problem: string): FoundLocations {
  const none = { locations: [], oldData: [], holdsData: false, links: [] };
  return { ...none, owner: { uid: 0, gid: 0 }, variables: new Map(), problems: [problem] };
}
