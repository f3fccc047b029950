/**
 * Runs a command line in this process. Modules that bring in the MySQL client or the agent are
 * imported only by the commands that use them.
 */
import { run } from "../run.ts";
import { openCluster, readConfig } from "./cluster.ts";
import { print } from "./print.ts";
import { createWorld } from "./world.ts";
import { openPages } from "./pages.ts";
import { writePrivate } from "./private_file.ts";
import { openScreen } from "./screen.ts";
import { openRemote } from "./remote.ts";

/** Prints the outcome and returns the exit code. */
export async function runCommandLine(words: readonly string[], version: string): Promise<number> {
  // The agent starts its backup worker with this hidden command.
  if (words[0] === "__backup-worker") {
    return await (await import("../../agent/features/backup/worker_main.ts")).runWorker();
  }
  const outcome = await run(words, {
    world: createWorld(version),
    programs: {
      openCluster,
      openRemote,
      runAgent: async (found, world) =>
        await (await import("../agent/run.ts")).runAgent(found, world),
      takeStacks: async (found) => (await import("./stacks.ts")).takeServerStacks(found),
      fenceWithoutAgent: async (found, pid) =>
        (await import("../../agent/features/server/fence_without_agent.ts")).fenceWithoutAgent(
          readConfig(found),
          pid,
        ),
      openIdleState: async (found) => await (await import("./idle_state.ts")).openIdleState(found),
      checkFiles: async (found) => (await import("./doctor.ts")).checkFiles(found),
      writePrivate,
      openScreen: () => Promise.resolve(openScreen()),
      openPages: () => Promise.resolve(openPages()),
      openSetup: async () => (await import("./setup.ts")).openSetup(),
      openAuthority: () => import("../../agent/transport/tls/authority.ts"),
      openDoctor: async () => (await import("./doctor.ts")).doctor,
      runRepositoryCommand: async (command, around) =>
        command.group === "backup"
          ? await (await import("../backup/run.ts")).runBackup(command, around)
          : await (await import("../restore/run.ts")).runRestoreCommand(command, around),
      runDemo: async (options, world) =>
        await (await import("../demo/run.ts")).runDemo(options, world),
    },
  });
  print(outcome);
  return outcome.code;
}
