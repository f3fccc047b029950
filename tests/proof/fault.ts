/** The definition of a fault: what happens, how it is injected, and the expected result. */
import type { Cluster } from "../live/support/hosts_cluster.ts";
import type { HostNode } from "../live/support/hosts_lab_node.ts";
import type { Member } from "../live/support/hosts_member.ts";

/** A healthy cluster under load, just before the fault. */
export interface Scene<Node extends Member = HostNode> {
  readonly lab: Cluster<Node>;
  readonly leader: Node;
  readonly followers: readonly Node[];
  /** Duration of the faults that last "a while". */
  readonly awayMs: number;
}

/** Most faults need the namespace hosts of `hosts_lab_node.ts`. */
export interface Fault<Node extends Member = HostNode> {
  /** The name for `--fault`. */
  readonly name: string;
  /** Human-readable description. */
  readonly title: string;
  /** How it is injected, and how it is healed. */
  readonly made: string;
  readonly healed: string;
  /** Hosts of the cluster; each is a voter. */
  readonly hosts: 3 | 5;
  /** Optional machine capabilities: breakable disks, or a fake clock for one process. */
  readonly needs?: "disk" | "clock";
  readonly lasts: "a moment" | "a while";
  readonly expect: Expectation;
  readonly make: (scene: Scene<Node>) => Promise<void>;
  readonly heal: (scene: Scene<Node>) => Promise<void>;
}

export interface Expectation {
  /** Which node must be the leader afterwards. */
  readonly leader: "another" | "same" | "any";
  /**
   * stay: no failover, and no stall beyond what a busy machine causes. return: writes resume during
   * the fault. afterwards: writes may be down until the fault ends, because no node can safely be
   * primary.
   */
  readonly writes: "stay" | "return" | "afterwards";
  /** How long two hosts may both have the virtual IP, in milliseconds. Default: 0. */
  readonly holdersMsMax?: number;
  /** Maximum number of leader changes. All must be switchovers, none caused by a timeout. */
  readonly handoversMax?: number;
  /** The old primary must return with errant transactions and report them. */
  readonly extra?: boolean;
}

/** The first two nodes other than the leader. */
export function pairOf({ followers }: Scene): readonly [HostNode, HostNode] {
  const [one, two] = followers;
  if (one === undefined || two === undefined) throw new Error("This fault needs two followers");
  return [one, two];
}

export const nothing = (): Promise<void> => Promise.resolve();
