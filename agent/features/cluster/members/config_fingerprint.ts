/** The configuration fingerprint that other nodes compare with their own. */
import type { ConfigFingerprint } from "../../../schemas/cluster.ts";
import type { FoundConfig } from "../../../config/config.ts";
import type { RunningConfig } from "../../../config/running_config.ts";
import type { MemberTiming } from "../../../config/timing.ts";
import type { Log } from "../../../ports.ts";
import { localAddressOf, loopbackOnlyWarning } from "../../../host/own_address.ts";
import { readUserTextSync, TextFileError } from "../../../../lib/text_file.ts";

/** Also logs a warning if the agent listens only on loopback. */
export async function readFingerprint(
  { path }: FoundConfig,
  config: RunningConfig,
  log: Log,
): Promise<() => ConfigFingerprint> {
  const { raft, rpc, vip } = config.configured;
  const listensLocally = await localAddressOf(rpc.bindHost);
  if (listensLocally !== "") {
    log.write("warning", loopbackOnlyWarning(rpc.bindHost, listensLocally), {});
  }
  const fingerprint = {
    vip: vip === null ? "" : `${vip.address}/${vip.prefix}`,
    configured: timingOf({ ...raft, vipLeaseMs: vip?.leaseMs }),
    ...vip && { readAddress: vip.readAddress },
    listensLocally,
  };
  return () => ({
    ...fingerprint,
    ...timingOf(config.timing),
    hostName: Deno.hostname(),
    outdated: isOutdated(path, config),
  });
}

function timingOf({ heartbeatMs, electionMs, vipLeaseMs }: MemberTiming) {
  return { heartbeatMs, electionMs, ...vipLeaseMs !== undefined && { vipLeaseMs } };
}

/**
 * Whether the file differs from the running configuration. It is small enough to read every few
 * seconds.
 */
function isOutdated(path: string, config: RunningConfig): boolean {
  try {
    return config.differsFrom(readUserTextSync(path));
  } catch (error) {
    return error instanceof TextFileError;
  }
}
