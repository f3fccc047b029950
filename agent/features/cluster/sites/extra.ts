/** Separates the transactions that a cluster commits by itself from data that its source lacks. */
import { isAgentAccount } from "../../../../mysql/accounts/agent_account.ts";
import { isReplicationAccount } from "../../../../mysql/accounts/replication_account.ts";
import { type GtidSet, isEmpty, ofSource, parse, subtract, union } from "../../../../mysql/gtid.ts";
import { upstreamOf } from "../../../../raft/sites/standby.ts";
import type { AgentContext } from "../../context.ts";
import { CLONE_USER } from "../../../schemas/jobs.ts";
import type { ServerSummary } from "./follow_plan.ts";
import { purposeUuid } from "../../../../mysql/sql/empty_transaction.ts";
import { isOfOrigins, ownOrigins } from "./own_data.ts";

/** The start of a statement such as `DROP USER app` or `GRANT SELECT ON shop.* TO app`. */
const accountChange = /^(?:(?:CREATE|ALTER|DROP) (?:USER|ROLE)|GRANT|REVOKE|SET PASSWORD)\b/i;
const accountName = /['`]([^'`]+)['`]@/g;

/**
 * `extra` may have changed tables; so may any transaction that is not in the binary log. `accounts`
 * were changed here by someone other than xenon.
 */
export async function findExtra(
  { administration, config, store }: Pick<AgentContext, "administration" | "config" | "store">,
  local: ServerSummary,
  source: ServerSummary & { readonly cluster: string | undefined; readonly address: string },
): Promise<{ readonly extra: GtidSet; readonly accounts: readonly string[] }> {
  const { durable } = store.current;
  const markers = markersOf(local.executed, durable.membership?.cluster ?? "");
  let extra = subtract(subtract(local.executed, source.executed), markers);
  const accounts = new Set<string>();
  const wanted = subtract(extra, local.purged);
  if (!isEmpty(wanted)) {
    await administration.errant.search({
      wanted,
      hint: null,
      found({ gtid, kind, statement }) {
        // The source would use its own GTIDs again.
        if (gtid.startsWith(source.variables.server_uuid ?? "-")) return;
        if (kind !== "harmless" && !accountChange.test(statement)) return;
        extra = subtract(extra, parse(gtid));
        for (const [, name = ""] of statement.matchAll(accountName)) accounts.add(name);
      },
    });
  }
  // A standby has had no client writes since it passed this check.
  const upstream = upstreamOf(durable);
  const sameCluster = upstream?.cluster === source.cluster;
  // Another source may not have received anything of a new primary yet.
  const moves = upstream?.own !== undefined && !upstream.addresses.includes(source.address);
  for (const origin of upstream ? extra.sources.keys() : []) {
    const isOwn = sameCluster ||
      (!source.executed.sources.has(origin) &&
        (!moves || isOfOrigins(origin, ownOrigins({ store }))));
    if (isOwn && !origin.startsWith(source.variables.server_uuid ?? "-")) {
      extra = subtract(extra, ofSource(local.purged, origin));
    }
  }
  const isManaged = (name: string) =>
    name === CLONE_USER || isAgentAccount(name) ||
    isReplicationAccount(config.replication.user, name);
  return { extra, accounts: [...accounts].filter((name) => !isManaged(name)) };
}

/** The term markers and seed markers of a cluster. */
function markersOf(set: GtidSet, cluster: string): GtidSet {
  return union(ofSource(set, cluster), ofSource(set, purposeUuid(cluster)));
}
