/** What every stage of `cluster add` works with: its context, its result and the info of all nodes. */
import type { Envelope, Message } from "../../../../raft/model/message.ts";
import type { Position } from "../../../../raft/model/types.ts";
import type { Waiter } from "../../../../lib/long_work.ts";
import type { Clock } from "../../../ports.ts";
import type { PreflightNodes } from "./preflight.ts";
import { wait } from "../../../../lib/clock.ts";
import {
  fetchNodeInfo,
  type NodeReply,
  type NodeUnreachable,
} from "../../monitoring/status/node_info.ts";
import type { NodeInfo } from "../../../schemas/cluster.ts";
import type { Context } from "../../context.ts";

/** An agent that has just started is polled for up to five seconds. */
const startingEveryMs = 100;
const startingAsksMax = 50;

export interface AddOptions extends Pick<Context, "newUuid" | "peers" | "self"> {
  /** The current leader; empty if unknown. */
  readonly leader: () => string;
  readonly nodeInfo: () => NodeInfo;
  /** Delivers a bootstrap step to this node. */
  readonly deliverLocally: (envelope: Envelope) => Promise<Message>;
  /** Runs the preflight, and returns the problems. */
  readonly checkNodes: (nodes: PreflightNodes) => Promise<readonly string[]>;
  readonly clock: Pick<Clock, "after">;
  /** The caller of `cluster.add`. */
  readonly waiter?: Waiter;
  readonly deadlineMs: number;
  /** `min-acknowledgements`, which decides whether a new cluster of two servers uses semi-sync. */
  readonly minimum: () => number;
}

/** The result of `cluster add`. */
export type AddResult =
  /** The existing replication and the planned changes, as lines for a terminal. */
  & { readonly report?: readonly string[] }
  & (
    | { readonly kind: "done"; readonly messages: readonly string[] }
    | { readonly kind: "refused"; readonly reason: readonly string[] }
    /** Only some nodes stored the list. Repeating the command completes the bootstrap. */
    | { readonly kind: "incomplete"; readonly reason: readonly string[] }
    /** A step on a server failed. No cluster has started, and the command can be repeated. */
    | { readonly kind: "interrupted"; readonly reason: readonly string[] }
    /** A replica has to catch up first. */
    | { readonly kind: "pending"; readonly reason: readonly string[] }
    /** The cluster exists, and its leader must add the new nodes (`newNodes`). */
    | {
      readonly kind: "join";
      readonly newNodes: readonly NodeInfo[];
      readonly joiners?: readonly Joiner[];
    }
  );

/** The leader's info, because the local member list may be out of date. Null without a leader. */
export async function fetchLeaderInfo(options: AddOptions): Promise<NodeInfo | null> {
  const leader = options.leader();
  if (leader === "") return null;
  const answer = await fetchNodeInfo(options, leader);
  return "node" in answer ? answer.node : null;
}

/** Queries all nodes in parallel, including this one. */
export async function fetchNodeInfos(
  options: AddOptions,
  others: readonly string[],
): Promise<{
  readonly self: NodeInfo | undefined;
  readonly nodes: readonly NodeInfo[];
  readonly unreachable: readonly NodeUnreachable[];
}> {
  const ids = [...new Set([options.self as string, ...others])].sort();
  const asked = await Promise.all(ids.map((id) => fetchWhenReady(options, id)));
  const nodes = asked.flatMap((reply) => "node" in reply ? [reply.node] : []);
  return {
    self: nodes.find((node) => node.id === options.self),
    nodes,
    unreachable: asked.flatMap((reply) => "reason" in reply ? [reply] : []),
  };
}

/** Retries until an agent that has just started has polled its MySQL. */
async function fetchWhenReady(options: AddOptions, id: string): Promise<NodeReply> {
  let answer = await fetchNodeInfo(options, id);
  for (let time = 1; time < startingAsksMax && "node" in answer && answer.node.starting; time++) {
    await wait(options.clock, startingEveryMs);
    answer = await fetchNodeInfo(options, id);
  }
  return answer;
}

/** The existing replication of a node that is not in a cluster. */
export interface Joiner {
  readonly id: string;
  /** The GTIDs that it has and the primary lacks. */
  readonly extra: Position;
  /** It replicates from a member, so `extra` are errant transactions and not another server's data. */
  readonly isReplica: boolean;
  /** It has no source, so it may lack data that is not in the binary logs. */
  readonly standalone: boolean;
  readonly obstacle: string | null;
  /** Null if the primary has no data that it could lack. */
  readonly comparison: { readonly empty: boolean } | null;
}
