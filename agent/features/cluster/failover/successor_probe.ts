/** Tests before a switchover that the other voters can connect to this node's MySQL now. */
import { ackers, quorum } from "../../../../raft/model/quorum.ts";
import { callPeer } from "../../../transport/rpc/calls.ts";
import type { Finding } from "../../../diagnosis/registry/finding.ts";
import { areEnough, unreachableFrom } from "../../../diagnosis/checks/logins.ts";
import type { Context } from "../../context.ts";

export type SuccessorProbeOptions = Pick<Context, "protocol" | "peers" | "state" | "facts">;

/** Longer than the probe of the other agent, which a firewall may leave without an answer. */
const deadlineMs = 9_000;

/**
 * The periodic probes confirm a new firewall rule only after half a minute. Returns as soon as enough
 * voters have connected. A refused login does not count, because a promotion resets the accounts.
 */
export async function probeAsSuccessor(
  { protocol: { id, source: { host, port } }, peers, state, facts }: SuccessorProbeOptions,
): Promise<Finding | undefined> {
  const { membership } = state().durable;
  const user = facts()?.replication?.user;
  if (membership === null || !user) return undefined;
  const params = { nodes: [{ id, host, port, user }] };
  const count = membership.reduced ?? quorum(membership);
  const failing: string[] = [];
  const enough = Promise.withResolvers<void>();
  let connected = 0;
  const probes = ackers(membership).filter((other) => other.id !== id).map(async (other) => {
    const answer = await callPeer(peers, other.id, { method: "node.visit", params, deadlineMs });
    const login = "ok" in answer ? answer.ok.sights[0]?.mysql : null;
    if (!login) return;
    if (login.kind === "failed" && !login.connected) failing.push(other.id);
    else if (areEnough(++connected, count)) enough.resolve();
  });
  await Promise.race([enough.promise, Promise.all(probes)]);
  if (failing.length === 0 || areEnough(connected, count)) return undefined;
  return unreachableFrom(failing.sort(), id);
}
