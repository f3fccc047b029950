/** From the words of a command line to its outcome, through the ports it is handed. */
import { runCluster } from "./cluster/run.ts";
import type { Command } from "./command.ts";
import { type ExitCode, exitCodes, explain, failure, type Outcome, success } from "./exit.ts";
import { findConfig } from "./lookup.ts";
import { runPerf } from "./perf.ts";
import type { Surroundings } from "./ports.ts";
import { buildTree, parseArguments } from "./program.ts";
import { runVersion } from "./version.ts";
import { runXenon } from "./xenon.ts";

/** What the completion scripts call; it is no command for people. */
const completeWord = "__complete";

/** Understands and runs one command line. Never rejects. */
export async function run(words: readonly string[], around: Surroundings): Promise<Outcome> {
  try {
    if (words[0] === completeWord) {
      const { completeArguments: completeWords } = await import("./completion/run.ts");
      return await completeWords(buildTree(() => {}), words, around);
    }
    const parsed = parseArguments(words);
    if (parsed.kind === "help") return success(parsed.text);
    if (parsed.kind === "usageError") return failure(exitCodes.usage, parsed.because);
    return await runCommand(parsed.command, around);
  } catch (error) {
    return explain(error);
  }
}

async function runCommand(command: Command, around: Surroundings): Promise<Outcome> {
  const { world, programs } = around;
  switch (command.group) {
    case "version":
      return await runVersion(command, around);
    case "agent":
      return ended(await programs.runAgent(await findConfig(world, command.common.config), world));
    case "demo":
      return ended(await programs.runDemo(command, world));
    case "cluster":
      return await runCluster(command, around);
    case "top":
      return await (await import("./top/run.ts")).runTop(command, around);
    case "why":
      return await (await import("./why/run.ts")).runWhy(command, around);
    case "history":
      return await (await import("./history/run.ts")).runHistory(command, around);
    case "errant":
      return await (await import("./errant/run.ts")).runErrant(command, around);
    case "jobs":
      return await (await import("./jobs/run.ts")).runJobs(command, around);
    case "mysql":
      return await (await import("./mysql/run.ts")).runMysql(command, around);
    case "raft":
      return await (await import("./raft/run.ts")).runRaft(command, around);
    case "init":
      return await (await import("./init/run.ts")).runInit(command, around);
    case "doctor":
      return await (await import("./doctor/run.ts")).runDoctor(command, around);
    case "completion":
      return success((await import("./completion/scripts.ts")).completionScripts[command.shell]);
    case "config":
      return await (await import("./config/run.ts")).runConfig(command, around);
    case "webhook":
      return await (await import("./webhook/run.ts")).runWebhook(command, around);
    case "xenon":
      return await runXenon(command, around);
    case "perf":
      return await runPerf(command, around);
  }
}

/** A program that ran for long has printed everything itself. */
function ended(code: number): Outcome {
  const known = Object.values(exitCodes).find((one) => one === code);
  const shown: ExitCode = known ?? exitCodes.failed;
  return { code: shown, stdout: "", stderr: "" };
}
