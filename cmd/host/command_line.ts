/**
 * Runs a command line in this process. Modules that bring in the MySQL client or the agent are
 * imported only by the commands that use them.
 */
import { run } from "../program.ts";
import { openCluster } from "./cluster.ts";
import { createEnvironment, leaveClosedDirectory, writePrivate } from "./environment.ts";
import { openRemote } from "./remote.ts";
import { openPages, openScreen, print } from "./terminal.ts";
import { readOwnCa } from "../../agent/transport/tls/ca_key.ts";
import { readConfig } from "../lookup.ts";

/** Prints the outcome and returns the exit code. */
export async function runCommandLine(args: readonly string[], version: string): Promise<number> {
  // The PATH of an ordinary user or of cron lacks the directories of ip, ss and arping.
  const path = (Deno.env.get("PATH") ?? "/usr/bin:/bin").split(":");
  Deno.env.set("PATH", [...new Set([...path, "/usr/sbin", "/sbin"])].join(":"));
  // The agent starts its backup worker with this hidden command.
  if (args[0] === "__backup-worker") {
    return await (await import("../../agent/features/data/backup/worker_main.ts")).runWorker();
  }
  if (args[0] === "__watcher") {
    return await (await import("../../agent/features/cluster/watcher/watcher.ts")).runWatcher();
  }
  if (args[0] === "__before-removal") {
    return await (await import("./removal.ts")).prepareRemoval(createEnvironment(version));
  }
  if (args[0] === "__after-installation") {
    return await (await import("./install/run.ts")).handOverToPackage(createEnvironment(version));
  }
  const env = createEnvironment(version);
  leaveClosedDirectory();
  const outcome = await run(args, {
    env,
    services: {
      openCluster: (found) => openCluster(found, version),
      openRemote: (access) => openRemote(access, version),
      runAgent: async (found, env) => await (await import("./agent.ts")).runAgent(found, env),
      takeStacks: async (found) => (await import("./stacks.ts")).takeServerStacks(found),
      fenceWithoutAgent: async (found, pid, leftMs) =>
        (await import("../../agent/features/cluster/watcher/fence_without_agent.ts"))
          .fenceWithoutAgent(
            readConfig(found),
            pid,
            leftMs,
          ),
      openStoppedState: async (found) =>
        await (await import("./idle_state.ts")).openStoppedState(found),
      checkFiles: async (found) => (await import("./doctor.ts")).checkFiles(found),
      readVipPrivileges: async (address) =>
        (await import("./doctor.ts")).readVipPrivileges(address),
      writePrivate,
      writeArchive: async (path, archive) =>
        (await import("./archive.ts")).writeArchive(path, archive),
      openScreen: () => Promise.resolve(openScreen()),
      openPages: () => Promise.resolve(openPages()),
      openSetup: async () => (await import("./setup.ts")).openSetup(),
      openAuthority: () => import("../../agent/transport/tls/authority.ts"),
      readOwnCa: (found) => readOwnCa(readConfig(found).tls),
      openDoctor: async () => (await import("./doctor.ts")).doctor,
      loadRepository: () => import("../backup/repository.ts"),
      loadInstall: () => import("./install/run.ts"),
      loadJoin: () => import("../join/run.ts"),
      loadRestore: () => import("../restore/run.ts"),
      loadUndo: () => import("../undo/run.ts"),
      runDemo: async (options, env) => await (await import("../demo/run.ts")).runDemo(options, env),
    },
  });
  print(outcome);
  return outcome.code;
}
