/**
 * A request and its reply between two agents on an operator's behalf, over the simulated network.
 */
import type { Message } from "../../raft/model/message.ts";
import type { NodeId } from "../../raft/model/types.ts";
import type { SimAgent } from "./agent.ts";
import type { Clock } from "./clock.ts";
import type { Network } from "./network.ts";
import { nameOf } from "./view.ts";

export interface AskingWorld {
  readonly clock: Clock;
  readonly network: Network;
  readonly agents: readonly SimAgent[];
}

export interface Asked {
  /** The operator's node. */
  readonly at: number;
  readonly to: number;
  /** Null during a bootstrap. */
  readonly cluster: string | null;
  readonly message: Message;
}

/** The reply may arrive more than once, or never. */
export function ask(
  { clock, network, agents }: AskingWorld,
  { at, to, cluster, message }: Asked,
  hear: (answer: Message) => void,
): void {
  const own = agents[at] as SimAgent;
  const { member } = own.disk;
  const [from, target] = [at, to].map((index) => nameOf(index) as NodeId) as [NodeId, NodeId];
  const envelope = { cluster, from, member, to: target, message };
  // A request to the same agent bypasses the network.
  if (to === at) return own.receive(envelope, hear);
  for (const delayMs of network.arrivals(at, to)) {
    clock.after(delayMs, () =>
      agents[to]?.receive(envelope, (answer) => {
        for (const backMs of network.arrivals(to, at)) clock.after(backMs, () => hear(answer));
      }));
  }
}
