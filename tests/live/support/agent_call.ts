/** One RPC call to an agent of a test cluster. */
import { createPeers } from "../../../agent/rpc/peers.ts";
import { readSecretFile } from "../../../agent/credentials/secrets.ts";
import type { Lab } from "../../../lab/lab.ts";
import type { LabNode } from "../../../lab/lab_node.ts";

const callMs = 10_000;

/** Rejects with the agent's refusal. */
export async function callAgent(
  lab: Lab,
  node: LabNode,
  call: { readonly method: string; readonly params: unknown },
): Promise<unknown> {
  const secret = await readSecretFile(`${lab.directory}/secret`, "rpc.secret-file");
  const peers = createPeers({ self: null, secret });
  try {
    const answer = await peers.call(node.id, call, { deadlineMs: callMs });
    if ("ok" in answer) return answer.ok;
    throw new Error(answer.failed.because);
  } finally {
    peers.close();
  }
}
