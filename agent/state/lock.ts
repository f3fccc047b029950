/**
 * Keeps two agents from sharing one folder of state. The lock belongs to the open file, so the
 * kernel gives it back however the process ends (flock(2)).
 */
import { messageOf } from "../../lib/message_of.ts";

export interface DirectoryLock {
  /** The locked file; its text is the process id of the holder, for people only. */
  readonly path: string;
  [Symbol.dispose](): void;
}

/** Creates `folder` where absent and locks it, or says who holds it. */
export async function lockDirectory(folder: string): Promise<DirectoryLock> {
  const path = `${folder}/agent.lock`;
  const file = await openLock(folder, path);
  if (!await file.tryLock(true)) {
    file.close();
    const holder = (await Deno.readTextFile(path)).trim() || "unknown";
    throw new Error(
      `An agent already runs here (pid ${holder}), with its state in ${JSON.stringify(folder)}: ` +
        "stop it and wait until it has ended",
    );
  }
  await file.truncate(0);
  await file.write(new TextEncoder().encode(`${Deno.pid}\n`));
  return { path, [Symbol.dispose]: () => file.close() };
}

async function openLock(folder: string, path: string): Promise<Deno.FsFile> {
  try {
    await Deno.mkdir(folder, { recursive: true, mode: 0o700 });
    return await Deno.open(path, { read: true, write: true, create: true, mode: 0o600 });
  } catch (error) {
    const because = messageOf(error);
    const subject = `Cannot keep the state of this agent in ${JSON.stringify(folder)}`;
    throw new Error(`${subject}: ${because}`, { cause: error });
  }
}
