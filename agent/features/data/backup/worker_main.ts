/**
 * The backup worker process. It reads one JSON request per line from standard input and answers on standard output.
 * It exits when its input closes, so it never outlives the agent.
 */
import { setPriority } from "node:os";
import { createInterface } from "node:readline";
import process from "node:process";
import { writeAllSync } from "../../../../lib/files.ts";
import type { RepositorySettings } from "../../../../backup/repository/settings.ts";
import { messageOf } from "../../../../lib/text.ts";
import { endOf } from "../../../../lib/real_clock.ts";
import { type WorkerEvent, WorkerTasks } from "./worker_tasks.ts";

export interface WorkerRequest {
  readonly settings: RepositorySettings;
  readonly task: keyof WorkerTasks;
  readonly params: unknown;
}

export type WorkerReply =
  | { readonly event: WorkerEvent }
  | { readonly result: unknown }
  | { readonly error: string; readonly name: string };

const progressEveryMs = 250;
/** Time for an aborted drill to stop its server. */
const cleanupMs = 15_000;
const backgroundNice = 10;
const archiverTasks: readonly WorkerRequest["task"][] = ["readRetention", "archive"];

export async function runWorker(): Promise<number> {
  const abort = new AbortController();
  let tasks: WorkerTasks | null = null;
  let running: Promise<void> = Promise.resolve();
  let progressAt = -Infinity;
  const emit = (event: WorkerEvent) => {
    const advances = "step" in event && event.bytesDone > 0;
    if (advances && performance.now() - progressAt < progressEveryMs) return;
    progressAt = performance.now();
    send({ event });
  };
  let needsCleanup = false;
  for await (const line of createInterface({ input: process.stdin })) {
    const { settings, task, params }: WorkerRequest = JSON.parse(line);
    if (tasks === null) lowerPriority(archiverTasks.includes(task) ? 0 : backgroundNice);
    tasks ??= new WorkerTasks(settings, abort.signal, emit);
    needsCleanup = task === "drill";
    running = tasks[task](params as never).then(
      (result) => send({ result }),
      (error) => send({ error: messageOf(error), name: String(error?.name) }),
    );
  }
  abort.abort(new Error("The backup worker was stopped"));
  if (needsCleanup) await endOf(running, cleanupMs);
  return 0;
}

/** The agent runs with a raised priority, which its children inherit. Linux keeps one for each thread. */
function lowerPriority(nice: number): void {
  for (const { name } of Deno.readDirSync("/proc/self/task")) {
    try {
      setPriority(Number(name), nice);
    } catch {
      // The thread has ended, or its priority is already lower.
    }
  }
}

function send(reply: WorkerReply): void {
  const line = new TextEncoder().encode(`${JSON.stringify(reply)}\n`);
  try {
    writeAllSync(Deno.stdout, line);
  } catch {
    // The agent has exited.
  }
}
