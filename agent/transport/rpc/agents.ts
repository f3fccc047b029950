/** The agents of a cluster as a command or the HTTP API calls them. */
import type { LeadershipRecord } from "../../schemas/history.ts";
import type { Peers } from "./calls.ts";
import type { HostNames } from "../../../lib/member_names.ts";

export interface Cluster extends Peers {
  /** The id ("host:port") of the agent that is asked first. */
  readonly local: string;
  /** The member list stored on this host, for when its agent is down; null if there is none. */
  members?(): Promise<KnownMembers | null>;
  /** The failover history stored on this host. */
  history?(): Promise<readonly LeadershipRecord[]>;
}

export interface KnownMembers {
  readonly members: readonly string[];
  readonly voters: readonly string[];
  readonly hostNames?: HostNames;
}

/** `local` is the id of the agent that is asked first. */
export function createCluster(peers: Peers, local: string): Cluster {
  return { local, call: (...call) => peers.call(...call) };
}

/** An operation on the cluster that cannot be done now. Commands and the HTTP API report it to the operator. */
export class Refusal extends Error {
  override readonly name: string = "Refusal";
  /** What to do about it, beginning in lower case. */
  readonly next: string;
  /** One line for each node or reason. */
  readonly details: readonly string[];

  constructor(
    message: string,
    options: {
      readonly next: string;
      readonly details?: readonly string[];
      readonly cause?: unknown;
    },
  ) {
    super(message, options);
    this.next = options.next;
    this.details = options.details ?? [];
  }
}
