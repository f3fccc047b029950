/** A client that inserts into a MyISAM table, which has no crash recovery. */
import type { Target } from "../../bench/clients/loads.ts";
import { pause } from "../../lib/real_clock.ts";
import { Connection } from "../../mysql/client/client.ts";

export const myisamTable = "xenon_demo.visits";
export const myisamSchema =
  `CREATE TABLE ${myisamTable} (number INT PRIMARY KEY, body VARBINARY(200)) ENGINE = MyISAM`;

const everyMs = 200;
const deadlineMs = 30_000;

export class MyisamWriter implements AsyncDisposable {
  readonly acknowledged: number[] = [];
  readonly #ended: Promise<void>;
  #next = 1;
  #isStopped = false;

  constructor(target: Target) {
    this.#ended = this.#run(target);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isStopped = true;
    await this.#ended;
  }

  async #run(target: Target): Promise<void> {
    while (!this.#isStopped) {
      // Errors are expected during faults. A number is never sent twice.
      await this.#write(target).catch(() => pause(everyMs));
    }
  }

  async #write(target: Target): Promise<void> {
    await using connection = await Connection.connect({ ...target, connectMs: deadlineMs });
    for (; !this.#isStopped; await pause(everyMs)) {
      const number = this.#next++;
      await connection.query(`INSERT INTO ${myisamTable} VALUES (${number}, RANDOM_BYTES(200))`, {
        deadlineMs,
      });
      this.acknowledged.push(number);
    }
  }
}
