/** What the parts of the backup service need from the agent. */
import type { LocalLog } from "../../../../backup/archive/archiver.ts";
import type { DonorCandidate } from "../../../../backup/physical/donor.ts";
import type { Finding } from "../../../diagnosis/registry/finding.ts";
import type { LeaderPosition } from "./leader_archive.ts";
import type { Context } from "../../context.ts";

export interface ServiceOptions extends Pick<Context, "clock" | "log" | "peers" | "config"> {
  /** The agent that this node follows or is; empty if there is none. */
  readonly leader: () => string;
  /** Null unless this node leads and its server is writable. */
  readonly position: () => LeaderPosition | null;
  readonly localLog: () => Promise<LocalLog>;
  readonly members: () => Promise<readonly DonorCandidate[]>;
  /** Whether a member lowers the failure tolerance. */
  readonly degraded: () => boolean;
  /** Replaces the health warnings about the repository. */
  readonly report: (findings: readonly Finding[]) => void;
}

/** The timeout of a call to another member. */
export const callMs = 3_000;
