/** Runs before dpkg or rpm removes the package, and not before an upgrade. The agent may be stopped. */
import { parseConfig } from "../../agent/base/config/config.ts";
import { decodeState } from "../../agent/base/state/codec.ts";
import { isRecord, parseJson } from "../../lib/json.ts";
import { restoreAutoStart } from "../../mysql/server/server_service.ts";
import { packagedConfig } from "../lookup.ts";
import type { Environment } from "../ports.ts";
import { readStoredMembers } from "./cluster.ts";

/** The scripts ignore any other exit code, so that a broken installation can be removed. */
const refused = 10;

export async function prepareRemoval(env: Environment): Promise<number> {
  const text = await env.readText(packagedConfig);
  const read = text === undefined ? null : parseConfig(text);
  const config = read?.kind === "config" ? read.config : null;
  const directory = config?.raft.stateDirectory ?? "/var/lib/xenon";
  const { members = [] } = await readStoredMembers(directory) ?? {};
  const { kind } = decodeState(await env.readText(`${directory}/state.json`) ?? null);
  const release = parseJson(await env.readText(`${directory}/release.json`) ?? "null");
  const reasons: string[] = [];
  if (members.some((id) => config === null || id === config.server.id)) {
    const self = config?.server.id ?? "HOST";
    reasons.push(
      "xenon: This host is a cluster member, so removing the package could stop writes. First run",
      `  xenon cluster remove ${self}   to take this host out (on a primary, after xenon switchover), or`,
      "  xenon cluster release   to turn the whole cluster into plain replication.",
    );
  } else if (members.length === 0 && isRecord(release) && release.finished === false) {
    reasons.push(
      "xenon: The release of this cluster is unfinished. First repeat xenon cluster release.",
    );
  } else if (kind !== "intact" && kind !== "missing") {
    reasons.push(
      `xenon: Cannot read ${directory}/state.json, so this host may be a cluster member.`,
    );
  }
  if (reasons.length > 0 && env.variable("XENON_FORCE_REMOVE") !== "1") {
    for (const line of reasons) env.report(line);
    env.report("To remove the package anyway, set XENON_FORCE_REMOVE=1.");
    return refused;
  }
  for (const service of config?.mysql.service ? [config.mysql.service] : ["mysql", "mysqld"]) {
    const message = await restoreAutoStart({ service }).catch(String);
    if (message !== null) env.report(`xenon: ${message}`);
  }
  return 0;
}
