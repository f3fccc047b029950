/** The check for storage engines that are unsafe in replication. Pure. */
import { describeTable, type EngineTable, toInnodb } from "../../mysql/facts/engines.ts";
import type { Finding } from "./finding.ts";

/** One warning for these tables outside InnoDB; nothing if there are none. */
export function engineFindings(tables: readonly EngineTable[]): readonly Finding[] {
  if (tables.length === 0) return [];
  const about = tables.map(describeTable).join(", ");
  return [{
    severity: "warning",
    name: "unsafe_engines",
    about,
    sentence: "tables outside InnoDB can differ between servers after a crash or a failover, and " +
      `rebuilds and backups by clone refuse them: ${about}`,
    fix: `on the primary: ${tables.map(toInnodb).join("; ")}`,
  }];
}
