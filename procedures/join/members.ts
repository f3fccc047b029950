/** The checks of `cluster add` that need no account, which a primary without a replica cannot commit. */
import { parseEndpoint } from "../../agent/config/endpoint.ts";
import { checkConnectivity } from "../../agent/diagnosis/checks/logins.ts";
import { findConflicts } from "../../agent/diagnosis/checks/members.ts";
import { type Gathered, statusesOf } from "../../agent/diagnosis/cluster/gather.ts";
import { describe } from "../../agent/diagnosis/registry/finding.ts";
import type { NodeStatus } from "../../agent/schemas/status.ts";
import { Refusal } from "../../agent/transport/rpc/agents.ts";
import { callEach } from "../../agent/transport/rpc/calls.ts";
import { valuesIn } from "../calls.ts";
import type { Host } from "./ports.ts";

type Checking = Pick<Host, "cluster"> & { readonly limits: Pick<Host["limits"], "callMs"> };

/** A copy gets a new UUID, and its dry run compares the option file with the donor's fixed settings. */
export const settledByCopy = ["server_uuid", "lower_case_table_names"];

/** The setup gives a server without data to keep its own ID, and opens its port. */
export const settledBySetup = ["server_id", "bind_address"];

/** No server has this account. The refusal of its login shows that the port is open. */
const unknownUser = "xenon_port_test";

/**
 * Throws if this host conflicts with a member in a setting that is not `ignored`, or if a connection
 * fails. An agent that does not answer is no obstacle.
 */
export async function checkMembers(
  host: Checking,
  { nodes, view }: Gathered,
  ignored: readonly string[],
): Promise<void> {
  const { cluster, cluster: { local }, limits } = host;
  const others = statusesOf(nodes).map(({ id }) => id).filter((id) => id !== local);
  const call = { method: "node.introduce", params: {}, deadlineMs: limits.callMs } as const;
  const conflicts = findConflicts(valuesIn(await callEach(cluster, [...others, local], call)))
    .filter(({ nodes, about }) => nodes.includes(local) && !ignored.includes(about));
  refuseAddition(conflicts.map((conflict) => describe(conflict)));
  refuseAddition(await unreached(host, view, others, !ignored.includes("bind_address")));
}

export function refuseAddition(obstacles: readonly string[]): void {
  if (obstacles.length === 0) return;
  throw new Refusal("This host could not be added, for the reasons above", {
    details: obstacles.map((obstacle) => `- ${obstacle}`),
    next: "correct that, and repeat xenon join",
  });
}

/** This host connects to the primary, and the members connect to this host. */
async function unreached(
  { cluster, limits: { callMs: deadlineMs } }: Checking,
  primary: NodeStatus,
  others: readonly string[],
  testsOwnPort: boolean,
): Promise<readonly string[]> {
  const call = { method: "node.status", params: {}, deadlineMs } as const;
  const [own] = valuesIn(await callEach(cluster, [cluster.local], call));
  if (own === undefined) return [];
  const visit = async (from: readonly string[], { id, mysql, backup }: NodeStatus) => {
    const { host = "", port = 0 } = parseEndpoint(mysql.endpoint) ?? {};
    // A witness has no server, and a job may stop one.
    const listens = port > 0 && mysql.state === "ALIVE" && backup.state === "NONE" &&
      (testsOwnPort || id !== own.id);
    const params = { nodes: [{ id, host, port, user: listens ? unknownUser : null }] };
    const answers = await callEach(cluster, from, { method: "node.visit", params, deadlineMs });
    const probes = valuesIn(answers).flatMap(({ sights }) => sights).map((probe) => {
      const isClosed = probe.mysql?.kind === "failed" && !probe.mysql.connected;
      return isClosed ? probe : { ...probe, mysql: null };
    });
    const node = { id, host, port, serverUuid: mysql.serverUuid, listenAddress: null };
    return checkConnectivity([node], probes).map((finding) => describe(finding));
  };
  return (await Promise.all([visit([own.id], primary), visit(others, own)])).flat();
}
