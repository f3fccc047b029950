/** Compares transactions in the binary logs of two servers. GTID sets alone cannot show a reused GTID. */
import { isReused, readIdentity } from "../../../../mysql/binary_log/commit_identity.ts";
import { Connection } from "../../../../mysql/client/client.ts";
import { type GtidSet, lastOf } from "../../../../mysql/gtid.ts";
import type { AgentContext } from "../../context.ts";
import { readMs, type SourceServer } from "./source.ts";

/** Each may cost both servers the reading of one binary log file. */
const comparedMax = 8;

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
