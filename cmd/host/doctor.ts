/** What `xenon doctor` reads and writes on this host. */
import type { Config } from "../../agent/config/config_shape.ts";
import { installRule } from "../../agent/host/apparmor.ts";
import { connectAsAgent } from "../../agent/features/mysql/server/database.ts";
import { readHostFacts } from "../../agent/features/monitoring/checks/read_host_facts.ts";
import { readNodeReplication } from "../../agent/features/cluster/adoption/replication.ts";
import { CommandError } from "../exit.ts";
import type { Doctor } from "../ports.ts";
import { planFix, planSetup } from "./install/plan.ts";
import { findRunningAgents } from "./running_agents.ts";
import { writeAtomically } from "../../lib/files.ts";

const statementMs = 10_000;
/** MySQL reads the file as its own user, and ignores it if it is world-writable. */
const optionMode = 0o644;

export { readVipPrivileges } from "../../agent/features/monitoring/checks/read_host_facts.ts";
export { checkFiles } from "../../agent/features/process/reload/check_files.ts";

export const doctor: Doctor = {
  readHost: async (config) => readHostFacts(config, { agentUid: await otherAgentUid(config) }),
  replication: readNodeReplication,
  writeOptions,
  planFix,
  planSetup,
  ...Deno.uid() === 0 && { installAppArmorRule: installRule },
  execute,
};

/** The user of the running agent, unless that is the caller. Its state directory tells it from others. */
async function otherAgentUid({ raft }: Config): Promise<number | null> {
  const owner = await Deno.stat(raft.stateDirectory).then(
    ({ uid }) => uid,
    (error) => error instanceof Deno.errors.PermissionDenied ? null : Deno.uid(),
  );
  if (owner === Deno.uid()) return null;
  const uids = findRunningAgents().map(({ uid }) => uid);
  return uids.find((uid) => uid !== Deno.uid() && uid === (owner ?? uid)) ?? null;
}

/** Writes atomically, so that a server that starts meanwhile never reads a partial file. */
async function writeOptions(path: string, text: string): Promise<void> {
  try {
    await writeAtomically(path, text, { mode: optionMode });
  } catch (cause) {
    // If the agent runs without root, its MySQL account may not admit root.
    const next = Deno.uid() === 0
      ? "correct that, and repeat the command"
      : "as root, add the settings that xenon doctor lists to [mysqld] in that file, and repeat the command";
    throw new CommandError(`Cannot write "${path}"`, { next, cause });
  }
}

async function execute(config: Config, statements: readonly string[]): Promise<void> {
  if (statements.length === 0) return;
  await using connection = await connectAsAgent(config, {});
  for (const sql of statements) await connection.query(sql, { deadlineMs: statementMs });
}
