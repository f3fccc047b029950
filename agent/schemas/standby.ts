/** The schemas of a standby cluster: its upstream, its calls and its status. See `raft/sites/standby.ts`. */
import * as v from "valibot";
import type { DeepReadonly } from "../../lib/json.ts";
import { gtids } from "./errant.ts";
import { count, id, membersMax, upstreamSchema } from "./membership.ts";
import { RPC_TEXT_CHARACTERS_MAX } from "./rpc.ts";

const text = v.pipe(v.string(), v.maxLength(RPC_TEXT_CHARACTERS_MAX));
const ids = v.pipe(v.array(id), v.maxLength(membersMax));

/** The content of `Upstream.sealed`. */
export const secretsSchema = v.object({
  password: v.pipe(v.string(), v.maxLength(256)),
  /** The credentials for calls to the agents of an upstream cluster. */
  site: v.exactOptional(v.pipe(v.string(), v.maxLength(16_384))),
});

export type UpstreamSecrets = Readonly<v.InferOutput<typeof secretsSchema>>;

export const followParams = v.object({
  ...v.omit(upstreamSchema, ["sealed", "own"]).entries,
  ...secretsSchema.entries,
  /** Transactions of the upstream that changed no data, to commit here as empty ones. */
  skip: v.optional(gtids, ""),
});

/** The last transaction that this leader applied, with its commit time on the upstream. */
export const lastAppliedSchema = v.nullable(v.object({ gtid: id, committedAt: id }));

export const positionParams = v.object({
  /** The standby's cluster. */
  cluster: id,
  /** Binary logs with other transactions are kept for the standby. Null ends that. */
  executed: v.nullable(gtids),
  /** Of its primary, which is then not reported as an unmanaged replica. */
  serverUuid: v.exactOptional(id),
});

export const positionSchema = v.object({
  cluster: id,
  members: ids,
  /** Null unless this member is the primary. */
  primary: v.nullable(v.object({
    term: count,
    source: v.object({ host: id, port: count }),
    committed: gtids,
    /** The server UUIDs of recent primaries. */
    origins: ids,
  })),
});

export const upstreamStatusSchema = v.object({
  ...v.pick(upstreamSchema, ["cluster", "addresses"]).entries,
  /** Null except on the leader. */
  channel: v.nullable(v.object({
    /** `host:port` of the MySQL server. */
    source: v.nullable(id),
    state: v.picklist(["replicating", "connecting", "failed"]),
    lagSeconds: v.nullable(v.number()),
    error: v.nullable(text),
    last: lastAppliedSchema,
  })),
});

export type UpstreamStatus = DeepReadonly<v.InferOutput<typeof upstreamStatusSchema>>;

/** A standby that has not called for this long no longer holds binary logs back. */
const unreachableMsMax = 7 * 86_400_000;

export function recentStandbys<Standby extends { readonly seenAt: number }>(
  standbys: readonly Standby[] | undefined,
  date: number,
): readonly Standby[] {
  return standbys?.filter(({ seenAt }) => date - seenAt < unreachableMsMax) ?? [];
}
