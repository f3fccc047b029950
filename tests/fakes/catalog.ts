/** Builds catalogs for tests. A transaction number is also its commit time, in days. */
import { parse } from "../../mysql/gtid.ts";
import type { Backup, Catalog, Segment } from "../../backup/repository/catalog.ts";
import type { History } from "../../backup/repository/records.ts";

export const day = 86_400_000;
export const uuid = "aaaaaaaa-0000-4000-8000-000000000000";
export const otherUuid = "bbbbbbbb-0000-4000-8000-000000000000";

export function upTo(last: number): string {
  return last === 0 ? "" : `${uuid}:1-${last}`;
}

export function history(number: number, more: Partial<History> = {}): History {
  const first = {
    cluster: "c",
    forcedTerm: 0,
    parent: null,
    start: upTo(1),
    reason: "first",
  } as const;
  return { number, ...first, createdAt: day, ...more };
}

export function backup(last: number, more: Partial<Backup> = {}): Backup {
  return {
    name: `b${last}`,
    history: 1,
    directory: `b${last}`,
    gtids: parse(upTo(last)),
    takenAt: last * day,
    source: "a",
    method: "clone",
    serverVersion: "8.4.0",
    settings: null,
    dataBytes: 1,
    ...{ recipients: [], bytes: 1, objects: 1, storedBytes: 1, damaged: false },
    ...more,
  };
}

export function segment(first: number, last: number, more: Partial<Segment> = {}): Segment {
  return {
    name: `s${first}-${last}`,
    history: 1,
    before: parse(upTo(first - 1)),
    gtids: parse(`${uuid}:${first}-${last}`),
    firstAt: first * day,
    lastAt: last * day,
    ...{
      recipients: [],
      bytes: 1,
      pieces: 1,
      objects: 1,
      storedBytes: 1,
      damaged: false,
    },
    ...more,
  };
}

export function catalog(parts: Partial<Catalog>): Catalog {
  return {
    histories: [history(1)],
    backups: [],
    segments: [],
    superseded: [],
    leases: [],
    claim: null,
    drills: [],
    unreadable: [],
    ...parts,
  };
}
