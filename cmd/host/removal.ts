/** Runs before dpkg, rpm or `xenon uninstall` removes xenon, but not for an upgrade. The agent may be stopped. */
import { readFoundConfig } from "../../agent/config/config.ts";
import type { Config } from "../../agent/config/config_shape.ts";
import { readStateFile } from "../../agent/state/store.ts";
import { unlessMissing } from "../../lib/files.ts";
import { isRecord, parseJson } from "../../lib/json.ts";
import { restoreAutoStart, unitsWithDropIn } from "../../mysql/server/server_service.ts";
import { packagedConfig } from "../lookup.ts";
import type { Environment } from "../ports.ts";
import { readStoredMembers } from "./cluster.ts";
import { localProgram, packagedProgram } from "./install/program.ts";

/** The scripts ignore any other exit code, so that a broken installation can be removed. */
const refused = 10;

export async function prepareRemoval(env: Environment): Promise<number> {
  const reasons = await whyNoRemoval(env, packagedConfig);
  if (reasons.length > 0) {
    for (const line of reasons) env.report(line);
    env.report("To remove the package anyway, set XENON_FORCE_REMOVE=1.");
    return refused;
  }
  await restoreMysqlUnit(env, packagedConfig);
  // The link that replaced an installed single file, and xenoncli beside it.
  for (const link of [`${localProgram}cli`, localProgram]) {
    if (await unlessMissing(Deno.realPath(link)) === packagedProgram) await Deno.remove(link);
  }
  return 0;
}

async function validConfig(env: Environment, path: string): Promise<Config | null> {
  const text = await env.readText(path);
  if (text === undefined) return null;
  const read = readFoundConfig({ path, text, paths: env.locatePaths?.({ path, text }, env) });
  return read.kind === "config" ? read.config : null;
}

/** The lines that explain why xenon must stay on this host; none if it may be removed. */
export async function whyNoRemoval(env: Environment, path: string): Promise<readonly string[]> {
  if (env.variable("XENON_FORCE_REMOVE") === "1") return [];
  const config = await validConfig(env, path);
  const directory = config?.raft.stateDirectory ?? "/var/lib/xenon";
  const { members = [] } = await readStoredMembers(directory) ?? {};
  const { kind } = readStateFile(await env.readText(`${directory}/state.json`) ?? null);
  const release = parseJson(await env.readText(`${directory}/release.json`) ?? "null");
  const reasons: string[] = [];
  if (members.some((id) => config === null || id === config.server.id)) {
    const self = config?.server.id ?? "HOST";
    reasons.push(
      "xenon: This host is a cluster member, so removing xenon could stop writes. First run",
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
  return reasons;
}

export async function restoreMysqlUnit(env: Environment, path: string): Promise<void> {
  const config = await validConfig(env, path);
  const detectable = new Set(["mysql", "mysqld", ...unitsWithDropIn()]);
  for (const service of config?.mysql.service ? [config.mysql.service] : detectable) {
    const message = await restoreAutoStart({ service }).catch(String);
    if (message !== null) env.report(`xenon: ${message}`);
  }
}
