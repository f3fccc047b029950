/**
 * `cluster follow` may replace the data of a read-only cluster. The copy must not keep the GTIDs of the
 * discarded data: replication would skip them if they arrived again. It keeps only the term markers,
 * and gets the next seed marker, which cancels what the members remember of the discarded data.
 */
import type { Config, Durable, Position } from "../model/types.ts";

type PositionConfig = Pick<Config, "positions">;

/** Whether `seeded` has replaced `former`. A later term of `former` may have had writes again. */
export function replaces(
  { positions: { seeds, markerTerm } }: PositionConfig,
  cluster: string,
  { seeded, former }: Readonly<Record<"seeded" | "former", Position>>,
): boolean {
  return seeds(seeded, cluster) > seeds(former, cluster) &&
    markerTerm(seeded, cluster) >= markerTerm(former, cluster);
}

/** A server with a new seed need not have what its node promised before. */
export function afterSeed(config: PositionConfig, durable: Durable, seeded: Position): Durable {
  const { membership, promised: former } = durable;
  return membership !== null && replaces(config, membership.cluster, { seeded, former })
    ? { ...durable, promised: seeded }
    : durable;
}
