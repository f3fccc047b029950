/** The changes to a running replica while its tables outside InnoDB are repaired. */
import { applierHasFailed, dialectOfFacts, type ServerFacts } from "../facts/facts.ts";
import { statement } from "../plans/plan.ts";
import { threadStatement } from "../plans/statements.ts";
import { isApplierHeld } from "../replication/operator_holds.ts";
import { dialectOf } from "../sql/dialect.ts";
import { quoteString } from "../sql/quote.ts";
import { flag, text } from "../sql/rows.ts";
import type { Executor } from "./executor.ts";

export class TableRepair {
  readonly #executor: Executor;

  constructor(executor: Executor) {
    this.#executor = executor;
  }

  /** Turns super_read_only off for `work`, which uses its own session. A fence calls `cancel`. */
  write(work: () => Promise<void>, cancel: () => void): Promise<void> {
    return this.#executor.change("repair a table", {}, async (runner, signal) => {
      const [row = {}] = await runner.query("SELECT @@GLOBAL.super_read_only AS closed");
      if (!flag(row, "closed") || this.#executor.leadsReadOnly) {
        throw new Error("This server is no longer a read-only replica");
      }
      signal.addEventListener("abort", cancel);
      await runner.withoutSuperReadOnly(work)
        .finally(() => signal.removeEventListener("abort", cancel));
    });
  }

  /** Lets the applier skip the changes of missing rows, and starts it if it has failed. */
  skipMissingRows(): Promise<void> {
    return this.#executor.change("skip missing rows", {}, async (runner) => {
      const facts = await this.#executor.readFacts("work");
      const starts = facts.replication !== null && applierHasFailed(facts.replication) &&
        !isApplierHeld(facts);
      const start = starts ? [threadStatement(facts, "startApplier")] : [];
      await runner.run([setExecMode(facts, "IDEMPOTENT"), ...start]);
    });
  }

  async stopSkipping(): Promise<void> {
    await this.#executor.change("stop skipping rows", {}, async (runner) => {
      await runner.run([setExecMode(await this.#executor.readFacts("work"), "STRICT")]);
    });
  }

  /** The binary logs lack the skipped changes, so no other server may replicate from them. */
  async purgeBinaryLogs(facts: ServerFacts): Promise<void> {
    const { sessions } = this.#executor;
    const connection = await sessions.fresh(purgeMs);
    const query = (sql: string) => connection.query(sql, { deadlineMs: purgeMs });
    try {
      await query("FLUSH LOCAL BINARY LOGS");
      const [current = {}] = await query(dialectOfFacts(facts).showBinaryLogStatus);
      const file = text(current, "File");
      await query(`PURGE BINARY LOGS TO ${quoteString(file)}`);
      const [first = {}] = await query("SHOW BINARY LOGS");
      if (text(first, "Log_name") !== file) throw new Error("A session is reading its binary logs");
    } finally {
      sessions.release(connection);
    }
  }
}

const purgeMs = 600_000;

export function setExecMode(
  { version }: Pick<ServerFacts, "version">,
  mode: "IDEMPOTENT" | "STRICT",
) {
  const sql = `SET GLOBAL ${dialectOf(version).variables.replicaExecMode} = '${mode}'`;
  return statement(sql, `set the applier's mode to ${mode}`);
}
