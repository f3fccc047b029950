/** The shell of an agent's watcher, which waits for the end of its input. */
import { runWatcher } from "../../../agent/features/cluster/watcher/watcher.ts";
import type { Program } from "./host.ts";

export const watcherShell: Program = async (_, process) => {
  for await (const _ of process.stdin.readable);
  // The pipe was closed by another process.
  await new Promise<void>((resolve) => process.after(0, resolve));
  const last = process.stdin.text.split("\n").at(-2);
  return last ? await runWatcher(last, 0) : 0;
};
