import { run, succeeded } from "../../../lib/process.ts";

const testMs = 10_000;

/**
 * Asks the kernel. The runtime's `access` compares only mode bits, so it denies root a file owned
 * by mysql.
 */
export async function isWritable(path: string): Promise<boolean> {
  return succeeded(await run(["test", "-w", path], { deadlineMs: testMs }));
}
