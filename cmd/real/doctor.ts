/** What `xenon doctor` reads and writes on this host. */
import type { Config } from "../../agent/base/config/config_shape.ts";
import { installRule } from "../../agent/base/host/apparmor.ts";
import { connectAsAgent } from "../../agent/features/server/database.ts";
import { readHostFacts } from "../../agent/features/checks/read_host_facts.ts";
import { readNodeReplication } from "../../agent/features/adoption/replication.ts";
import { stopHookPath, stopHookText } from "../../agent/shared/checks/stop_hook.ts";
import { describeResult, run, succeeded } from "../../lib/process.ts";
import { CommandError } from "../exit.ts";
import type { Doctor } from "../ports.ts";
import { executablePath, selfCommand } from "./environment.ts";
import { writeAtomically } from "../../lib/files.ts";

const statementMs = 10_000;
const reloadMs = 60_000;
/** MySQL reads the file as its own user, and ignores it if it is world-writable. */
const optionMode = 0o644;

export { readVipPrivileges } from "../../agent/features/checks/read_host_facts.ts";
export { checkFiles } from "../../agent/features/reload/check_files.ts";

export const doctor: Doctor = {
  readHost: readHostFacts,
  replication: readNodeReplication,
  writeOptions,
  installStopHook,
  ...Deno.uid() === 0 && { installAppArmorRule: installRule },
  execute,
};

/** Writes atomically, so that a server that starts meanwhile never reads a partial file. */
async function writeOptions(path: string, text: string): Promise<void> {
  try {
    await writeAtomically(path, text, { mode: optionMode });
  } catch (cause) {
    throw new CommandError(`Cannot write "${path}"`, { next: "run it as root", cause });
  }
}

async function installStopHook(unit: string, configPath: string): Promise<void> {
  const path = stopHookPath(unit);
  const program = selfCommand(executablePath());
  // If this fails, so does the write, which names the remedy.
  await Deno.mkdir(path.replace(/\/[^/]*$/, ""), { recursive: true }).catch(() => {});
  await writeOptions(path, stopHookText(program, await Deno.realPath(configPath)));
  const result = await run(["systemctl", "--no-ask-password", "daemon-reload"], {
    deadlineMs: reloadMs,
  });
  if (!succeeded(result)) {
    throw new CommandError(`Cannot reload systemd: ${describeResult(result)}`, {
      next: "run systemctl daemon-reload",
    });
  }
}

async function execute(config: Config, statements: readonly string[]): Promise<void> {
  if (statements.length === 0) return;
  await using connection = await connectAsAgent(config, {});
  for (const sql of statements) await connection.query(sql, { deadlineMs: statementMs });
}
