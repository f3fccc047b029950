/** Runs the real tasks of the backup worker in a fake process. */
import type {
  WorkerReply,
  WorkerRequest,
} from "../../../agent/features/data/backup/worker_main.ts";
import { WorkerTasks } from "../../../agent/features/data/backup/worker_tasks.ts";
import type { Program } from "./host.ts";

export const backupWorker: Program = async (_, process) => {
  const send = (reply: WorkerReply) => process.stdout.write(`${JSON.stringify(reply)}\n`);
  let tasks: WorkerTasks | undefined;
  for await (const line of process.stdin.readable) {
    const { settings, task, params }: WorkerRequest = JSON.parse(new TextDecoder().decode(line));
    tasks ??= new WorkerTasks(settings, new AbortController().signal, (event) => send({ event }));
    // Compression runs on other threads.
    await process.host.network.stopClockDuring(
      tasks[task](params as never).then(
        (result) => send({ result }),
        ({ message, name }) => send({ error: message, name }),
      ),
    );
  }
  return 0;
};
