/**
 * The open pages of a node: for people, load balancers and monitoring, who need no secret. All of them are
 * answered from memory, so that a stuck MySQL cannot stall them.
 */
import { expositionType } from "../metrics/exposition.ts";
import type { NodeStatus } from "./wire_status.ts";

/** What the pages show of a node. */
export interface ShownNode {
  status(): NodeStatus;
  /** The leader this node knows, as `host:port` of its agent and of its MySQL; null when none. */
  leader(): { readonly leader: string; readonly mysql: string; readonly term: number } | null;
  /** Is this node the leader and open for writes? */
  open(): boolean;
}

export interface EndpointReply {
  readonly status: number;
  readonly contentType: string;
  readonly text: string;
}

/** Every page by its path. */
export type Endpoints = ReadonlyMap<string, () => EndpointReply>;

/** `metrics` gives the text for Prometheus. */
export function endpointsOf(node: ShownNode, metrics: () => string): Endpoints {
  return new Map([
    ["/status", () => json(200, node.status())],
    ["/leader", () => leaderPage(node)],
    ["/primary", () => verdictPage(node.open() ? null : "this node is not the open leader")],
    ["/replica", () => verdictPage(whyNoReplica(node.status()))],
    // Whoever answers does its work; it says nothing about MySQL.
    ["/health", () => verdictPage(null)],
    ["/metrics", () => ({ status: 200, contentType: expositionType, text: metrics() })],
  ]);
}

function leaderPage(node: ShownNode): EndpointReply {
  const leader = node.leader();
  return leader === null ? json(503, { because: "no leader is known" }) : json(200, leader);
}

/** Why this is no follower whose replication is healthy; null when it is. */
function whyNoReplica({ role, mysql, unfit }: NodeStatus): string | null {
  const stale = unfit?.reasons.some(({ name }) =>
    name === "replica_delayed" || name === "replication_held"
  );
  if (stale === true) return "this replica is delayed or held, so its data is stale";
  const healthy = role === "FOLLOWER" && mysql.receiverRunning && mysql.applierRunning;
  return healthy ? null : `this node is ${role} and no healthy replica`;
}

/** Load balancers read the status only; the reason is for the person who looks. */
function verdictPage(because: string | null): EndpointReply {
  return because === null ? json(200, { ok: true }) : json(503, { ok: false, because });
}

function json(status: number, value: unknown): EndpointReply {
  return { status, contentType: "application/json", text: `${JSON.stringify(value)}\n` };
}
