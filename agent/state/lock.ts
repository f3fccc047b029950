/**
 * Prevents two agents from sharing a state directory. The lock is an flock(2), so the kernel
 * releases it however the process ends.
 */
import { readIfPossible } from "../../lib/files.ts";
import { messageOf } from "../../lib/text.ts";

export interface DirectoryLock {
  /** The locked file. It contains the holder's pid, for information only. */
  readonly path: string;
  [Symbol.dispose](): void;
}

/** Creates the directory if needed and locks it. Rejects with the holder's pid if it is locked. */
export async function lockStateDirectory(directory: string): Promise<DirectoryLock> {
  const path = `${directory}/agent.lock`;
  const file = await openLock(directory, path);
  if (!await file.tryLock(true)) {
    file.close();
    const holder = readHolder(directory) || "unknown";
    const quoted = JSON.stringify(directory);
    throw new Error(
      `An agent is already running here (pid ${holder}), with its state in ${quoted}: ` +
        "stop it and wait until it has exited",
    );
  }
  try {
    await file.truncate(0);
    await file.write(new TextEncoder().encode(`${Deno.pid}\n`));
  } catch {
    // The agent starts on a full or read-only disk too, in order to report it.
  }
  return { path, [Symbol.dispose]: () => file.close() };
}

/** The pid of the last process that took the lock. To test the lock itself would keep a new agent out. */
export function readHolder(directory: string): string {
  return readIfPossible(`${directory}/agent.lock`)?.trim() ?? "";
}

async function openLock(directory: string, path: string): Promise<Deno.FsFile> {
  try {
    await Deno.mkdir(directory, { recursive: true, mode: 0o700 });
    return await Deno.open(path, { read: true, write: true, create: true, mode: 0o600 });
  } catch (error) {
    const readOnly = (error as { code?: string }).code === "EROFS";
    const existing = readOnly ? await Deno.open(path).catch(() => null) : null;
    if (existing !== null) return existing;
    const reason = messageOf(error);
    const subject = `Cannot keep the state of this agent in ${JSON.stringify(directory)}`;
    throw new Error(`${subject}: ${reason}`, { cause: error });
  }
}
