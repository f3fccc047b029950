/** What a released node answers. `raft/membership/release.ts` has the rules. */
import { ignoresAfterRelease } from "../../../../raft/membership/release.ts";
import { decodeEnvelope } from "../../../schemas/raft.ts";
import { RpcError, type RpcMethods } from "../../../schemas/rpc.ts";
import type { ShownNode } from "../../monitoring/status/endpoints.ts";
import type { ReleaseRecord } from "../../../schemas/release.ts";

const unfinished = 'A release is not finished: repeat "xenon cluster release"';

/** Refuses the calls that would make a released node a member again. */
export function guardMethods(methods: RpcMethods, record: () => ReleaseRecord | null): RpcMethods {
  const guarded = (name: string, refusal: (own: ReleaseRecord, params: unknown) => boolean) => {
    const method = methods[name];
    const call: RpcMethods[string] = async (params, context) => {
      const own = record();
      if (own === null || !refusal(own, params)) return await method?.(params, context);
      throw new RpcError("refused", own.finished ? "This node was released" : unfinished);
    };
    return { [name]: call };
  };
  return {
    ...methods,
    ...guarded("cluster.add", ({ finished }) => !finished),
    ...guarded("raft.message", (own, params) => {
      const decoded = decodeEnvelope(params);
      return decoded.kind === "decoded" && ignoresAfterRelease(own, decoded.envelope);
    }),
  };
}

/** The released primary keeps answering `/primary` while it is writable, so that load balancers keep it. */
export function shownAfterRelease(node: ShownNode, record: () => ReleaseRecord | null): ShownNode {
  return {
    leader: () => node.leader(),
    status() {
      const status = node.status();
      return record()?.finished === false ? { ...status, message: unfinished } : status;
    },
    isWritable() {
      const plan = record()?.plan;
      if (plan === undefined) return node.isWritable();
      const { id, mysql } = node.status();
      return id === plan.primary && mysql.option === "READWRITE" && !mysql.receiverRunning;
    },
  };
}
