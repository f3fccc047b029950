/** Parses a command line and dispatches it to the runner of its command group. */
import { runCluster } from "./cluster/run.ts";
import type { Command } from "./command.ts";
import { type ExitCode, exitCodes, explain, failure, type Outcome, success } from "./exit.ts";
import { findConfig } from "./lookup.ts";
import { runPerf } from "./perf.ts";
import type { CommandContext } from "./ports.ts";
import { buildTree, parseArguments } from "./program.ts";
import { runVersion } from "./version.ts";
import { runXenon } from "./xenon.ts";
import { completeArguments } from "./completion/run.ts";
import { completionScripts } from "./completion/scripts.ts";
import { runConfig } from "./config/run.ts";
import { runDoctor } from "./doctor/run.ts";
import { runErrant } from "./errant/run.ts";
import { runHistory } from "./history/run.ts";
import { runInit } from "./init/run.ts";
import { runJobs } from "./jobs/run.ts";
import { runMysql } from "./mysql/run.ts";
import { runRaft } from "./raft/run.ts";
import { runTop } from "./top/run.ts";
import { runSecret } from "./secret/run.ts";
import { runTls } from "./tls/run.ts";
import { runWebhook } from "./webhook/run.ts";
import { runWhy } from "./why/run.ts";
import { runToken } from "./token/run.ts";
import { runUi } from "./ui/run.ts";
import { runAudit } from "./audit/run.ts";

/** The hidden command that the completion scripts call. */
const completeWord = "__complete";

/** Never rejects: errors become an outcome with an exit code. */
export async function run(words: readonly string[], around: CommandContext): Promise<Outcome> {
  try {
    if (words[0] === completeWord) {
      return await completeArguments(
        buildTree(() => {}),
        words,
        around,
      );
    }
    const parsed = parseArguments(words);
    if (parsed.kind === "help") return success(parsed.text);
    if (parsed.kind === "usageError") return failure(exitCodes.usage, parsed.because);
    return await runCommand(parsed.command, around);
  } catch (error) {
    return explain(error);
  }
}

async function runCommand(command: Command, around: CommandContext): Promise<Outcome> {
  const { world, programs } = around;
  switch (command.group) {
    case "version":
      return await runVersion(command, around);
    case "agent":
      return ended(await programs.runAgent(await findConfig(world, command.common.config), world));
    case "demo":
      return ended(await programs.runDemo(command, world));
    case "backup":
    case "restore":
      return await programs.runRepositoryCommand(command, around);
    case "cluster":
      return await runCluster(command, around);
    case "top":
      return await runTop(command, around);
    case "why":
      return await runWhy(command, around);
    case "history":
      return await runHistory(command, around);
    case "errant":
      return await runErrant(command, around);
    case "jobs":
      return await runJobs(command, around);
    case "mysql":
      return await runMysql(command, around);
    case "raft":
      return await runRaft(command, around);
    case "init":
      return await runInit(command, around);
    case "doctor":
      return await runDoctor(command, around);
    case "completion":
      return success(completionScripts[command.shell]);
    case "config":
      return await runConfig(command, around);
    case "tls":
      return await runTls(command, around);
    case "secret":
      return await runSecret(command, around);
    case "webhook":
      return await runWebhook(command, around);
    case "token":
      return await runToken(command, around);
    case "ui":
      return await runUi(command, around);
    case "audit":
      return await runAudit(command, around);
    case "xenon":
      return await runXenon(command, around);
    case "perf":
      return await runPerf(command, around);
  }
}

/** Long-running commands print their own output and return only an exit code. */
function ended(code: number): Outcome {
  const known = Object.values(exitCodes).find((one) => one === code);
  const shown: ExitCode = known ?? exitCodes.failed;
  return { code: shown, stdout: "", stderr: "" };
}
