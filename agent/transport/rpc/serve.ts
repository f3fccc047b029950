/** Turns typed handlers into the methods that the RPC server calls. */
import * as v from "valibot";
import {
  accessOf,
  encodeResult,
  type MethodName,
  methods,
  type Params,
  type Returned,
  type SlowMethod,
} from "../../schemas/methods.ts";
import { type RpcContext, RpcError, type RpcMethod, type RpcMethods } from "../../schemas/rpc.ts";
import { messageOf } from "../../../lib/text.ts";

/** What the handler of a slow method gets. It counts against the limit of runs until it ends. */
export type RunContext = RpcContext & Required<Pick<RpcContext, "report" | "progress">>;

export type Handlers = {
  readonly [M in MethodName]?: (
    params: Params<M>,
    context: M extends SlowMethod ? RunContext : RpcContext,
  ) => Returned<M> | Promise<Returned<M>>;
};

/** A handler runs only with parameters that match its schema in `methods.ts`. */
export function serve(handlers: Handlers): RpcMethods {
  const entries = Object.entries(handlers) as [MethodName, RpcMethod][];
  return Object.fromEntries(entries.map(([name, handler]): [string, RpcMethod] => [
    name,
    async (params, context) => {
      const own = accessOf(name).slow ? { report() {}, progress() {}, ...context } : context;
      return encodeResult(name, await handler(decodeParams(name, params), own));
    },
  ]));
}

/** Reports a failure of `work` to the caller as a refusal with its message, instead of an internal error. */
export async function refusing<T>(work: () => T | Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    if (error instanceof RpcError) throw error;
    throw new RpcError("refused", messageOf(error), { cause: error });
  }
}

function decodeParams(name: MethodName, params: unknown): unknown {
  const decoded = v.safeParse(methods[name].params, params);
  if (decoded.success) return decoded.output;
  // The summary quotes the input.
  const detail = accessOf(name).confidential ? "" : `: ${v.summarize(decoded.issues)}`;
  throw new RpcError("invalidParams", `Invalid parameters for ${name}${detail}`);
}
