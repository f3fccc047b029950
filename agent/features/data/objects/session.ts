/** The connection on which objects are read. It is open only during a comparison. */
import { serialQueue } from "../../../../lib/serial_queue.ts";
import { Connection } from "../../../../mysql/client/client.ts";
import { keepOutOfDigests } from "../../../../mysql/client/session_settings.ts";
import type { Query } from "../../../../mysql/sql/rows.ts";
import { readMs } from "../../../schemas/objects.ts";
import type { AgentContext } from "../../context.ts";

const connectMs = 10_000;
const idleMs = 1_000;
/** The server also ends a query whose agent is gone. */
const limits = `SET SESSION lock_wait_timeout = 2, max_execution_time = ${readMs}`;

/** It is not one of the agent's own sessions, so a fence or a promotion kills it like any client. */
export class ObjectSession implements Disposable {
  readonly #context: Pick<AgentContext, "clock" | "endpoint">;
  readonly #inTurn = serialQueue();
  #connection: Connection | null = null;
  #cancelClose = () => {};
  #disposed = false;

  constructor(context: Pick<AgentContext, "clock" | "endpoint">) {
    this.#context = context;
  }

  /** Runs one query at a time, so all replicas together use at most one core of the primary. */
  readonly query: Query = (sql) =>
    this.#inTurn(async () => {
      this.#cancelClose();
      try {
        return await (await this.#open()).query(sql, { deadlineMs: readMs });
      } finally {
        if (this.#disposed) this.#close();
        else this.#cancelClose = this.#context.clock.after(idleMs, () => this.#close());
      }
    });

  [Symbol.dispose](): void {
    this.#disposed = true;
    this.#cancelClose();
    this.#close();
  }

  async #open(): Promise<Connection> {
    if (this.#disposed) throw new Error("the agent is stopping");
    if (this.#connection?.usable) return this.#connection;
    const login = { ...this.#context.endpoint, connectMs, programName: "xenon-compare" };
    const connection = this.#connection = await Connection.connect(login);
    const query = (sql: string) => connection.query(sql, { deadlineMs: connectMs });
    await query(limits);
    await keepOutOfDigests(query);
    return connection;
  }

  #close(): void {
    void this.#connection?.close();
    this.#connection = null;
  }
}
