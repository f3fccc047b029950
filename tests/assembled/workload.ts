/** Clients that try to write on every server all the time, so that a second primary is noticed. */
import { pause } from "../../lib/real_clock.ts";
import type { Connection } from "../../mysql/client/client.ts";
import { DatabaseError } from "../../mysql/client/client_error.ts";
import { longestGap, overlapMs, runsOf } from "../../sandbox/ledger.ts";
import { assertSafe } from "../../sandbox/safety.ts";
import type { Member } from "./member.ts";
import { waitFor } from "./wait.ts";

const everyMs = 500;
const limit = { deadlineMs: 30_000 };
/** ER_OPTION_PREVENTS_STATEMENT, the answer of every replica. */
const readOnly = 1290;

interface Write {
  readonly server: Member;
  readonly sql: string;
  readonly at: number;
}

export class Workload {
  readonly acknowledged: Write[] = [];
  /** Of writes that a server neither acknowledged nor refused as read-only. */
  readonly errors: DatabaseError[] = [];
  readonly #writers: Promise<void>[] = [];
  #isStopped = false;

  writeOn(server: Member, program?: "application"): void {
    this.#writers.push(this.#write(server, program));
  }

  /** Waits for two more acknowledged writes, of which the second began after this call. */
  readonly writes = async (): Promise<void> => {
    const count = this.acknowledged.length + 2;
    await waitFor(() => this.acknowledged.length >= count, "no write is acknowledged");
  };

  /** The longest time without an acknowledged write since `fromAt`. */
  longestGapMs(fromAt: number): number {
    return longestGap(this.acknowledged, { fromAt, untilAt: performance.now() }).ms;
  }

  /** Ends the writers. No two servers may have acknowledged writes at the same time. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#writers);
    const periods = Map.groupBy(this.acknowledged, ({ server }) => server).values()
      .map((writes) => runsOf(writes.map(({ at }) => at), 1.5 * everyMs));
    assertSafe(overlapMs([...periods]) === 0, "two servers completed commits");
  }

  async #write(server: Member, program?: string): Promise<void> {
    let connection: Connection | undefined;
    for (let number = 1; !this.#isStopped; number++) {
      const sql = `INSERT shop.t VALUES ('${server.host.name}-${number}')`;
      try {
        if (!connection?.usable) connection = await server.connect(program);
        await connection.query(sql, limit);
        this.acknowledged.push({ server, sql, at: performance.now() });
      } catch (error) {
        if (!(error instanceof DatabaseError)) throw error;
        if (error.errno !== readOnly) this.errors.push(error);
      }
      await pause(everyMs);
    }
    await connection?.close();
  }
}
