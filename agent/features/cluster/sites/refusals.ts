/** Checks that throw before `cluster follow` or `cluster promote` changes anything. */
import { parse } from "../../../../mysql/gtid.ts";
import type { Access, Upstream } from "../../../../raft/model/types.ts";
import type { Config } from "../../../config/config_shape.ts";
import type { SiteAccess } from "../../../schemas/sites.ts";
import type { UpstreamStatus } from "../../../schemas/standby.ts";
import type { NodeStatus } from "../../../schemas/status.ts";
import { describeDivergence, reseed } from "./divergence.ts";
import { type DataNotes, describeVerification, foreignGtids } from "./own_data.ts";

export function refuseErase(record: Partial<Access> | undefined): void {
  if (record?.replacedBy ?? record?.upstream?.cluster) {
    throw new Error(
      "--erase would make this cluster writable beside the other site: use --replace",
    );
  }
}

/** `leader` is the primary of the cluster at `address`, which this cluster is to follow. */
export function refuseLoop(
  { cluster, record }: { readonly cluster: string; readonly record: Partial<Access> | undefined },
  leader: Pick<NodeStatus, "cluster" | "upstream">,
  address: string,
): void {
  if (leader.cluster === cluster) {
    throw new Error(`${address} is a member of this cluster`);
  }
  if (leader.upstream?.cluster === cluster && record?.upstream === undefined) {
    throw new Error(
      'The source follows this cluster: to switch, run "xenon cluster promote" there',
    );
  }
}

/** For the promotion of a cluster that is not a standby. */
export function refuseReadOnly({ readOnly, replacedBy }: Partial<Access> = {}): void {
  if (replacedBy !== undefined) {
    throw new Error(
      `cluster ${replacedBy} has taken over the writes: run "xenon cluster follow" first`,
    );
  }
  if (readOnly) {
    throw new Error(
      'this cluster is not a standby; "xenon cluster read-write" makes it writable',
    );
  }
}

/** For a promotion without --force. */
export function refuseDamaged(
  upstream: Upstream,
  notes: DataNotes | undefined,
  channel: UpstreamStatus["channel"] | undefined,
): void {
  if (notes?.diverged) throw new Error(describeDivergence(notes.diverged, upstream));
  if (notes?.verified?.result === "different") {
    const verification = describeVerification(notes);
    const fix = reseed(upstream);
    throw new Error(
      `${verification}. Repair the rows until "xenon cluster verify --upstream" finds them equal, or ${fix}`,
    );
  }
  // After a skip, the applier's error remains until the next retry.
  if (channel?.state === "failed") {
    throw new Error(`replication from the upstream is interrupted: ${channel.error}`);
  }
}

/** The GTID set of a dump claims all of the source's transactions, whichever rows it has. */
export function dumpProblems({ dump }: DataNotes = {}): readonly string[] {
  if (dump !== "loaded") return [];
  return [
    "this cluster's data was loaded by hand, and may be incomplete or inconsistent: " +
    'run "xenon cluster verify --upstream" until it finds equal data',
  ];
}

/** After a switch, the old site calls this one, which has the settings `tls`. */
export function refuseCleartext(
  { ca, cleartext = true }: SiteAccess,
  tls: Pick<Config["tls"], "mode">,
): void {
  if (ca !== null && tls.mode === "off" && !cleartext) {
    throw new Error(
      'the old site uses TLS, and would send its token here without it: enable TLS, or repeat "xenon cluster follow" with --allow-cleartext',
    );
  }
}

/** `skip` are purged transactions that the old site's `leader` would record as empty ones. */
export function refuseSkip(
  skip: string,
  leader: NodeStatus,
  { own, begun }: {
    /** This cluster's UUIDs. An upstream that an earlier release stored may lack them. */
    readonly own: readonly string[] | undefined;
    /** The UUIDs that the old site has only from an earlier attempt. */
    readonly begun: ReadonlySet<string>;
  },
): void {
  const foreign = own && foreignGtids(parse(skip), parse(leader.mysql.executed), own);
  if (foreign?.sources.keys().some((origin) => !begun.has(origin))) {
    throw new Error(
      `the upstream lacks ${skip}, of which not all began in this cluster; nothing was changed`,
    );
  }
}
