/** Atomically writes files that only their owner can read, such as configs and secrets. */
import { CommandError } from "../exit.ts";
import { writeAtomically } from "../../lib/files.ts";

const directoryMode = 0o755;

/** Creates the directory if needed. Overwrites only if `replace` is set. */
export async function writePrivate(
  path: string,
  text: string,
  { replace }: { readonly replace: boolean },
): Promise<void> {
  const directory = path.replace(/[^/]*$/, "") || "./";
  try {
    await Deno.mkdir(directory, { recursive: true, mode: directoryMode });
    await writeAtomically(path, text, { replace });
  } catch (error) {
    throw failureOf(path, error);
  }
}

function failureOf(path: string, cause: unknown): CommandError {
  if (cause instanceof Deno.errors.AlreadyExists) {
    const next = "review the file, then overwrite it with --force";
    return new CommandError(`Cannot write "${path}": the file already exists`, { next });
  }
  const next = "run as a user with write access, or specify another file";
  return new CommandError(`Cannot write "${path}"`, { next, cause });
}
