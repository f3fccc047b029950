/** The agents of a cluster as a command or the HTTP API calls them. */
import type { Part } from "../../base/schemas/history.ts";
import type { Peers } from "../../base/schemas/calls.ts";

export interface Cluster extends Peers {
  /** The id ("host:port") of the agent that is asked first. */
  readonly local: string;
  /** The member list stored on this host, for when its agent is down; null if there is none. */
  members?(): Promise<KnownMembers | null>;
  /** The failover history stored on this host. */
  history?(): Promise<readonly Part[]>;
}

export interface KnownMembers {
  readonly members: readonly string[];
  readonly voters: readonly string[];
}

/** `local` is the id of the agent that is asked first. */
export function createCluster(peers: Peers, local: string): Cluster {
  return { local, call: (...call) => peers.call(...call) };
}
