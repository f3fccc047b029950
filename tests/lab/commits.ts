/** The sources and executables of earlier commits, for upgrade tests and comparisons. */
import { existsSync } from "node:fs";
import { outputOf } from "../../sandbox/cluster_node.ts";
import { run } from "../../lib/process.ts";
import { fromExecutable } from "./checkout.ts";

const root = new URL("../../", import.meta.url).pathname;
const commandMs = 600_000;

export async function unpackCommit(commit: string, directory: string): Promise<void> {
  Deno.mkdirSync(directory, { recursive: true });
  const archive = `${directory}/sources.tar`;
  await runOk("git", "-C", root, "archive", "--format=tar", `--output=${archive}`, commit);
  await runOk("tar", "-xf", archive, "-C", directory);
}

/**
 * The command that runs the executable of a commit, without arguments. It is built once with this
 * checkout's runtime and libraries, and kept in `.cache/commits`.
 */
export async function programOfCommit(revision: string): Promise<readonly string[]> {
  const commit = await runOk("git", "-C", root, "rev-parse", "--verify", `${revision}^{commit}`);
  const directory = `${root}.cache/commits/${commit}-${Deno.version.deno}`;
  const executable = `${directory}/xenon`;
  Deno.mkdirSync(directory, { recursive: true });
  using lock = Deno.openSync(`${directory}/lock`, { write: true, create: true });
  await lock.lock(true);
  if (!existsSync(executable)) await build(commit, executable);
  // Each has its own home, because unpacking a program deletes the compiled code of all others.
  const program = fromExecutable(executable, directory);
  // The first start unpacks it, which must not prolong the restart of an agent.
  await runOk(...program, "version");
  return program;
}

/** The build script renames the finished file, so an interrupted build leaves no executable. */
async function build(commit: string, executable: string): Promise<void> {
  const sources = Deno.makeTempDirSync({ prefix: "xenon-commit-" });
  try {
    await unpackCommit(commit, sources);
    for (const name of ["node_modules", ".cache"]) {
      Deno.symlinkSync(Deno.realPathSync(`${root}${name}`), `${sources}/${name}`);
    }
    const denoCache = `DENO_DIR=${Deno.env.get("DENO_DIR") ?? `${root}.cache/deno`}`;
    await runOk("env", denoCache, `${sources}/packaging/build.sh`, executable);
  } finally {
    Deno.removeSync(sources, { recursive: true });
  }
}

async function runOk(...command: readonly string[]): Promise<string> {
  return outputOf(await run(command, { deadlineMs: commandMs })).trim();
}
