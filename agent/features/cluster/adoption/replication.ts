/** Answers `node.replication`. It changes nothing on the server or the host. */
import { messageOf } from "../../../../lib/text.ts";
import {
  readReplicationState,
  type ReplicationState,
} from "../../../../mysql/replication/state.ts";
import { argumentsOf, homeOf, processIds } from "../../../../mysql/server/server_process.ts";
import { findManagers, type RunningProcess } from "./other_managers.ts";
import type { NodeReplication, VipState } from "../../../schemas/replication.ts";
import type { Config } from "../../../config/config_shape.ts";
import { formatEndpoint } from "../../../config/endpoint.ts";
import { hostAddresses } from "../../routing/vip/kernel_address.ts";
import { connectAsAgent } from "../../mysql/server/database.ts";

const queryMsMin = 5_000;

/** Never rejects: a server that cannot be read is reported in the answer. */
export async function readNodeReplication(config: Config): Promise<NodeReplication> {
  const { witness } = config.raft;
  const vip = await readVip(config);
  let error = "";
  const server = witness ? null : await readServer(config).catch((cause) => {
    error = messageOf(cause);
    return null;
  });
  return {
    id: config.server.id,
    mysql: formatEndpoint(config.mysql.advertised),
    witness,
    server,
    error,
    vip,
    managers: findManagers(runningProcesses(), server),
  };
}

async function readServer(config: Config): Promise<ReplicationState> {
  await using connection = await connectAsAgent(config, {});
  const deadlineMs = Math.max(queryMsMin, config.mysql.statementMs);
  return await readReplicationState((sql) => connection.query(sql, { deadlineMs }));
}

async function readVip({ vip }: Config): Promise<VipState | null> {
  if (vip === null) return null;
  const { address } = vip;
  const listed = await hostAddresses().catch(() => null);
  const found = listed?.find((entry) => entry.address === address);
  if (found === undefined) {
    return { address, state: listed === null ? "unknown" : "absent", interface: "" };
  }
  const state = found.validSeconds === Infinity ? "permanent" : "leased";
  return { address, state, interface: found.interface };
}

/** Processes in containers manage other servers. */
function runningProcesses(): readonly RunningProcess[] {
  return processIds().map((pid) => ({ pid, arguments: argumentsOf(pid) })).filter((running) =>
    running.pid !== Deno.pid && running.arguments.join("") !== "" &&
    homeOf(running.pid) !== "container"
  );
}
