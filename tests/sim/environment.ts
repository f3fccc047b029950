/** The environment of a simulated agent, and the events that it reports to the checkers. */
import type { Event } from "../../raft/model/event.ts";
import type { Envelope } from "../../raft/model/message.ts";
import type { Reason } from "../../raft/model/reason.ts";
import type { Config, Durable, NodeId } from "../../raft/model/types.ts";
import type { HostAddress } from "./address.ts";
import type { SimAgent } from "./agent.ts";
import type { Clock } from "./clock.ts";
import type { Core } from "./core.ts";
import type { Random } from "./random.ts";
import type { Site } from "./procedures.ts";

/** What an agent needs from the world around it. */
export interface Environment {
  readonly clock: Clock;
  readonly random: Random;
  readonly core: Core;
  readonly config: Config;
  readonly site: Omit<Site, "at" | "opened" | "stopServer" | "setWritable" | "fenceBySql">;
  readonly address: HostAddress;
  /** The lifetime of the virtual IP. */
  readonly addressMs: number;
  readonly addressWaitMs: number;
  readonly indexOf: (id: NodeId) => number;
  /** For a reply, the number of the request. */
  readonly post: (envelope: Envelope) => void;
  readonly hook: (point: HookPoint, index: number) => void;
  readonly stopServer: (index: number, how: "killed" | "stopped") => void;
  /** Whether that host can be reached, and its agent is down. */
  readonly refusesConnections: (id: NodeId) => boolean;
  readonly observer: Observer;
  /** The agents that this one can currently reach. */
  readonly answering: () => readonly NodeId[];
  readonly trace: ((index: number, line: () => string) => void) | null;
}

export type HookPoint =
  | "persist"
  | "role"
  | "promoteStep"
  | "fenceStep"
  | "freezeStep"
  | "receiverStopped"
  | "closeStep"
  | "adoptStep"
  | "releaseStep"
  | "waiting"
  | "address";

/** Receives every event that matters for the safety properties. */
export interface Observer {
  readonly leads: (index: number, run: number, term: number) => void;
  /** A restarted agent resumes its previous term. */
  readonly resumesLeading: (index: number, run: number, term: number) => void;
  readonly persisted: (index: number, before: Durable, after: Durable) => void;
  readonly said: (index: number, disk: Durable, envelope: Envelope) => void;
  readonly opened: (index: number, term: number) => void;
  /** The server was rewound, which also shrinks the promised set. */
  readonly logged: (index: number, message: string) => void;
  readonly rewound: (index: number) => void;
  /** The agent is about to delete its relay log, which `source` must send again. */
  readonly deletesRelayLog: (index: number, source: number) => void;
  readonly stepped: (agent: SimAgent) => void;
  readonly answered: (index: number, request: number, refused: Reason | null) => void;
}

/** An event without its time: the agent adds its own clock. */
export type UntimedEvent = Event extends infer E ? E extends Event ? Omit<E, "at"> : never : never;
