/** Creates objects on the local server, in the change queue. */
import type { Executor } from "../operations/executor.ts";
import { statement } from "../plans/plan.ts";
import { unlogged } from "../plans/statements.ts";
import { missingAcknowledgers } from "../replication/acknowledgers.ts";

const what = "create the object";
const connection = "marker";
/** A failover and the application's statements would wait behind a longer wait for a lock. */
const shortLockWait = statement(
  "SET SESSION lock_wait_timeout = 1, innodb_lock_wait_timeout = 1",
  "limit the wait for locks",
  { connection },
);

export class ObjectWriter {
  readonly #executor: Executor;

  constructor(executor: Executor) {
    this.#executor = executor;
  }

  /**
   * Runs statements without the binary log, so that a replica gets no errant transaction. With
   * `mayFail` it continues after an error, and throws the first one at the end.
   */
  async writeUnlogged(sql: readonly string[], { mayFail }: { readonly mayFail: boolean }) {
    const failures: string[] = [];
    const warn = (message: string) => void failures.push(message);
    await this.#executor.change(what, mayFail ? { warn } : {}, async (runner) => {
      if (this.#executor.leadsReadOnly) throw new Error("The cluster is read-only");
      const facts = await this.#executor.readFacts("work");
      const options = { connection, deadline: "thread", mayFail } as const;
      const changes = sql.map((one) => statement(one, what, options));
      await runner.run(unlogged(facts, [shortLockWait, ...changes]));
    });
    if (failures.length > 0) throw new Error(failures[0]);
  }

  /** Commits statements that contain a password hash, on the writable primary. */
  async writeLogged(sql: readonly string[]): Promise<void> {
    const commitTimeout = { kind: "bounded", deadlineMs: 8_000 } as const;
    await this.#executor.change(what, { commitTimeout }, async (runner) => {
      const { readOnly, semiSyncSource } = await this.#executor.readFacts("work");
      const refusal = readOnly ? "The server is read-only" : missingAcknowledgers(semiSyncSource);
      if (refusal !== null) throw new Error(refusal);
      const options = { connection, deadline: "acknowledged", secret: true } as const;
      await runner.run([shortLockWait, ...sql.map((one) => statement(one, what, options))]);
    });
  }
}
