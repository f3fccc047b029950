/** The methods that need only the configuration, and log in to the server for each call. */
import type { Config } from "../config/config_shape.ts";
import { type Checkup, checkupOf } from "../checks/wire_checkup.ts";
import type { RpcMethods } from "../rpc/wire_rpc.ts";
import { gtidModeMethods } from "./gtid_mode.ts";
import { readHostFacts } from "./host_facts.ts";
import { readNodeReplication } from "./replication.ts";
import { serve } from "../rpc/serve.ts";

/** Whoever asks while the host is being looked over gets the same answer: each look is a login. */
export function checkupMethods(config: Config): RpcMethods {
  let looking: Promise<Checkup> | null = null;
  const look = () => readHostFacts(config).then((sight) => checkupOf(sight, Date.now()));
  return {
    ...gtidModeMethods(config),
    ...serve({
      "node.replication": () => readNodeReplication(config),
      "node.checkup": async () => {
        looking ??= look().finally(() => looking = null);
        return await looking;
      },
    }),
  };
}
