/** RPC methods that need only the configuration, and log in to MySQL for each call. */
import type { Config } from "../../../config/config_shape.ts";
import type { RpcMethods } from "../../../schemas/rpc.ts";
import type { Diagnostics } from "../../../schemas/checks.ts";
import { diagnosticsOf } from "../../../diagnosis/checks/host.ts";
import type { VipPrivileges } from "../../../diagnosis/checks/vip_privileges.ts";
import { gtidModeMethods } from "../../cluster/adoption/gtid_mode.ts";
import { readNodeReplication } from "../../cluster/adoption/replication.ts";
import { serve } from "../../../transport/rpc/serve.ts";
import { readHostFacts, remoteScanMs } from "./read_host_facts.ts";

/** Concurrent calls to `node.checkup` share one result, because each check costs a login. */
export function diagnosticMethods(
  config: Config,
  vipPrivileges: VipPrivileges | null,
  readHost = readHostFacts,
): RpcMethods {
  const running = new Map<string, Promise<Diagnostics>>();
  const check = (thorough: boolean, scans: boolean) => {
    const key = `${thorough} ${scans}`;
    const result = running.get(key) ??
      readHost(config, { scanMs: scans ? remoteScanMs : 0, vipPrivileges, thorough })
        .then((facts) => diagnosticsOf(facts, Date.now()))
        .finally(() => running.delete(key));
    running.set(key, result);
    return result;
  };
  return {
    ...gtidModeMethods(config),
    ...serve({
      "node.replication": () => readNodeReplication(config),
      "node.checkup": (params) => check(params?.thorough ?? false, params?.scans ?? true),
    }),
  };
}
