/** Whether a rebuild's copy fits on the disk, and whether the old data may be deleted to make room. */
import type { GtidSet } from "../../mysql/gtid.ts";
import { dataOf, entriesOf } from "../files/moves.ts";
import type { ClusterState, LocalNode } from "../job/ports.ts";
import type { Directories } from "../files/directories.ts";
import type { RebuildCheckpoint } from "./checkpoint.ts";
import { problemOf } from "../physical/donor.ts";
import { formatBytes } from "../../lib/units.ts";

/** Extra disk space for temporary files and for writes during the copy. */
const spareBytes = 512 * 1024 * 1024;

export async function spaceProblems(
  directories: Directories,
  checkpoint: RebuildCheckpoint,
  { force }: { readonly force: boolean },
): Promise<readonly string[]> {
  const { donor: { dataBytes, id }, discard } = checkpoint;
  if (dataBytes === null && (!force || discard)) {
    const remedy = discard ? "" : ", or --force";
    return [`The size of ${id} is unknown, so the copy might not fit: use another donor${remedy}`];
  }
  const data = dataOf(checkpoint);
  const free = await directories.freeBytes(data.directory);
  const needed = (dataBytes ?? 0) + spareBytes;
  if (free >= needed) return [];
  const old = await directories.usedBytes(data.directory, await entriesOf(directories, data));
  const fitsAlone = free + old >= needed;
  if (fitsAlone && discard) return [];
  return [
    `The data of ${id} needs ${formatBytes(needed)}, but "${data.directory}" has only ` +
    `${formatBytes(free)} free beside ${formatBytes(old)} of old data: free up disk space` +
    (fitsAlone ? ', or delete the old data first with "xenon mysql rebuildme --discard-old"' : ""),
  ];
}

/** There is no rollback after the deletion, so --force overrides only the need for a second donor. */
export function discardProblems(
  self: string,
  { local, cluster, extra, force }: {
    readonly force: boolean;
    readonly local: LocalNode;
    readonly cluster: ClusterState;
    readonly extra: GtidSet | null;
  },
): readonly string[] {
  const unknown = (extra === null && cluster.leader !== null) || local.reusedGtids === true;
  const donors = cluster.members.filter((member) =>
    member.id !== self && problemOf(member) === null
  );
  return [
    othersProblem(self, cluster),
    donors.length > 1 || force
      ? null
      : "--discard-old would leave only one copy, which may be damaged: take a backup of it, then use --force",
    unknown
      ? "--discard-old cannot tell which transactions only this node has: move the data to another disk instead"
      : null,
    local.onlyCopy === null ? null : "--discard-old does not delete data that only this node has",
    local.uncompared && !force
      ? "this node was a primary, and could not be compared with the current one for rows that " +
        "are in no binary log: omit --discard-old, or use --force to delete them"
      : null,
  ].filter((problem) => problem !== null);
}

export function othersProblem(
  self: string,
  { leader, members, voters }: ClusterState,
): string | null {
  const unhealthy = members.filter(({ id, status }) => {
    if (id === self || !voters.includes(id) || status?.role === "WITNESS") return false;
    const serves = status?.role === "LEADER" || (status?.role === "FOLLOWER" && status.replicates);
    return !serves || !status?.alive || status.suspect;
  }).map(({ id }) => id);
  if (leader === null) return "--discard-old needs a primary";
  const names = unhealthy.join(", ");
  return unhealthy.length === 0
    ? null
    : `--discard-old needs all other voters healthy: repair or remove ${names} first`;
}
