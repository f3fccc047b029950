/**
 * Shares the event loop between clients that have not proved the cluster secret.
 *
 * Only a few small tasks run in each turn of the loop, so heartbeats and timers never wait long.
 * Queues take turns, so one address cannot delay the others. Under a sustained load the scheduler
 * pauses half of the time, which leaves CPU time for MySQL.
 */

/** After this much work within twice that time, the scheduler pauses for as long. */
const burstMs = 10;
/** A turn can be slow because of other work, such as a failover. So few tasks cause no pause. */
const burstTasksMin = 16;
const pauseMsMax = 100;
/** A turn can accept hundreds of connections, so with a backlog it also runs more tasks. */
const backlogPerTask = 32;

export class TurnScheduler {
  /** In the order of their next turn. No queue is empty. */
  readonly #queues = new Map<string, Set<() => void>>();
  #backlog = 0;
  #running = false;
  #closed = false;
  #pause: ReturnType<typeof setTimeout> | undefined;
  #burst = { startedAt: 0, busyMs: 0, tasks: 0 };

  /** Runs the task at once if nothing else is waiting. The result cancels a task that still waits. */
  add(queue: string, task: () => void): () => void {
    this.#queues.set(queue, (this.#queues.get(queue) ?? new Set()).add(task));
    this.#backlog++;
    if (!this.#running) this.#runTurn();
    return () => this.#remove(queue, task);
  }

  #remove(queue: string, task: () => void): void {
    const tasks = this.#queues.get(queue);
    if (tasks?.delete(task)) this.#backlog--;
    if (tasks?.size === 0) this.#queues.delete(queue);
  }

  /** Ends a pause, so that no timer outlives the server. */
  close(): void {
    this.#closed = true;
    clearTimeout(this.#pause);
    if (this.#pause !== undefined) this.#runTurn();
  }

  #runTurn(): void {
    this.#pause = undefined;
    this.#running = this.#backlog > 0;
    if (!this.#running) return;
    const startedAt = performance.now();
    const count = Math.ceil(this.#backlog / backlogPerTask);
    // Measured to the next turn, to include the promises that the tasks start.
    setImmediate(() => this.#afterTurn(startedAt, count));
    for (let done = 0; done < count; done++) this.#runNext();
  }

  #runNext(): void {
    const [[queue, tasks] = ["", new Set<() => void>()]] = this.#queues;
    const [task] = tasks;
    if (task === undefined) return;
    this.#remove(queue, task);
    if (this.#queues.delete(queue)) this.#queues.set(queue, tasks);
    task();
  }

  #afterTurn(startedAt: number, tasks: number): void {
    if (startedAt - this.#burst.startedAt > 2 * Math.max(burstMs, this.#burst.busyMs)) {
      this.#burst = { startedAt, busyMs: 0, tasks: 0 };
    }
    const burst = this.#burst;
    burst.busyMs += performance.now() - startedAt;
    burst.tasks += tasks;
    if (this.#closed || burst.tasks < burstTasksMin || burst.busyMs < burstMs) {
      return this.#runTurn();
    }
    this.#burst = { startedAt: -Infinity, busyMs: 0, tasks: 0 };
    this.#pause = setTimeout(() => this.#runTurn(), Math.min(burst.busyMs, pauseMsMax));
  }
}
