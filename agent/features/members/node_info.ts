/** The information that nodes exchange before a bootstrap or a join. */
import type { ServerFacts } from "../../../mysql/facts/facts.ts";
import { needRestart, whyIneligible } from "../../../mysql/eligibility.ts";
import type { Envelope, Message } from "../../../raft/message.ts";
import { readOnlyPolicy } from "../../../raft/priority.ts";
import { serverStateMessage } from "../../../raft/reason_messages.ts";
import type { Config, Durable, NodeId, ServerView } from "../../../raft/types.ts";
import { type ConfigTraits, serverTraits, type Traits } from "../../base/schemas/traits.ts";
import { isIpv4, isIpv6, isLoopback, parseEndpoint } from "../../base/config/endpoint.ts";
import type { Clock, Peers } from "../../base/ports.ts";
import type { Joiner } from "./joining.ts";
import type { PreflightNodes } from "./preflight.ts";
import { heldOf } from "../watch/view.ts";
import { wait } from "../../../lib/clock.ts";
import { callPeer } from "../../transport/rpc/call_peer.ts";

/** An agent that has just started is polled for up to five seconds. */
const startingEveryMs = 100;
const startingAsksMax = 50;

/** The state of the local MySQL. */
interface LocalServer {
  readonly facts: ServerFacts | null;
  readonly view: ServerView;
  /** Its errant GTID set. */
  readonly errant: string;
}

export interface NodeInfo extends Traits {
  readonly member: string;
  readonly cluster: string | null;
  /** The member IDs, without a leaving one; empty outside a cluster. */
  readonly members: readonly string[];
  /** The idle members among them. */
  readonly idle: readonly string[];
  /** It is configured never to vote. */
  readonly superIdle: boolean;
  /** It is configured never to accept writes. */
  readonly takesNoWrites: boolean;
  /** It has an incomplete bootstrap. */
  readonly founding: boolean;
  readonly witness: boolean;
  readonly held: string;
  /** Its gtid_purged. */
  readonly purged: string;
  /** Why its MySQL cannot be a member. */
  readonly problems: readonly string[];
  /**
   * The problems that a running primary may keep during an adoption, until a switchover and
   * restart.
   */
  readonly needRestart?: readonly string[] | undefined;
  /** Its [raft] priority. Agents up to 0.2.0 omit it, and do not support adoption either. */
  readonly priority?: number | undefined;
  /** From its member list. */
  readonly adoptedPrimary?: string | undefined;
  /** Its agent has not polled MySQL yet. */
  readonly starting: boolean;
}

export interface FormationOptions {
  readonly self: NodeId;
  /** The current leader; empty if unknown. */
  readonly leader: () => string;
  readonly peers: Peers;
  readonly introduce: () => NodeInfo;
  /** Delivers a bootstrap step to this node. */
  readonly own: (envelope: Envelope) => Promise<Message>;
  /** Runs the preflight, and returns the problems. */
  readonly prove: (company: PreflightNodes) => Promise<readonly string[]>;
  readonly newUuid: () => string;
  readonly clock: Pick<Clock, "after">;
  readonly deadlineMs: number;
}

/** The result of `cluster add`. */
export type AddResult =
  /** The existing replication and the planned changes, as lines for a terminal. */
  & { readonly report?: readonly string[] }
  & (
    | { readonly kind: "done"; readonly sentences: readonly string[] }
    | { readonly kind: "refused"; readonly because: readonly string[] }
    /** Only some nodes stored the list. Repeating the command completes the bootstrap. */
    | { readonly kind: "incomplete"; readonly because: readonly string[] }
    /** A step on a server failed. No cluster has started, and the command can be repeated. */
    | { readonly kind: "interrupted"; readonly because: readonly string[] }
    /** A replica has to catch up first. */
    | { readonly kind: "pending"; readonly because: readonly string[] }
    /** The cluster exists, and its leader must add the new nodes (`strangers`). */
    | {
      readonly kind: "join";
      readonly strangers: readonly NodeInfo[];
      readonly joiners?: readonly Joiner[];
    }
  );

