import { run, succeeded } from "../../lib/process.ts";

const testMs = 10_000;

/** Asks the kernel. The runtime's `access` compares mode bits only, so it refuses root a file of mysql. */
export async function isWritable(path: string): Promise<boolean> {
  return succeeded(await run(["test", "-w", path], { deadlineMs: testMs }));
}
