/**
 * Each batch of an undo names what it undoes in a SAVEPOINT, which MySQL writes to the binary log. That
 * record commits with the rows, survives a failover and needs no table. It is a stored format. Pure.
 */
import { type GtidSet, parse } from "../../mysql/gtid.ts";

export function setMarker(gtid: string): string {
  return `SAVEPOINT \`xenon_undo_set:${gtid}\``;
}

/** Null unless the logged statement is a marker. Up to 0.9.0, some also list the numbers of rows. */
export function markedGtids(sql: string): GtidSet | null {
  const found = /^SAVEPOINT [`"]xenon_undo(?::(.+):[\d,-]+|_set:(.+))[`"]$/.exec(sql);
  try {
    return found && parse(found[1] ?? found[2]!);
  } catch {
    return null;
  }
}
