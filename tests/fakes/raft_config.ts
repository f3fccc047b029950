/** Node settings for tests of the Raft core, with round numbers for the timers. */
import type { Config, NodeId } from "../../raft/model/types.ts";
import { listPositions } from "./list_positions.ts";

export function configOf(name: string, changes: Partial<Config> = {}): Config {
  const id = name as NodeId;
  return {
    id,
    source: { id, host: name, port: 3306 },
    heartbeatMs: 100,
    electionMs: 1_000,
    leaseMs: 700,
    graceMs: 10_000,
    restartMs: 2_000,
    requestMs: 500,
    transferMs: 2_000,
    lagMsMax: 3_000,
    minAcknowledgements: 1,
    witness: false,
    priority: 100,
    superIdle: false,
    hasVip: true,
    zone: "",
    positions: listPositions,
    ...changes,
  };
}
