/** What nodes say about themselves before a cluster is founded or joined, and how they are asked. */
import type { ServerFacts } from "../../mysql/facts/facts.ts";
import { needRestart, whyIneligible } from "../../mysql/eligibility.ts";
import type { Envelope, Message } from "../../raft/message.ts";
import { readOnlyPolicy } from "../../raft/priority.ts";
import { reasonMessage } from "../../raft/reason_messages.ts";
import type { Config, Durable, NodeId, ServerView } from "../../raft/types.ts";
import { type ConfigTraits, serverTraits, type Traits } from "./traits.ts";
import { isIpv4, isIpv6, isLoopback, parseEndpoint } from "../config/endpoint.ts";
import type { Clock, Peers } from "../ports.ts";
import type { Joiner } from "../adoption/joining.ts";
import type { PreflightNodes } from "./preflight.ts";
import { heldOf } from "../watch/view.ts";
import { wait } from "../../lib/clock.ts";
import { callPeer } from "../rpc/call_peer.ts";

/** How often, and how many times, an agent that has just started is asked: five seconds at most. */
const startingEveryMs = 100;
const startingAsksMax = 50;

/** What is known of a node's own server. */
interface Seen {
  readonly facts: ServerFacts | null;
  readonly view: ServerView;
  /** Its transactions that no leader has. */
  readonly errant: string;
}

/** What a node says about itself before it belongs anywhere. */
export interface NodeInfo extends Traits {
  readonly member: string;
  readonly cluster: string | null;
  /** Ids of the members of its cluster, without one that leaves; empty without a cluster. */
  readonly members: readonly string[];
  /** Those of them that are idle. */
  readonly idle: readonly string[];
  /** Its configuration says that it stays idle: it never gets a vote. */
  readonly superIdle: boolean;
  /** Its configuration says that it never takes writes. */
  readonly takesNoWrites: boolean;
  /** A founding was begun here and not completed. */
  readonly founding: boolean;
  readonly witness: boolean;
  readonly held: string;
  /** What its binary logs do not have any more. */
  readonly purged: string;
  /** Why its server cannot be managed; empty when it can. */
  readonly problems: readonly string[];
  /** Those of the problems with which a running primary can be adopted, and restarted after a switchover. */
  readonly needRestart?: readonly string[] | undefined;
  /** Its [raft] priority. Absent from agents up to 0.2.0, which do not know the steps of an adoption either. */
  readonly priority?: number | undefined;
  /** As in its member list. */
  readonly adoptedPrimary?: string | undefined;
  /** Its agent has just started and has not looked at its server yet. */
  readonly starting: boolean;
}

export interface FormationOptions {
  readonly self: NodeId;
  /** Id of the present leader; empty when nobody is known to lead. */
  readonly leader: () => string;
  readonly peers: Peers;
  readonly introduce: () => NodeInfo;
  /** A founding step for this node itself, answered like a peer would. */
  readonly own: (envelope: Envelope) => Promise<Message>;
  /** Everything that stands against nodes that are to work together, beside what they say of themselves. */
  readonly prove: (company: PreflightNodes) => Promise<readonly string[]>;
  readonly newUuid: () => string;
  readonly clock: Pick<Clock, "after">;
  readonly deadlineMs: number;
}

/** What happened, one sentence a node, or the reasons why nothing did. */
export type Formed =
  /** The existing replication and the planned changes, as lines for a terminal. */
  & { readonly report?: readonly string[] }
  & (
    | { readonly kind: "done"; readonly sentences: readonly string[] }
    | { readonly kind: "refused"; readonly because: readonly string[] }
    /** Some nodes stored the list and some did not: the same command again completes it. */
    | { readonly kind: "incomplete"; readonly because: readonly string[] }
    /** A step on a server failed. No cluster has started, and the command can be repeated. */
    | { readonly kind: "interrupted"; readonly because: readonly string[] }
    /** A replica has to catch up first. */
    | { readonly kind: "pending"; readonly because: readonly string[] }
    /** This node is in a cluster already: the named strangers must be added by its leader. */
    | {
      readonly kind: "join";
      readonly strangers: readonly NodeInfo[];
      readonly joiners?: readonly Joiner[];
    }
  );

