/** The information that nodes exchange before a bootstrap or a join, and to compare their settings. */
import type { ServerFacts } from "../../../../mysql/facts/facts.ts";
import { needRestart, whyIneligible } from "../../../../mysql/eligibility.ts";
import { readOnlyPolicy } from "../../../../raft/election/priority.ts";
import { serverStateMessage } from "../../../../raft/model/reason_messages.ts";
import type { Config, Durable } from "../../../../raft/model/types.ts";
import {
  type ConfigFingerprint,
  type NodeInfo,
  serverFingerprint,
} from "../../../schemas/cluster.ts";
import { isIpv4, isIpv6, isLoopback, parseEndpoint } from "../../../config/endpoint.ts";
import { callPeer, type Peers } from "../../../transport/rpc/calls.ts";
import { positionFromFacts } from "../../mysql/watch/view.ts";
import type { ServerView } from "../../../../raft/model/server_view.ts";

/** The state of the local MySQL. */
interface LocalServer {
  readonly facts: ServerFacts | null;
  readonly view: ServerView;
  /** Its errant GTID set. */
  readonly errant: string;
}

/** Whether the node is in a cluster whose bootstrap is complete. */
export function isMember(node: NodeInfo | undefined): node is NodeInfo {
  return node !== undefined && node.cluster !== null && !node.founding;
}

export function localNodeInfo(
  config: Config,
  fingerprint: ConfigFingerprint,
  durable: Durable,
  { facts, view, errant }: LocalServer,
): NodeInfo {
  const { membership, member, bootstrap: pending } = durable;
  const all = membership?.members ?? [];

  return {
    id: config.id,
    member,
    cluster: membership?.cluster ?? null,
    members: all.filter(({ kind }) => kind !== "leaving").map(({ id }) => id),
    idle: all.filter(({ kind }) => kind === "idle").map(({ id }) => id),
    superIdle: config.superIdle,
    takesNoWrites: readOnlyPolicy(config) !== null,
    founding: pending !== null,
    witness: config.witness,
    held: facts === null ? "" : positionFromFacts(facts, errant),
    purged: facts?.purged ?? "",
    problems: config.witness ? [] : serverProblems(facts, view),
    needRestart: facts === null || facts.readOnly ? [] : needRestart(facts),
    priority: config.priority,
    adoptedPrimary: membership?.adoptedPrimary,
    starting: !config.witness && facts === null && isUnseen(view),
    config: fingerprint,
    ...(facts === null ? {} : { server: serverFingerprint(facts) }),
  };
}

function serverProblems(facts: ServerFacts | null, view: ServerView): readonly string[] {
  return facts === null ? [`its ${serverStateMessage(view)}`] : whyIneligible(facts, "manage");
}

function isUnseen({ ineligible }: ServerView): boolean {
  return typeof ineligible === "object" && ineligible?.name === "server_unseen";
}

export interface NodeUnreachable {
  readonly id: string;
  readonly reason: string;
}

export type NodeReply = { readonly node: NodeInfo } | NodeUnreachable;

interface NodeInfoRequest {
  readonly self: string;
  readonly peers: Peers;
  readonly nodeInfo: () => NodeInfo;
  readonly deadlineMs: number;
}

export async function fetchNodeInfo(
  options: NodeInfoRequest,
  id: string,
): Promise<NodeReply> {
  if (id === options.self) return { node: options.nodeInfo() };
  const { peers, deadlineMs } = options;
  const answer = await callPeer(peers, id, { method: "node.introduce", params: {}, deadlineMs });
  if ("failed" in answer) return { id, reason: describeFailure(id, answer.failed) };
  if (answer.ok.id !== id) {
    const reason = `${id} is named ${answer.ok.id}: use its server.endpoint`;
    return { id, reason };
  }
  return { node: answer.ok };
}

export const leaveFirst = 'if that is a mistake, run "xenon cluster leave" on it first';

/** An agent in a cluster refuses calls from members of other clusters. */
function describeFailure(
  id: string,
  failed: { readonly kind: string; readonly message: string },
): string {
  if ("name" in failed && failed.name === "wrongCluster") {
    return `${id} belongs to another cluster: ${failed.message}; ${leaveFirst}`;
  }
  const { host } = parseEndpoint(id) ?? { host: "" };
  // Debian's installer maps the host name to 127.0.1.1, and an agent listens on its name.
  const local = failed.kind === "refused" && !isLoopback(host) && !isIpv4(host) && !isIpv6(host)
    ? `; if an agent runs there, its /etc/hosts may map ${host} to 127.0.1.1: map it to the ` +
      "network address, then restart the agent"
    : "";
  return `${id} is unavailable: ${failed.message}${local}`;
}
