/** Compares a standby's history with its source's. GTID sets alone cannot show a reused GTID. */
import { isReused, readIdentity } from "../../../../mysql/binary_log/commit_identity.ts";
import { Connection } from "../../../../mysql/client/client.ts";
import { ownedOf } from "../../../../mysql/facts/poll.ts";
import { type GtidSet, lastOf } from "../../../../mysql/gtid.ts";
import { integer, type Query, text } from "../../../../mysql/sql/rows.ts";
import { plus } from "../../../schemas/errant_record.ts";
import type { AgentContext } from "../../context.ts";
import { readMs, type SourceServer } from "./source.ts";
import { quoteShell } from "../../../../lib/text.ts";
import type { Upstream } from "../../../../raft/model/types.ts";

export const onlyCopy =
  "may have the only copy of rows whose GTIDs the upstream has lost or reused";

/** The advice to copy the data again. The command prompts for the password. */
export function reseed(
  { cluster, addresses, user, transport: { mode, caFile } }: Upstream,
): string {
  const tls = [
    ...mode === "REQUIRED" ? [] : ["--ssl-mode", mode],
    ...caFile === null ? [] : ["--ssl-ca", caFile],
  ];
  const words = [addresses[0] ?? "", "--user", user, ...tls].map(quoteShell).join(" ");
  const site = cluster === null ? "" : " and the same --token-file and --ca-file as before";
  return `seed this cluster again with "xenon cluster follow ${words} --replace"${site}`;
}

export function describeDivergence(diverged: string, upstream: Upstream): string {
  const fix = reseed(upstream);
  return `${diverged}. This cluster ${onlyCopy}: export those that you need, then ${fix}`;
}

/** Each may cost both servers the reading of one binary log file. */
const comparedMax = 8;

export type History = Awaited<ReturnType<typeof readHistory>>;

/** `logged` includes commits that were sent to replicas and are still waiting. */
export async function readHistory(query: Query) {
  const [row = {}] = await query(
    "SELECT @@GLOBAL.gtid_owned AS owned, @@GLOBAL.gtid_executed AS executed, " +
      "@@GLOBAL.gtid_purged AS purged, @@GLOBAL.server_uuid AS uuid, @@GLOBAL.server_id AS id",
  );
  const [uptime = {}] = await query("SHOW GLOBAL STATUS LIKE 'Uptime'");
  return {
    origin: text(row, "uuid").toLowerCase(),
    serverId: integer(row, "id"),
    logged: plus(text(row, "executed"), ownedOf(text(row, "owned", ""))),
    purged: text(row, "purged"),
    uptimeMs: 1_000 * integer(uptime, "Value"),
  };
}

/**
 * Compares the last GTID of each origin in `shared`, which both binary logs contain, beginning with
 * those of the source's own UUID. Describes the first that differs.
 */
export async function findReused(
  { endpoint }: Pick<AgentContext, "endpoint">,
  { connect }: Pick<SourceServer, "connect">,
  shared: GtidSet,
  origin: string,
): Promise<string | null> {
  const rank = (source: string) => Number(!source.startsWith(origin));
  for (
    const source of [...shared.sources.keys()].sort((a, b) => rank(a) - rank(b)).slice(
      0,
      comparedMax,
    )
  ) {
    const gtid = { source, number: lastOf(shared, source) };
    const ours = await readIdentity(
      await Connection.connect({ ...endpoint, connectMs: readMs }),
      gtid,
    );
    const theirs = ours && await readIdentity(await connect(), gtid);
    if (ours && theirs && isReused(ours, theirs)) {
      return `the upstream has reused ${source}:${gtid.number} for another transaction`;
    }
  }
  return null;
}