/** The words of this node about itself. */
export function localNodeInfo(
  { config, traits, durable }: {
    readonly config: Config;
    readonly traits: ConfigTraits;
    readonly durable: Durable;
  },
  { facts, view, errant }: Seen,
): NodeInfo {
  const { membership, member, founding } = durable;
  const all = membership?.members ?? [];
  const unseen = `its MySQL is ${view.health}: ${reasonMessage(view.unfit ?? "no reason known")}`;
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

/** What the leader knows of the cluster: the list here may lack its last change. Null without a leader. */
export async function ofLeader(options: FormationOptions): Promise<NodeInfo | null> {
  const leader = options.leader();
  if (leader === "") return null;
  const answer = await fetchNodeInfo(options, leader);
  return "node" in answer ? answer.node : null;
}

/** Asks all of them at once, this node included. */
export async function fetchNodeInfos(
  options: FormationOptions,
  others: readonly string[],
): Promise<{
  readonly self: NodeInfo | undefined;
  readonly nodes: readonly NodeInfo[];
  readonly silent: readonly NodeUnreachable[];
}> {
  const ids = [...new Set([options.self as string, ...others])].sort();
  const asked = await Promise.all(ids.map((id) => patiently(options, id)));
  const nodes = asked.flatMap((one) => "node" in one ? [one.node] : []);
  return {
    self: nodes.find((node) => node.id === options.self),
    nodes,
    silent: asked.flatMap((one) => "because" in one ? [one] : []),
  };
}

/** A named node that does not take part, and why not. */
export interface NodeUnreachable {
  readonly id: string;
  readonly because: string;
}

type Introduced = { readonly node: NodeInfo } | NodeUnreachable;

/** An agent that was started a moment ago is asked again until it has seen its server. */
async function patiently(options: FormationOptions, id: string): Promise<Introduced> {
  let answer = await fetchNodeInfo(options, id);
  for (let time = 1; time < startingAsksMax && "node" in answer && answer.node.starting; time++) {
    await wait(options.clock, startingEveryMs);
    answer = await fetchNodeInfo(options, id);
  }
  return answer;
}

/** What one node says of itself, or why it does not. */
export async function fetchNodeInfo(
  options: Pick<FormationOptions, "self" | "introduce" | "peers" | "deadlineMs">,
  id: string,
): Promise<Introduced> {
  if (id === options.self) return { node: options.introduce() };
  const { peers, deadlineMs } = options;
  const answer = await callPeer(peers, id, { method: "node.introduce", params: {}, deadlineMs });
  if ("failed" in answer) return { id, because: whyNot(id, answer.failed) };
  if (answer.ok.id !== id) {
    const because = `${id} calls itself ${answer.ok.id}: name it by its server.endpoint`;
    return { id, because };
  }
  return { node: answer.ok };
}

/** The way out of a cluster that was founded by mistake. */
export const leaveFirst = 'if that one was a mistake, "xenon cluster leave" on it comes first';

/** An agent that is in a cluster refuses the calls of members of every other one. */
function whyNot(
  id: string,
  failed: { readonly kind: string; readonly because: string },
): string {
  if ("name" in failed && failed.name === "wrongCluster") {
    return `${id} belongs to another cluster: ${failed.because}; ${leaveFirst}`;
  }
  const { host } = parseEndpoint(id) ?? { host: "" };
  // Debian's installer writes the own name so, and an agent listens by its name.
  const local = failed.kind === "refused" && !isLoopback(host) && !isIpv4(host) && !isIpv6(host)
    ? `; if one does run there, /etc/hosts of that host may say that ${host} is 127.0.1.1: write the ` +
      "address that the others know, then restart it"
    : "";
  return `${id} does not take part: ${failed.because}${local}`;
}
