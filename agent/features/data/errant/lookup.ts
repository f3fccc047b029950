/** Classifies a set of GTIDs from the server's binary log. */
import { type Scope, wider } from "../../../../mysql/errant/classify.ts";
import type { ErrantServer } from "../../../../mysql/errant/errant_server.ts";
import type { FoundTransaction } from "../../../../mysql/errant/log_search.ts";
import type { LogPosition } from "../../../../mysql/facts/facts.ts";
import { emptySet, formatLine, parse, union } from "../../../../mysql/gtid.ts";
import { detailsMax, type Findings, isXaCommit, minus } from "../../../schemas/errant_record.ts";

export interface Lookup {
  readonly gtids: string;
  readonly purged: string;
  readonly hint: LogPosition | null;
}

/** GTIDs that are not found count as unreadable. Rejects if the server does not respond. */
export async function lookUp(
  server: Pick<ErrantServer, "search" | "times">,
  { gtids, purged, hint }: Lookup,
): Promise<Findings> {
  const sets = { harmless: emptySet, memory: emptySet, data: emptySet, unreadable: emptySet };
  const tables = new Set<string>();
  const first: FoundTransaction[] = [];
  let scope: Scope = "tables";
  const refusal = await server.search({
    wanted: parse(minus(gtids, purged)),
    hint,
    found: (transaction) => {
      sets[transaction.kind] = union(sets[transaction.kind], parse(transaction.gtid));
      for (const table of transaction.tables) tables.add(table);
      scope = wider(scope, transaction.scope);
      if (first.length < detailsMax * (isXaCommit(transaction) ? 2 : 1)) first.push(transaction);
    },
  });
  const times = await server.times(first);
  const details = first.map(({ gtid, kind, tables, statement }, index) => {
    return { gtid, kind, at: times[index] ?? null, tables: [...tables], statement };
  });
  const harmless = formatLine(sets.harmless);
  const memory = formatLine(sets.memory);
  const data = formatLine(sets.data);
  const unreadable = minus(gtids, harmless, memory, data);
  if (unreadable !== "") {
    const statement = `(${refusal ?? "not in the binary log any more"})`;
    details.unshift({ gtid: unreadable, kind: "unreadable", at: null, tables: [], statement });
    scope = wider(scope, "all");
  }
  return { harmless, memory, data, unreadable, tables: [...tables], scope, details };
}
