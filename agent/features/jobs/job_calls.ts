/** RPC methods that start, follow and cancel an agent's jobs. */
import { refusing, serve } from "../../transport/rpc/serve.ts";
import type { Jobs } from "./jobs.ts";
import type { RpcMethods } from "../../base/schemas/rpc.ts";

/** `jobs.submit`, `jobs.list`, `jobs.read` and `jobs.cancel`. */
export function jobMethods(jobs: Jobs): RpcMethods {
  return serve({
    "jobs.submit": ({ kind, wish }) =>
      refusing(async () => ({ number: await jobs.submit(kind, wish) })),
    "jobs.list": () => ({ jobs: jobs.list() }),
    "jobs.read": ({ number, from }) => refusing(() => jobs.read(number, from)),
    "jobs.cancel": ({ number }) => refusing(() => ({ number: jobs.cancel(number) })),
  });
}
