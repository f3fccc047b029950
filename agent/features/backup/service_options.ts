/** What the parts of the backup service need from the agent. */
import type { LocalLog } from "../../../backup/archive/archiver.ts";
import type { DonorCandidate } from "../../../backup/donor.ts";
import type { Clock } from "../../../lib/clock.ts";
import type { Finding } from "../../base/schemas/checks.ts";
import type { Config } from "../../base/config/config_shape.ts";
import type { Log, Peers } from "../../base/ports.ts";
import type { LeaderPosition } from "./leader_archive.ts";

export interface ServiceOptions {
  readonly config: Config;
  readonly clock: Clock;
  readonly log: Log;
  readonly peers: Peers;
  /** The agent that this node follows or is; empty if there is none. */
  readonly leader: () => string;
  /** Null unless this node leads and its server is writable. */
  readonly position: () => LeaderPosition | null;
  readonly localLog: () => Promise<LocalLog>;
  readonly members: () => Promise<readonly DonorCandidate[]>;
  /** Replaces the health warnings about the repository. */
  readonly report: (findings: readonly Finding[]) => void;
}

/** The timeout of a call to another member. */
export const callMs = 3_000;
