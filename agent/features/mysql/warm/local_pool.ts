/** Gives one task at a time the local buffer pool, and restores its variables afterwards. */
import { atMost } from "../../../../lib/clock.ts";
import { serialQueue } from "../../../../lib/serial_queue.ts";
import { BufferPool } from "../../../../mysql/buffer_pool/buffer_pool.ts";
import type { Journal } from "../../../../mysql/buffer_pool/temporary_variables.ts";
import type { AgentContext } from "../../context.ts";
import { ServerSession } from "../server/server_changes.ts";

const stopMs = 1_000;

export class LocalPool {
  readonly #queue = serialQueue();
  readonly #stopping = new AbortController();
  readonly #journal: Journal = {
    read: () => this.context.store.current.memory.temporaryVariables ?? {},
    write: (temporaryVariables) => this.context.store.remember({ temporaryVariables }),
  };

  constructor(readonly context: Pick<AgentContext, "clock" | "config" | "node" | "store">) {}

  use<T>(work: (pool: BufferPool) => Promise<T>, signal = this.#stopping.signal): Promise<T> {
    return this.#queue(() =>
      ServerSession.use(this.context.config, async ({ query }) => {
        const pool = await BufferPool.open(query, this.#journal, signal);
        return await work(pool).finally(() => pool.close(this.#stopping.signal));
      })
    );
  }

  /** Cleans up after a broken session or a killed agent. */
  async recover(): Promise<void> {
    if (Object.keys(this.#journal.read()).length === 0) return;
    if (this.context.node()?.status().mysql.state === "ALIVE") await this.use(async () => {});
  }

  async stop(): Promise<void> {
    this.#stopping.abort(new Error("the agent is stopping"));
    await atMost(stopMs, this.context.clock, this.#queue(async () => {}));
  }
}
