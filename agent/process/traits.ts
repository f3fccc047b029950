/** What an agent says of its configuration, for the other nodes to compare with theirs. */
import type { ConfigTraits } from "../members/traits.ts";
import type { FoundConfig } from "../config/config.ts";
import { decodeFileText } from "../config/file_text.ts";
import type { RunningConfig } from "../config/running_config.ts";
import type { Log } from "../ports.ts";
import { localAddressOf, loopbackOnlyWarning } from "../host/own_address.ts";

/** Also warns where nobody else could reach this agent. */
export async function readTraits(
  { path }: FoundConfig,
  config: RunningConfig,
  log: Log,
): Promise<() => ConfigTraits> {
  const { raft, rpc, vip } = config;
  const listensLocally = await localAddressOf(rpc.bindHost);
  if (listensLocally !== "") {
    log.write("warning", loopbackOnlyWarning(rpc.bindHost, listensLocally), {});
  }
  const traits = {
    vip: vip === null ? "" : `${vip.address}/${vip.prefix}`,
    heartbeatMs: raft.heartbeatMs,
    electionMs: raft.electionMs,
    listensLocally,
  };
  return () => ({ ...traits, outdated: isOutdated(path, config) });
}

/** A page of text, every few seconds. One that is gone was not corrected. */
function isOutdated(path: string, config: RunningConfig): boolean {
  try {
    return config.differsFrom(decodeFileText(Deno.readFileSync(path)));
  } catch {
    return false;
  }
}
