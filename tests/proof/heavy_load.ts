/**
 * Extra load with occasional 1 MB rows and long transactions. It runs beside `Workload`, whose
 * small rows are the ones that are verified.
 */
import type { Locator } from "../../sandbox/locator.ts";
import { type Account, largeRowsTableName } from "../../sandbox/workload.ts";
import { Connection } from "../../mysql/client/client.ts";
import { DatabaseError } from "../../mysql/client/client_error.ts";
import { pause } from "../../lib/real_clock.ts";

const connectMs = 200;
const statementMs = 2_000;
const everyMs = 250;
/** Number of large rows per long transaction. */
const longEvery = 12;
const longRows = 500;
const megabyte = 2 ** 20;

export interface HeavyLoadOptions {
  readonly locator: Locator;
  readonly account: Account;
}

/** An additional writer that runs until stopped. */
export class HeavyLoad implements AsyncDisposable {
  readonly #options: HeavyLoadOptions;
  #stopped = false;
  #writer: Promise<void> = Promise.resolve();

  constructor(options: HeavyLoadOptions) {
    this.#options = options;
  }

  start(): void {
    this.#writer = this.#write();
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#writer;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  async #write(): Promise<void> {
    for (let turn = 1; !this.#stopped; turn++) {
      const target = this.#options.locator.best();
      try {
        if (target !== null) await this.#turn(target, turn % longEvery === 0);
      } catch (error) {
        // Probably a failover. The next iteration finds the new primary.
        if (!(error instanceof DatabaseError)) throw error;
      }
      await pause(everyMs);
    }
  }

  async #turn(
    { host, port }: { readonly host: string; readonly port: number },
    long: boolean,
  ): Promise<void> {
    const { account } = this.#options;
    await using connection = await Connection.connect({ ...account, host, port, connectMs });
    const limit = { deadlineMs: statementMs };
    await connection.query(
      `INSERT INTO ${largeRowsTableName} (body) VALUES (REPEAT('x', ${megabyte}))`,
      limit,
    );
    if (!long) return;
    await connection.query("BEGIN", limit);
    for (let row = 0; row < longRows; row++) {
      await connection.query(
        `INSERT INTO ${largeRowsTableName} (body) VALUES ('a small one')`,
        limit,
      );
    }
    await connection.query("COMMIT", limit);
  }
}
