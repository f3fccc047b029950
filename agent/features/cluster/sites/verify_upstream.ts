/** The upstream as the reference of `xenon cluster verify --upstream`. */
import { ComparisonSession } from "../../../../mysql/verify/comparison_session.ts";
import { upstreamOf } from "../../../../raft/sites/standby.ts";
import type { Params } from "../../../schemas/methods.ts";
import type { UpstreamReference } from "../../data/verify/job.ts";
import { primaryState, type SiteContext } from "./context.ts";
import { provesDump, verificationToStore } from "./own_data.ts";
import { sitePeers } from "./site_peers.ts";
import { findLeader, sourceServer } from "./source.ts";
import { siteTransport } from "./upstream_tls.ts";
import { describeDivergence } from "./divergence.ts";

export async function upstreamReference(context: SiteContext): Promise<UpstreamReference> {
  const node = context.node();
  const upstream = node && upstreamOf(node.state.durable);
  if (!node || !upstream) throw new Error("This cluster is not a standby: omit --upstream");
  const { diverged } = node.state.durable.membership?.access ?? {};
  if (diverged) throw new Error(`Cannot compare: ${describeDivergence(diverged, upstream)}`);
  const { site, password } = node.site.standby.secrets(upstream);
  const find = async () => {
    if (upstream.cluster === null) return upstream.addresses[0] ?? "";
    using peers = sitePeers(context, site);
    return (await findLeader(peers, upstream.addresses)).mysql.endpoint;
  };
  const id = await find();
  using peers = upstream.cluster === null ? null : sitePeers(context, site);
  const transport = peers === null ? upstream.transport : await siteTransport(peers, upstream, id);
  const { connect } = sourceServer(id, { ...upstream, transport, password });
  return {
    id,
    open: () => ComparisonSession.open(connect, { locksTables: false }),
    isCurrent: async () => upstreamOf(node.state.durable) !== null && await find() === id,
  };
}

export async function recordVerification(context: SiteContext, params: Params<"site.verified">) {
  const { record, standby } = primaryState(context);
  const verified = verificationToStore(record?.verified, params);
  const proven = record?.dump === "loaded" && provesDump(params, context.self);
  if (verified === null && !proven) return {};
  await standby.note({ ...verified && { verified }, ...proven && { dump: "compared" } });
  return {};
}
