/**
 * Decides when a member may leave its cluster for a release, and guards its RPC methods afterwards.
 */
import { acceptsWrites, type State } from "../../../raft/state.ts";
import { decodeEnvelope } from "../../base/schemas/raft.ts";
import { RpcError, type RpcMethods } from "../../base/schemas/rpc.ts";
import type { ShownNode } from "../status/endpoints.ts";
import type { ReleasePlan, ReleaseRecord } from "../../base/schemas/release.ts";
import { quorumOf } from "../../../raft/quorum.ts";

const unfinished = 'A release is not finished: repeat "xenon cluster release"';

/** Why the member cannot leave now; null if it can. */
export function memberBlocker(state: State): string | null {
  if (state.role === "follower") return null;
  if (state.role !== "leader" || !acceptsWrites(state)) {
    return "an election or a fence is in progress";
  }
  if (state.transfer !== null) return "a switchover is in progress";
  return state.change === null ? null : "a change of the member list is in progress";
}

/**
 * The primary's agent leaves first, while failovers are paused everywhere. After that no agent fences the
 * primary, and no follower takes over.
 */
export function detachRefusal(self: string, state: State, plan: ReleasePlan): string | null {
  const { membership, term } = state.durable;
  if (membership?.cluster !== plan.cluster) return `it is not a member of cluster ${plan.cluster}`;
  if (term > plan.term) return `term ${term} has begun since the release was planned`;
  if (self !== plan.primary) return null;
  if (state.role !== "leader") return "it is no longer the leader";
  if (!state.paused) return "failovers were resumed";
  const known = membership.members.every(({ id }) => plan.members.includes(id));
  return known ? memberBlocker(state) : "the member list has changed";
}

/**
 * Why a release must not go on with only the members in `released`; null if the others are too few
 * to elect a second primary.
 */
export function quorumRefusal(
  { plan, voters }: Pick<ReleaseRecord, "plan" | "voters">,
  released: readonly string[],
): string | null {
  const remaining = (voters ?? plan.members).filter((id) => !released.includes(id));
  // If the voters are unknown, all released members but one may have been idle.
  const { q } = quorumOf(voters?.length ?? remaining.length + 1);
  if (remaining.length < q) return null;
  return `${
    remaining.join(", ")
  } may still be in the cluster, with enough votes to elect a primary`;
}

/**
 * A released node ignores its former cluster, and joins no other one before the release is finished. The
 * exception is a leader of a later term: the other members have abandoned the release, and this node follows.
 */
export function guardMethods(methods: RpcMethods, record: () => ReleaseRecord | null): RpcMethods {
  const guarded = (name: string, refusal: (own: ReleaseRecord, params: unknown) => boolean) => {
    const method = methods[name];
    const call: RpcMethods[string] = async (params, context) => {
      const own = record();
      if (own === null || !refusal(own, params)) return await method?.(params, context);
      throw new RpcError("refused", own.finished ? "This node was released" : unfinished);
    };
    return { [name]: call };
  };
  return {
    ...methods,
    ...guarded("cluster.add", ({ finished }) => !finished),
    ...guarded("raft.message", ({ plan, finished }, params) => {
      const decoded = decodeEnvelope(params);
      if (decoded.kind === "refused") return false;
      const { cluster, message } = decoded.envelope;
      if (finished) return cluster === plan.cluster;
      return !(cluster === plan.cluster && message.kind === "heartbeat" &&
        message.term > plan.term);
    }),
  };
}

/** The released primary keeps answering `/primary` while it is writable, so that load balancers keep it. */
export function shownAfterRelease(node: ShownNode, record: () => ReleaseRecord | null): ShownNode {
  return {
    leader: () => node.leader(),
    status() {
      const status = node.status();
      return record()?.finished === false ? { ...status, sentence: unfinished } : status;
    },
    isWritable() {
      const plan = record()?.plan;
      if (plan === undefined) return node.isWritable();
      const { id, mysql } = node.status();
      return id === plan.primary && mysql.option === "READWRITE" && !mysql.receiverRunning;
    },
  };
}
