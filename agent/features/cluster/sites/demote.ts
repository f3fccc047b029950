/** The old site's part of `xenon cluster promote`. */
import { count, parse } from "../../../../mysql/gtid.ts";
import { demotionOf } from "../../../../raft/sites/site_promotion.ts";
import { minus } from "../../../schemas/errant_record.ts";
import type { Params, Result } from "../../../schemas/methods.ts";
import { isPrimary, primaryState, type SiteContext } from "./context.ts";
import { sitePeers } from "./site_peers.ts";
import { call, findLeader } from "./source.ts";
import { ownOrigins } from "./own_data.ts";

const skipMs = 3_000;
/** Stopping the writes takes up to 5 s more, and the caller waits for 20 s. */
const ticketMs = 10_000;

export const followsAnother =
  "the upstream follows another source, or was replaced by one: follow that source, or promote the upstream first";

/**
 * Commits some of `skip` as empty transactions while clients still write. The ticket is a deadline on
 * this agent's clock, so a demotion that arrives or runs late has no effect.
 */
export async function prepareDemotion(
  context: SiteContext,
  { cluster, skip }: Params<"site.prepare">,
): Promise<Result<"site.prepare">> {
  const { record, standby } = primaryState(context);
  if (demotionOf(record?.upstream, { cluster, forced: false }, record?.replacedBy) === "refuse") {
    throw new Error(followsAnother);
  }
  const { clock, seed, administration: { errant } } = context;
  await standby.createAccount();
  await errant.commitEmpty(await lacking(context, skip), AbortSignal.timeout(skipMs));
  const left = Number(count(await lacking(context, skip)));
  return { left, ticket: { process: seed, until: clock.now() + ticketMs } };
}

async function lacking({ administration }: SiteContext, gtids: string) {
  return parse(minus(gtids, (await administration.errant.gtids()).executed));
}

/** Returns the final GTID set. */
export async function demoteSite(
  context: SiteContext,
  { cluster, follow, ticket }: Params<"site.demote">,
): Promise<Result<"site.demote">> {
  const { standby, access, record, version: expected } = primaryState(context);
  const demotion = demotionOf(
    record?.upstream,
    { cluster, forced: follow === null },
    record?.replacedBy,
  );
  if (demotion === "refuse") throw new Error(followsAnother);
  if (follow === null) {
    const reason = `cluster ${cluster} was promoted by force`;
    return await access.set({ readOnly: true, reason, replacedBy: cluster }, expected);
  }
  if (ticket?.process !== context.seed) {
    throw new Error("the agent has restarted; nothing was changed");
  }
  return await standby.follow({ ...follow, cluster, own: ownOrigins(context) }, {
    expected,
    until: ticket.until,
  });
}

/** After a forced promotion: stops the writes of the old site, if it can be reached. */
export async function demoteFormer(context: SiteContext): Promise<void> {
  if (!isPrimary(context)) return;
  const { standby, record, cluster } = primaryState(context);
  if (record?.former === undefined) return;
  using peers = sitePeers(context, standby.secrets(record.former).site);
  const leader = await findLeader(peers, record.former.addresses);
  const demotes = demotionOf(leader.upstream, { cluster, forced: true }) !== "refuse";
  if (demotes) {
    await call(peers, leader.id, { method: "site.demote", params: { cluster, follow: null } });
  }
  await standby.forgetFormer();
  const readOnly = `The old site, cluster ${leader.cluster}, is read-only`;
  if (demotes) return context.log.write("info", readOnly, {});
  const source = leader.upstream?.addresses.join(", ");
  context.log.write("warning", `${readOnly}, but its source may accept writes: ${source}`, {});
}
