/** A member's server, read through the methods of `session_calls.ts`. */
import type { Replica } from "../../../mysql/verify/compare_table.ts";
import type { Operation, Operations, RequestOf } from "../../../mysql/verify/compared_server.ts";
import type { Cluster } from "../../transport/rpc/agents.ts";
import type { Input } from "../../schemas/methods.ts";
import { callPeer } from "../../transport/rpc/calls.ts";

const callMs = 15_000;
const closeMs = 3_000;

/** `session` must be unique. Disposing of the result ends its query, snapshot and lock. */
export function remoteServer(
  cluster: Cluster,
  id: string,
  { session, signal }: { readonly session: string; readonly signal?: AbortSignal },
): Replica & AsyncDisposable {
  let calls = 0;
  let closed = false;
  const operation = <Name extends Operation>(name: Name) => async (request: RequestOf<Name>) => {
    const method: `verify.${Operation}` = `verify.${name}`;
    const params = { ...request, session, call: ++calls } as Input<typeof method>;
    while (!closed) {
      signal?.throwIfAborted();
      const answer = await callPeer(cluster, id, { method, params, deadlineMs: callMs });
      if ("failed" in answer) throw new Error(`${id}: ${answer.failed.message}`);
      if (answer.ok !== null) return answer.ok.value as ReturnType<Operations[Name]>;
    }
    throw new Error(`The comparison of ${id} has ended`);
  };
  return {
    id,
    server: {
      tables: operation("tables"),
      describe: operation("describe"),
      digests: operation("digests"),
      position: operation("position"),
      split: operation("split"),
      snapshot: operation("snapshot"),
      checksums: operation("checksums"),
      lock: operation("lock"),
      unlock: operation("unlock"),
    },
    async [Symbol.asyncDispose]() {
      closed = true;
      const params = { session };
      await callPeer(cluster, id, { method: "verify.close", params, deadlineMs: closeMs });
    },
  };
}
