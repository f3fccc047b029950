/** Describes a member as a possible donor of a copy. */
import type { DonorCandidate } from "../../../backup/physical/donor.ts";
import { formatLine, parse, subtract } from "../../../mysql/gtid.ts";
import { parseEndpoint } from "../../config/endpoint.ts";
import type { NodeStatus } from "../../schemas/status.ts";
import { canAcknowledge, hasWarning, isDelayed } from "./conditions.ts";

export function candidateOf(id: string, status: NodeStatus | null): DonorCandidate {
  const endpoint = status === null ? null : parseEndpoint(status.mysql.endpoint);
  if (status === null || endpoint === null) return { id, status: null };
  const { mysql, role, backup } = status;
  const seconds = Number(mysql.secondsBehind);
  return {
    id,
    status: {
      role,
      alive: mysql.state === "ALIVE",
      replicates: mysql.receiverRunning && mysql.applierRunning,
      acknowledges: canAcknowledge(status),
      delayed: isDelayed(status),
      suspect: status.suspect !== null,
      ...hasWarning(status, "tls_unavailable") && { lacksTls: true },
      ...status.unlogged && { unlogged: status.unlogged },
      ...status.lacksUnlogged && { lacksUnlogged: true },
      ...status.suspect?.tables?.differ && { awaitsRepair: true },
      damaged: status.suspect?.damaged !== undefined,
      ...hasWarning(status, "applier_stopped") &&
        { unapplied: formatLine(subtract(parse(mysql.received), parse(mysql.executed))) },
      uncheckedRedo: backup.uncheckedRedo === true,
      errant: status.errant !== "" || hasWarning(status, "diverged"),
      hasNoLeader: status.leader === "",
      secondsBehind: mysql.secondsBehind === "" || !Number.isFinite(seconds) ? null : seconds,
      backup: backup.state,
      mysql: endpoint,
      version: mysql.version,
      executed: mysql.executed,
    },
  };
}
