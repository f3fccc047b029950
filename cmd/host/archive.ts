/** Writes a compressed tar archive that only its owner can read. */
import { dirname, resolve } from "node:path";
import { describeResult, run, succeeded } from "../../lib/process.ts";
import { writeAtomically } from "../../lib/files.ts";
import { CommandError } from "../exit.ts";
import type { Archive } from "../ports.ts";

const deadlineMs = 60_000;

export async function writeArchive(path: string, { directory, files }: Archive): Promise<void> {
  try {
    await using cleanup = new AsyncDisposableStack();
    // Beside the archive, because the report may be about a full /tmp.
    const work = await Deno.makeTempDir({ dir: dirname(resolve(path)), prefix: ".xenon-" });
    cleanup.defer(() => Deno.remove(work, { recursive: true }));
    for (const file of files) {
      const target = `${work}/${directory}/${file.path}`;
      await Deno.mkdir(dirname(target), { recursive: true });
      await Deno.writeTextFile(target, file.text);
    }
    const result = await run(["tar", "-czf", `${work}/archive`, "-C", work, directory], {
      deadlineMs,
    });
    if (!succeeded(result)) throw new Error(describeResult(result));
    await writeAtomically(path, await Deno.readFile(`${work}/archive`), { replace: false });
  } catch (cause) {
    if (cause instanceof Deno.errors.AlreadyExists) {
      throw new CommandError(`"${path}" already exists`, { next: "name another file" });
    }
    const next =
      "name a file in a writable directory with free space, and check that tar is installed";
    throw new CommandError(`Cannot write "${path}"`, { next, cause });
  }
}
