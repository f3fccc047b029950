/** Distinguishes a slow disk from one that is full, frozen or failed. It creates no file. */
import { isExhaustion } from "../../lib/errno.ts";
import { run, succeeded, wasExhausted } from "../../lib/process.ts";
import { pause } from "../../lib/real_clock.ts";
import { isFull } from "./server_directories.ts";

const observeMs = 250;

export class DiskProbe {
  /** At most one write for each directory, because a frozen disk blocks it indefinitely. */
  readonly #writes = new Map<string, Promise<boolean>>();

  /** Whether the disk has free space and completes writes. Never rejects. */
  async works(directory: string): Promise<boolean> {
    if (await isFull(directory).catch((error) => !isExhaustion(error))) return false;
    const write = this.#writes.get(directory) ??
      syncAccessTime(directory).finally(() => this.#writes.delete(directory));
    this.#writes.set(directory, write);
    // The write may be queued behind gigabytes of others. Some file systems have no device.
    return await Promise.race([write, deviceWrites(directory).catch(() => write)]);
  }
}

/** In child processes, so that a blocked call cannot keep the agent from exiting. */
async function syncAccessTime(directory: string): Promise<boolean> {
  const limits = { deadlineMs: 3_600_000 };
  for (const command of [["touch", "-c", "-a"], ["sync"]]) {
    const result = await run([...command, "--", directory], limits);
    // A program that could not start has not tested the disk.
    if (!succeeded(result)) return wasExhausted(result);
  }
  return true;
}

/** Whether the directory's block device completes any write. See the kernel's block/stat.rst. */
async function deviceWrites(directory: string): Promise<boolean> {
  const { dev } = await Deno.stat(directory);
  const major = (dev >>> 8) & 0xfff;
  const minor = (dev & 0xff) | ((dev >>> 12) & 0xfff00);
  const completed = async () =>
    (await Deno.readTextFile(`/sys/dev/block/${major}:${minor}/stat`)).trim().split(/\s+/)[4];
  const before = await completed();
  await pause(observeMs);
  return await completed() !== before;
}
