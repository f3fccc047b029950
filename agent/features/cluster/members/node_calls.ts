/** How the agent that runs `cluster add` reads and instructs the nodes, its own included. */
import type { Position } from "../../../../raft/model/types.ts";
import type { Clock } from "../../../ports.ts";
import { callPeer, isError, type Peers } from "../../../transport/rpc/calls.ts";
import { statusOrNull } from "../../peer_calls.ts";
import { gtidPositions, position } from "../../../schemas/positions.ts";
import { wait } from "../../../../lib/clock.ts";
import {
  collectTopology,
  type Topology,
  type TopologyServer,
} from "../../../diagnosis/cluster/topology.ts";
import type { NodeReplication } from "../../../schemas/replication.ts";
import type { AdoptionStep } from "../../../schemas/adoption.ts";
import type { Result } from "../../../schemas/methods.ts";

export interface Caller {
  readonly peers: Peers;
  readonly clock: Pick<Clock, "after">;
}

/** A replica has not caught up yet, or is in a long statement. `cluster add` then begins again. */
export class NotCaughtUp extends Error {
  override readonly name = "NotCaughtUp";
}

const readMs = 10_000;
const statusMs = 2_000;
const stepMs = 25_000;
const pollMs = 200;
/** How long one attempt of `cluster add` waits for a replica. */
const catchUpMs = 5_000;

/** A node that cannot be read has no server in the result. */
export function readTopology(caller: Caller, ids: readonly string[]): Promise<Topology> {
  return collectTopology(ids, (id) => readNode(caller, id));
}

async function readNode({ peers }: Caller, id: string): Promise<NodeReplication> {
  const answer = await callPeer(peers, id, {
    method: "node.replication",
    params: {},
    deadlineMs: readMs,
  });
  if ("ok" in answer) return answer.ok;
  // The node's login may have hung, and its agent knows why by now.
  const status = answer.failed.kind === "timeout" ? await statusOrNull(peers, id, statusMs) : null;
  const error = status && status.mysql.state !== "ALIVE" ? status.message : answer.failed.message;
  return { id, mysql: "", witness: false, server: null, error, vip: null, managers: [] };
}

/** @throws {Error} with the node's name and its reason. */
export async function runAdoptionStep(
  { peers }: Caller,
  id: string,
  step: AdoptionStep,
): Promise<Result<"adoption.step">> {
  const answer = await callPeer(peers, id, {
    method: "adoption.step",
    params: step,
    deadlineMs: stepMs,
  });
  if ("ok" in answer) return answer.ok;
  const { message } = answer.failed;
  throw new (isError(answer.failed, "busy") ? NotCaughtUp : Error)(`${id}: ${message}`);
}

/** Null if the primary has no data that `node` could lack. */
export function comparisonOf(node: TopologyServer, primary: TopologyServer) {
  return node !== primary && primary.server.hasData ? { empty: !node.server.hasData } : null;
}

/** Makes the node ask for a verification once it is a member. An empty one is not promoted before that. */
export async function requireComparison(
  caller: Caller,
  id: string,
  comparison: ReturnType<typeof comparisonOf>,
): Promise<void> {
  if (comparison !== null) await runAdoptionStep(caller, id, { step: "uncompared", ...comparison });
}

/**
 * Waits until `needed` of the replicas have received what the primary had executed a moment before.
 * With `applied`, they must have applied what it had executed at the start.
 *
 * @throws {NotCaughtUp} after some seconds.
 */
export async function untilCaughtUp(
  caller: Caller,
  { primary, replicas, needed, applied }: {
    readonly primary: string;
    readonly replicas: readonly string[];
    readonly needed: number;
    readonly applied: boolean;
  },
): Promise<void> {
  let expired = false;
  using cleanup = new DisposableStack();
  cleanup.defer(caller.clock.after(catchUpMs, () => expired = true));
  let goal: Position | null = null;
  while (needed > 0) {
    if (goal === null || !applied) {
      goal = position((await readServer(caller, primary)).gtidExecuted);
    }
    await wait(caller.clock, pollMs);
    const behind: string[] = [];
    for (const id of replicas) {
      const { gtidExecuted, channels: [channel] } = await readServer(caller, id);
      if (applied && channel?.applier === "stopped" && channel.applierError !== "") {
        throw new Error(lacksData({ id, primary, evidence: channel.applierError }));
      }
      const gtids = position(
        applied ? gtidExecuted : `${gtidExecuted},${channel?.retrieved ?? ""}`,
      );
      if (!gtidPositions.contains(gtids, goal)) behind.push(id);
    }
    if (replicas.length - behind.length >= needed) return;
    if (expired) {
      throw new NotCaughtUp(`${behind.join(", ")} has not caught up with ${primary} yet`);
    }
  }
}

/**
 * The binary logs of a server with a history may not hold all its data: what was loaded before GTIDs or the binary
 * log were turned on has no GTID. A replica that started empty then lacks tables, although its GTID set is complete.
 *
 * @throws {Error} with the schema that differs.
 */
export async function verifyTables(caller: Caller, primary: string, id: string): Promise<void> {
  const tables = async (node: string) =>
    (await runAdoptionStep(caller, node, { step: "tables" })).tables;
  const before = await tables(primary);
  await untilCaughtUp(caller, { primary, replicas: [id], needed: 1, applied: true });
  const copy = await tables(id);
  const after = await tables(primary);
  for (const [schema, count] of Object.entries(before)) {
    const found = copy[schema] ?? 0;
    // The applications may create and drop tables meanwhile.
    if (found >= Math.min(count, after[schema] ?? 0)) continue;
    const evidence = `${found} of ${count} tables in schema ${JSON.stringify(schema)}`;
    throw new Error(lacksData({ id, primary, evidence }));
  }
}

function lacksData({ id, primary, evidence }: Readonly<Record<string, string>>): string {
  return `${id} did not get all data from the binary logs of ${primary} (${evidence}): run ` +
    `"xenon mysql rebuildme --from=${primary}" on ${id}`;
}

async function readServer(caller: Caller, id: string) {
  const { server, error } = await readNode(caller, id);
  if (server === null) throw new Error(`${id}: ${error}`);
  return server;
}
