/**
 * The GTID set of a copy. Two sources report it and either can lag behind the data: xtrabackup_binlog_info under
 * load (MySQL bug 102175), and a 5.7 server that has no binary log yet. Neither reports a transaction that the
 * data lacks, so their union counts. Pure.
 */
import { contains, formatLine, parse, union } from "../../mysql/gtid.ts";

/** `recorded` is what the copy method or a manifest reported; null if only the server knows. */
export function gtidsOfCopy(
  executed: string,
  recorded: string | null,
): { readonly set: string; readonly serverLacksSome: boolean } {
  const server = parse(executed);
  const all = union(server, parse(recorded ?? ""));
  return { set: formatLine(all), serverLacksSome: !contains(server, all) };
}
