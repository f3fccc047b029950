/**
 * Tells a receiver that KILL ended, as tools like pt-kill do, from one that STOP REPLICA stopped.
 * The replica status is the same, so the server's statement counters decide. In doubt it is a STOP.
 */
import type { ServerFacts } from "../facts/facts.ts";
import { integer, type Query, type Row, text } from "../sql/rows.ts";

interface Counters {
  readonly kills: number;
  readonly stops: number;
}

const countersQuery = "SHOW GLOBAL STATUS WHERE Variable_name IN " +
  "('Com_kill', 'Com_slave_stop', 'Com_replica_stop')";
/** The counters are also read after each change of the threads. */
const pollsPerReading = 10;

export class KilledReceiver {
  /** A reading from while the receiver ran. */
  #before: (Counters & { readonly state: string }) | null = null;
  #polls = 0;

  /** Called for every poll. `mark` changes with each START or STOP of the agent. */
  async check(
    { replication, startedAt }: ServerFacts,
    mark: number,
    query: Query,
  ): Promise<boolean> {
    if (replication === null) return false;
    const before = this.#before;
    const state = `${startedAt} ${mark} ${replication.applier}`;
    if (replication.receiver !== "stopped") {
      if (before?.state !== state || ++this.#polls % pollsPerReading === 0) {
        this.#before = { ...countersOf(await query(countersQuery)), state };
      }
      return false;
    }
    if (before?.state !== state) return false;
    const { kills, stops } = countersOf(await query(countersQuery));
    const killed = stops === before.stops && kills > before.kills;
    if (!killed) this.#before = null;
    return killed;
  }
}

function countersOf(rows: readonly Row[]): Counters {
  const sum = (suffix: string) =>
    rows.filter((row) => text(row, "Variable_name").endsWith(suffix))
      .reduce((total, row) => total + integer(row, "Value"), 0);
  return { kills: sum("_kill"), stops: sum("_stop") };
}
