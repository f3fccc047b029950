/** Decides whether `xenon backup find` summarizes a period, and opens what that needs. */
import type { Config } from "../../agent/config/config_shape.ts";
import { connectAsAgent } from "../../agent/features/mysql/server/database.ts";
import type { Found, Search } from "../../backup/archive/find.ts";
import type { Earlier } from "../../backup/archive/find_on_server.ts";
import { type Catalog, lineageOf } from "../../backup/repository/catalog.ts";
import type { Repository } from "../../backup/repository/repository.ts";
import { summarizePeriod } from "../../backup/undo/period.ts";
import { messageOf } from "../../lib/text.ts";
import type { Connection } from "../../mysql/client/client.ts";
import type { CommandContext } from "../ports.ts";
import { type Sources, suitsUndo } from "./find_output.ts";

interface Access {
  readonly member: Config;
  readonly connect: () => Promise<Connection>;
  readonly earlier: Earlier;
  readonly archive: { readonly repository: Repository; readonly catalog: Catalog } | null;
}

const defaultPeriodMs = 3_600_000;
const laterStepsMs = 60_000;
const queryLimits = { deadlineMs: 60_000 };

/** The period ends with the newest match. The names of the columns come from this host's server. */
export async function summaryOf(
  context: CommandContext,
  { member, connect, earlier, archive }: Access,
  search: Search,
  { matches }: Found,
): Promise<Pick<Sources, "summary" | "summaryProblem">> {
  const newest = matches.at(-1);
  const asksForOne = search.text !== null || search.minRows !== undefined;
  if (asksForOne || context.format === "tsv" || newest === undefined) return {};
  if (!suitsUndo({ ...newest, reversible: true })) return {};
  const history = archive?.catalog.histories.at(-1);
  const to = Math.max(...matches.slice(-1_000).map(({ at }) => at));
  try {
    await using local = await connectAsAgent(member, {});
    const summary = await summarizePeriod({
      from: search.since || to - defaultPeriodMs,
      to,
      until: Math.min(search.until, to + laterStepsMs),
      isOpen: search.since === 0,
      table: search.table,
      archive: archive && history
        ? { repository: archive.repository, segments: lineageOf(archive.catalog, history).segments }
        : null,
      connect,
      earlier,
      query: (sql) => local.query(sql, queryLimits),
      progress: (bytesDone) => search.progress?.(bytesDone, Infinity, matches.length),
    });
    return { summary };
  } catch (error) {
    return { summaryProblem: messageOf(error) };
  }
}
