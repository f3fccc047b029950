/** Connects buffer pool warming to the agent's calls, timers and status. */
import { alignedDelayMs, Periodic } from "../../../../lib/periodic.ts";
import { messageOf } from "../../../../lib/text.ts";
import { refusing, serve } from "../../../transport/rpc/serve.ts";
import type { AgentContext } from "../../context.ts";
import { LocalPool } from "./local_pool.ts";
import { PrimaryLists } from "./primary.ts";
import { ReplicaWarming } from "./replica.ts";

const checkEveryMs = 1_000;

export function openWarming(context: AgentContext, resources: AsyncDisposableStack) {
  const { clock, log } = context;
  const pool = new LocalPool(context);
  const lists = new PrimaryLists(context, pool);
  const replica = new ReplicaWarming(context, pool);
  resources.defer(() => {
    replica.abort("the agent is stopping");
    return pool.stop();
  });
  const run = async () => {
    lists.expire();
    if (replica.running) return replica.abortIfObsolete();
    await pool.recover();
    await replica.startIfDue();
  };
  const onError = (error: unknown) =>
    log.write("debug", `Cannot check the buffer pool: ${messageOf(error)}`, {});
  const intervalMs = () => alignedDelayMs(clock, checkEveryMs);
  resources.use(new Periodic({ clock, run, onError, intervalMs })).start();
  const methods = serve({
    "warm.pages": (params) => refusing(() => lists.read(params)),
    "warm.ranges": (params) => refusing(() => lists.ranges(params)),
    "warm.measure": (_, run) => refusing(() => replica.request("measure", run)),
    "warm.start": (_, run) => refusing(() => replica.request("switchover", run)),
  });
  return { methods, measurement: () => replica.measurement() };
}
