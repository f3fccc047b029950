/** Atomically writes files that only their owner can read, such as configs and secrets. */
import { CommandError } from "../exit.ts";

const privateMode = 0o600;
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
    const temporary = `${directory}.xenon-${crypto.randomUUID()}`;
    try {
      await writeSynced(temporary, text);
      // Both are atomic: link fails if the file exists, rename replaces it.
      await (replace ? Deno.rename(temporary, path) : Deno.link(temporary, path));
    } finally {
      await Deno.remove(temporary).catch(() => "Already renamed");
    }
    using opened = await Deno.open(directory);
    await opened.sync();
  } catch (error) {
    throw failureOf(path, error);
  }
}

async function writeSynced(path: string, text: string): Promise<void> {
  using file = await Deno.open(path, { write: true, createNew: true, mode: privateMode });
  const bytes = new TextEncoder().encode(text);
  for (let done = 0; done < bytes.length;) done += await file.write(bytes.subarray(done));
  await file.sync();
}

function failureOf(path: string, cause: unknown): CommandError {
  if (cause instanceof Deno.errors.AlreadyExists) {
    const next = "review the file, then overwrite it with --force";
    return new CommandError(`Cannot write "${path}": the file already exists`, { next });
  }
  const next = "run as a user with write access, or specify another file";
  return new CommandError(`Cannot write "${path}"`, { next, cause });
}
