/** A member's server, read through the methods of `session_calls.ts`. */
import type { Replica } from "../../../mysql/verify/compare_table.ts";
import type { Operation, Operations, RequestOf } from "../../../mysql/verify/compared_server.ts";
import type { Cluster } from "../../transport/rpc/agents.ts";
import type { Input } from "../../schemas/methods.ts";
import { callPeer } from "../../transport/rpc/calls.ts";
import { callSlow, type SlowCall } from "../../transport/rpc/slow_calls.ts";

type Following = Pick<SlowCall<"verify.tables">, "clock" | "signal" | "report">;

const callMs = 15_000;
const closeMs = 3_000;

/** `session` must be unique. Disposing of the result ends its query, snapshot and lock. */
export function remoteServer(
  cluster: Cluster,
  id: string,
  { session, ...following }: Following & { readonly session: string },
): Replica & AsyncDisposable {
  const { signal, report } = following;
  let closed = false;
  const operation = <Name extends Operation>(name: Name) => async (request: RequestOf<Name>) => {
    const method: `verify.${Operation}` = `verify.${name}`;
    if (closed) throw new Error(`The comparison of ${id} has ended`);
    signal?.throwIfAborted();
    const answer = await callSlow(cluster, id, {
      ...following,
      method,
      params: { ...request, session } as Input<typeof method>,
      deadlineMs: callMs,
      report: (message) => report?.(`${id} ${message}`),
    });
    if ("ok" in answer) return answer.ok as ReturnType<Operations[Name]>;
    signal?.throwIfAborted();
    throw new Error(`${id}: ${answer.failed.message}`);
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