/** Whether the node is in a cluster whose bootstrap is complete. */
export function isMember(node: NodeInfo | undefined): node is NodeInfo {
  return node !== undefined && node.cluster !== null && !node.founding;
}
export function localNodeInfo(
  { config, traits, durable }: {
    readonly config: Config;
    readonly traits: ConfigTraits;
    readonly durable: Durable;
  },
  { facts, view, errant }: LocalServer,
): NodeInfo {
  const { membership, member, founding } = durable;
  const all = membership?.members ?? [];
  const unseen = `its ${serverStateMessage(view)}`;
  return {
    id: config.id,
    member,
    cluster: membership?.cluster ?? null,
    members: all.filter(({ kind }) => kind !== "leaving").map(({ id }) => id),
    idle: all.filter(({ kind }) => kind === "idle").map(({ id }) => id),
    superIdle: config.superIdle,
    takesNoWrites: readOnlyPolicy(config) !== null,
    founding: founding !== null,
    witness: config.witness,
    held: facts === null ? "" : heldOf(facts, errant),
    purged: facts?.purged ?? "",
    problems: config.witness ? [] : facts === null ? [unseen] : whyIneligible(facts, "manage"),
    needRestart: facts === null || facts.readOnly ? [] : needRestart(facts),
    priority: config.priority,
    adoptedPrimary: membership?.adoptedPrimary,
    starting: !config.witness && facts === null && isUnseen(view),
    config: traits,
    ...(facts === null ? {} : { server: serverTraits(facts) }),
  };
}

function isUnseen({ unfit }: ServerView): boolean {
  return typeof unfit === "object" && unfit?.name === "server_unseen";
}

/** The leader's info, because the local member list may be out of date. Null without a leader. */
export async function fetchLeaderInfo(options: FormationOptions): Promise<NodeInfo | null> {
  const leader = options.leader();
  if (leader === "") return null;
  const answer = await fetchNodeInfo(options, leader);
  return "node" in answer ? answer.node : null;
}

/** Queries all nodes in parallel, including this one. */
export async function fetchNodeInfos(
  options: FormationOptions,
  others: readonly string[],
): Promise<{
  readonly self: NodeInfo | undefined;
  readonly nodes: readonly NodeInfo[];
  readonly silent: readonly NodeUnreachable[];
}> {
  const ids = [...new Set([options.self as string, ...others])].sort();
  const asked = await Promise.all(ids.map((id) => fetchWhenReady(options, id)));
  const nodes = asked.flatMap((one) => "node" in one ? [one.node] : []);
  return {
    self: nodes.find((node) => node.id === options.self),
    nodes,
    silent: asked.flatMap((one) => "because" in one ? [one] : []),
  };
}

export interface NodeUnreachable {
  readonly id: string;
  readonly because: string;
}

type NodeReply = { readonly node: NodeInfo } | NodeUnreachable;

/** Retries until an agent that has just started has polled its MySQL. */
async function fetchWhenReady(options: FormationOptions, id: string): Promise<NodeReply> {
  let answer = await fetchNodeInfo(options, id);
  for (let time = 1; time < startingAsksMax && "node" in answer && answer.node.starting; time++) {
    await wait(options.clock, startingEveryMs);
    answer = await fetchNodeInfo(options, id);
  }
  return answer;
}

export async function fetchNodeInfo(
  options: Pick<FormationOptions, "self" | "introduce" | "peers" | "deadlineMs">,
  id: string,
): Promise<NodeReply> {
  if (id === options.self) return { node: options.introduce() };
  const { peers, deadlineMs } = options;
  const answer = await callPeer(peers, id, { method: "node.introduce", params: {}, deadlineMs });
  if ("failed" in answer) return { id, because: describeFailure(id, answer.failed) };
  if (answer.ok.id !== id) {
    const because = `${id} is named ${answer.ok.id}: use its server.endpoint`;
    return { id, because };
  }
  return { node: answer.ok };
}

export const leaveFirst = 'if that is a mistake, run "xenon cluster leave" on it first';

/** An agent in a cluster refuses calls from members of other clusters. */
function describeFailure(
  id: string,
  failed: { readonly kind: string; readonly because: string },
): string {
  if ("name" in failed && failed.name === "wrongCluster") {
    return `${id} belongs to another cluster: ${failed.because}; ${leaveFirst}`;
  }
  const { host } = parseEndpoint(id) ?? { host: "" };
  // Debian's installer maps the host name to 127.0.1.1, and an agent listens on its name.
  const local = failed.kind === "refused" && !isLoopback(host) && !isIpv4(host) && !isIpv6(host)
    ? `; if an agent runs there, its /etc/hosts may map ${host} to 127.0.1.1: map it to the ` +
      "network address, then restart the agent"
    : "";
  return `${id} is unavailable: ${failed.because}${local}`;
}
