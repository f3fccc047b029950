/** Changes the TLS mode of a running cluster, and distributes its CA. */
import { statusesOf } from "../agent/diagnosis/cluster/gather.ts";
import { requireSameVersion } from "../agent/operations/versions.ts";
import type { Input } from "../agent/schemas/methods.ts";
import type { TlsMode } from "../agent/schemas/tls.ts";
import type { Cluster } from "../agent/transport/rpc/agents.ts";
import { callEach } from "../agent/transport/rpc/calls.ts";
import { callEachMember, refuseOtherVersions } from "./calls.ts";
import { gather } from "./gather.ts";
import type { Observer } from "./ports.ts";

interface ModeChange {
  readonly ids: readonly string[];
  readonly mode: TlsMode;
}

interface ModePorts extends Observer<ModeChange> {
  /** Opens a client with this host's present configuration, which changes too. */
  readonly connect: () => Promise<Cluster>;
  /** Of each call. */
  readonly deadlineMs: number;
}

/** Nodes in "prefer" mode can talk to nodes in either other mode, so all pass through it. */
export async function setTlsMode(
  { ids, mode: target }: ModeChange,
  { connect, deadlineMs, notify }: ModePorts,
): Promise<void> {
  const steps = [["prefer", false], ["prefer", true], [target, false], [target, true]] as const;
  const status = { method: "tls.status", params: {}, deadlineMs } as const;
  const answers = await callEach(await connect(), ids, status);
  refuseOtherVersions(answers);
  // Turning TLS off on one node needs all others in "prefer" or "off", which the skipped nodes are.
  const differing = answers.filter((answer) => "failed" in answer || answer.ok.mode !== target)
    .map(({ id }) => id);
  for (const [mode, write] of steps) {
    // "off" is also written where it is the default, because that allows tokens without TLS.
    const pending = mode === "off" ? ids : differing;
    await callEachMember(await connect(), pending, {
      call: { method: "tls.setMode", params: { mode, write }, deadlineMs },
      failure: `Cannot set tls.mode to "${mode}"`,
      retry: `xenon tls ${target === "off" ? "disable" : "enable"}`,
    });
    if (write) notify({ ids: pending, mode });
  }
}

/** Stores the CA and its key on every reachable member. */
export async function distributeCa(
  cluster: Cluster,
  ca: Input<"tls.storeCa">,
  deadlineMs: number,
): Promise<{ readonly reached: readonly string[]; readonly missed: readonly string[] }> {
  const { nodes } = await gather(cluster, deadlineMs);
  requireSameVersion(statusesOf(nodes));
  const reached = nodes.filter((node) => "ok" in node).map(({ id }) => id);
  const step = {
    call: { method: "tls.storeCa", params: ca, deadlineMs },
    failure: "Cannot store the CA",
    retry: "xenon tls share",
  } as const;
  // This host is first, so that a repeated command finds a new CA here.
  await callEachMember(cluster, [cluster.local], step);
  await callEachMember(cluster, reached.filter((id) => id !== cluster.local), step);
  const missed = nodes.filter((node) => "failed" in node).map(({ id }) => id);
  return { reached, missed };
}
