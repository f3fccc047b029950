/**
 * Detects split brain by polling every server directly: is it writable by its flags, and does it
 * acknowledge a write? Two servers must never acknowledge at once. Time with two writable servers
 * is only reported.
 */
import { Connection, type Endpoint } from "../../mysql/client/client.ts";
import { DatabaseError } from "../../mysql/client/client_error.ts";
import { pause } from "../../lib/real_clock.ts";
import { overlapMs, runsOf } from "../../sandbox/ledger.ts";
import { type Account, probesName } from "../../sandbox/workload.ts";

const everyMs = 20;
const connectMs = 200;
const answerMs = 500;
/** Samples further apart than this are not merged into one interval. */
const gapMaxMs = 200;

/** The table for the probe writes. */

/** Looked up each time, because a rebuilt server may have a different socket. */
export type Place = () => Pick<Endpoint, "socketPath" | "host" | "port">;

interface Series {
  readonly open: number[];
  readonly acknowledged: number[];
}

export class Watchers implements AsyncDisposable {
  readonly #account: Account;
  readonly #series: readonly Series[];
  readonly #loops: readonly Promise<void>[];
  #stopped = false;

  constructor(places: readonly Place[], account: Account) {
    this.#account = account;
    this.#series = places.map(() => ({ open: [], acknowledged: [] }));
    this.#loops = places.flatMap((place, index) => {
      const series = this.#series[index];
      if (series === undefined) return [];
      return [
        this.#repeat(place, async (connection) => {
          const sql = "SELECT @@GLOBAL.super_read_only AS closed, @@GLOBAL.read_only AS shut";
          const [row] = await connection.query(sql, { deadlineMs: answerMs });
          if (isOff(row?.["closed"]) && isOff(row?.["shut"])) series.open.push(performance.now());
        }),
        this.#repeat(place, async (connection) => {
          const sql = `INSERT INTO ${probesName} () VALUES ()`;
          await connection.change(sql, { deadlineMs: answerMs });
          series.acknowledged.push(performance.now());
        }),
      ];
    });
  }

  /** Milliseconds during which at least two servers had both read-only flags off. */
  twoOpenMs(): number {
    return overlapMs(this.#series.map(({ open }) => runsOf(open, gapMaxMs)));
  }

  /** Milliseconds in which at least two servers acknowledged writes. */
  twoAcknowledgingMs(): number {
    return overlapMs(this.#series.map(({ acknowledged }) => runsOf(acknowledged, gapMaxMs)));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stopped = true;
    await Promise.all(this.#loops);
  }

  /** Runs `work` every 20 ms on a dedicated connection, and reconnects after errors. */
  async #repeat(place: Place, work: (connection: Connection) => Promise<void>): Promise<void> {
    let connection: Connection | null = null;
    while (!this.#stopped) {
      const startedAt = performance.now();
      try {
        if (connection?.usable !== true) {
          connection = await Connection.connect({ ...this.#account, ...place(), connectMs });
        }
        await work(connection);
      } catch (error) {
        // The server is read-only, dead or frozen.
        if (!(error instanceof DatabaseError)) throw error;
      }
      const waitMs = everyMs - (performance.now() - startedAt);
      if (waitMs > 0) await pause(waitMs);
    }
    await connection?.close();
  }
}

function isOff(value: unknown): boolean {
  return value === 0 || value === "0" || value === "OFF";
}
