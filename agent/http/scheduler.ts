/**
 * Shares the event loop between clients that have not proved the cluster secret.
 *
 * One small task runs in each turn of the loop, so heartbeats and timers never wait for more than
 * that task. Queues take turns, so one address cannot delay the others. Under a sustained load the
 * scheduler pauses half of the time, which leaves CPU time for MySQL.
 */

/** After this much work within twice that time, the scheduler pauses for as long. */
const burstMs = 10;
/** A turn can be slow because of other work, such as a failover. So few tasks cause no pause. */
const burstTasksMin = 16;
const pauseMsMax = 100;

export class Scheduler {
  /** In the order of their next turn. No queue is empty. */
  readonly #queues = new Map<string, (() => void)[]>();
  #running = false;
  #burst = { startedAt: 0, busyMs: 0, tasks: 0 };

  /** Runs the task at once if nothing else is waiting. */
  add(queue: string, task: () => void): void {
    const tasks = this.#queues.get(queue);
    if (tasks === undefined) this.#queues.set(queue, [task]);
    else tasks.push(task);
    if (!this.#running) this.#runNext();
  }

  #runNext(): void {
    const [next] = this.#queues;
    this.#running = next !== undefined;
    if (next === undefined) return;
    const [queue, tasks] = next;
    const task = tasks.shift();
    this.#queues.delete(queue);
    if (tasks.length > 0) this.#queues.set(queue, tasks);
    const startedAt = performance.now();
    // Measured to the next turn, to include the promises that the task starts.
    setImmediate(() => this.#afterTask(startedAt));
    task?.();
  }

  #afterTask(startedAt: number): void {
    if (startedAt - this.#burst.startedAt > 2 * Math.max(burstMs, this.#burst.busyMs)) {
      this.#burst = { startedAt, busyMs: 0, tasks: 0 };
    }
    const burst = this.#burst;
    burst.busyMs += performance.now() - startedAt;
    if (++burst.tasks < burstTasksMin || burst.busyMs < burstMs) return this.#runNext();
    this.#burst = { startedAt: -Infinity, busyMs: 0, tasks: 0 };
    setTimeout(() => this.#runNext(), Math.min(burst.busyMs, pauseMsMax));
  }
}
