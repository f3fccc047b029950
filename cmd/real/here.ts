/** Runs a command line in this process, with the parts that it needs and no others. */
import { run } from "../run.ts";
import { openCluster } from "./cluster.ts";
import { print } from "./print.ts";
import { createWorld } from "./world.ts";

/** Prints what comes of it; the number is the exit code. */
export async function runHere(words: readonly string[], version: string): Promise<number> {
  const outcome = await run(words, {
    world: createWorld(version),
    programs: {
      openCluster,
      runAgent: async (found, world) =>
        await (await import("../agent/run.ts")).runAgent(found, world),
      takeStacks: async (found) => (await import("./stacks.ts")).takeServerStacks(found),
      openIdleState: async (found) => await (await import("./idle_state.ts")).openIdleState(found),
      checkFiles: async (found) => (await import("./doctor.ts")).checkFiles(found),
      writePrivate: async (path, text, how) =>
        await (await import("./private_file.ts")).writePrivate(path, text, how),
      openScreen: async () => (await import("./screen.ts")).openScreen(),
      openPages: async () => (await import("./pages.ts")).openPages(),
      openSetup: async () => (await import("./setup.ts")).openSetup(),
      openDoctor: async () => (await import("./doctor.ts")).doctor,
      runDemo: async (options, world) =>
        await (await import("../demo/run.ts")).runDemo(options, world),
    },
  });
  print(outcome);
  return outcome.code;
}
