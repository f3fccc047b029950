/** The next steps after `xenon backup verify` has found damage. Pure. */
import {
  type Backup,
  type Catalog,
  isUnreadable,
  withDamage,
} from "../../backup/repository/catalog.ts";
import type { Verified } from "../../backup/repository/catalog_reader.ts";
import type { Location } from "../../backup/repository/settings.ts";
import { contains } from "../../mysql/gtid.ts";

export function damageAdvice(
  catalog: Catalog,
  failures: readonly Pick<Verified, "owner" | "isMissing" | "isCold">[],
  storage: Location["kind"],
): string {
  const steps: string[] = [];
  if (failures.some(({ isCold }) => isCold)) {
    steps.push(
      "remove any lifecycle rule of the bucket that moves objects to an archive storage class",
    );
    if (failures.every(({ isCold }) => isCold)) return steps.join("; ");
  }
  if (storage === "s3" && failures.some(({ isMissing }) => isMissing)) {
    steps.push("remove any lifecycle rule of the bucket that deletes current objects");
  }
  if (catalog.unreadable.length > 0) {
    // Such a record may describe anything, so the need for a backup is unknown.
    return [...steps, "delete the records that cannot be decoded, and see xenon backup list"].join(
      "; ",
    );
  }
  const names = failures.flatMap(({ owner }) => owner ?? []);
  const newest = unaffectedNewest(withDamage(catalog, { names, objects: [] }));
  steps.push(
    newest === null
      ? "take a new backup with xenon backup now; retention then deletes the damaged backups before it"
      : `no new backup is needed, because ${newest.name} is intact and newer than the damaged data; ` +
        "retention deletes damaged backups at its next run, and binary logs when they expire",
  );
  return steps.join("; ");
}

/** The newest backup, unless it or a binary log after it is damaged. */
function unaffectedNewest(catalog: Catalog): Backup | null {
  const newest = catalog.backups.toSorted((a, b) => a.takenAt - b.takenAt).at(-1);
  if (newest === undefined || newest.damaged || isUnreadable(catalog, newest)) return null;
  const needsDamagedLog = catalog.segments.some(({ damaged, history, gtids }) =>
    damaged && history >= newest.history && !contains(newest.gtids, gtids)
  );
  return needsDamagedLog ? null : newest;
}
