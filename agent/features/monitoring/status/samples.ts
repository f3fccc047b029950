/** The recent replication lag and transaction rate of this node's server, for charts. Kept in memory only. */
import { countIn } from "../../../../mysql/gtid.ts";
import type { NodeStatus } from "../../../schemas/status.ts";
import type { Sample } from "../../../schemas/node.ts";

export const sampleEveryMs = 5_000;
const samplesMax = 30 * 60_000 / sampleEveryMs;

export class Samples {
  #samples: readonly Sample[] = [];
  #last: { readonly at: number; readonly executed: string; readonly total: number } | null = null;

  /** Oldest first. */
  list(): readonly Sample[] {
    return this.#samples;
  }

  add(
    at: number,
    { role, mysql, upstream }: Pick<NodeStatus, "role" | "mysql" | "upstream">,
  ): void {
    const { executed, secondsBehind } = mysql;
    const alive = mysql.state === "ALIVE";
    const last = this.#last;
    const total = executed === last?.executed ? last.total : countIn(executed);
    this.#last = alive ? { at, executed, total } : null;
    // A rewind or a reset of the binary log makes the set smaller.
    const measurable = alive && last !== null && at > last.at && total >= last.total;
    const upstreamLag = upstream?.channel ? upstream.channel.lagSeconds : 0;
    const replicaLag = secondsBehind === "" ? null : Number(secondsBehind);
    const lag = role === "LEADER" ? upstreamLag : replicaLag;
    this.#samples = [...this.#samples.slice(1 - samplesMax), {
      at,
      lagSeconds: alive ? lag : null,
      transactionsPerSecond: measurable
        ? Math.round(10_000 * (total - last.total) / (at - last.at)) / 10
        : null,
    }];
  }
}
