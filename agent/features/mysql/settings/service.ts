/** Connects `mysql rotate` and `cluster set` to the agent's calls and timers. */
import { Periodic } from "../../../../lib/periodic.ts";
import { serialQueue } from "../../../../lib/serial_queue.ts";
import { messageOf } from "../../../../lib/text.ts";
import { refusing, serve } from "../../../transport/rpc/serve.ts";
import { ClusterVariables, type VariablesContext } from "./cluster_variables.ts";
import { PasswordRotation } from "./passwords.ts";

const intervalMs = 5_000;

export function openSettings(context: VariablesContext, resources: AsyncDisposableStack) {
  const { clock, log, configure } = context;
  const variables = new ClusterVariables(context);
  const rotation = new PasswordRotation(context, configure);
  const queue = serialQueue();
  const queued = <T>(work: () => Promise<T>) => queue(() => refusing(work));
  const run = async () => {
    const others = await variables.readOthers();
    await queue(() => variables.synchronize(others));
  };
  const onError = (error: unknown) =>
    log.write("debug", `Cannot check the cluster's variables: ${messageOf(error)}`, {});
  resources.use(new Periodic({ clock, run, onError, intervalMs })).start();
  return serve({
    "password.step": (params) => queued(() => rotation.step(params)),
    "variables.read": ({ refresh, names }) =>
      refresh ? queued(() => variables.refresh([], names)) : variables.current,
    "variables.check": (params) => queued(() => variables.check(params)),
    "variables.write": (params) => queued(() => variables.write(params)),
  });
}
