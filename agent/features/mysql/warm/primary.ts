/** Serves the primary's page list. Replicas with equal buffer pools share one. */
import { type BufferPool, readPoolStatus } from "../../../../mysql/buffer_pool/buffer_pool.ts";
import type { DataFiles } from "../../../../mysql/buffer_pool/data_files.ts";
import type { Params } from "../../../schemas/methods.ts";
import type { AgentContext } from "../../context.ts";
import { readRanges } from "./key_ranges.ts";
import type { LocalPool } from "./local_pool.ts";
import { buildList, type PageList, readList } from "./page_list.ts";

/** A cache of this size fills within seconds by itself. */
export const smallBytes = 64 * 2 ** 20;
export const transferMs = 60_000;
/** The rest of a replica's pool remains for the applier. */
const listShare = 0.85;
/** A buffer pool instance reads no page while a dump collects this many. */
const instancePagesMax = 2 ** 18;
/** A list is reused for at least this multiple of the time that its dump took. */
const reuseFactor = 20;

interface StoredList {
  readonly list: PageList;
  readonly files: DataFiles;
  readonly at: number;
  readonly reuseMs: number;
  readAt: number;
}

export class PrimaryLists {
  readonly #byPoolBytes = new Map<number, StoredList>();

  constructor(
    readonly context: Pick<AgentContext, "clock" | "config" | "node" | "query">,
    readonly pool: LocalPool,
  ) {}

  async read({ poolBytes, ageMsMax, from }: Params<"warm.pages">) {
    const { clock, query } = this.context;
    const needsDump = () => {
      if (!this.#isPrimary()) throw new Error("it is not the primary");
      const { at = -Infinity, reuseMs = 0 } = this.#byPoolBytes.get(poolBytes) ?? {};
      return clock.now() - at > Math.max(ageMsMax, reuseMs);
    };
    if (from === 0 && needsDump()) {
      if ((await readPoolStatus(query)).dataBytes <= smallBytes) return readList([], 0);
      await this.pool.use(async (pool) => needsDump() && await this.#dump(pool, poolBytes));
    }
    return readList(this.#stored(poolBytes).list, from);
  }

  async ranges({ poolBytes, name, from }: Params<"warm.ranges">) {
    const { list, files } = this.#stored(poolBytes);
    return await readRanges(files, list.filter((segment) => segment.name === name), from);
  }

  #stored(poolBytes: number): StoredList {
    const stored = this.#byPoolBytes.get(poolBytes);
    if (stored === undefined) throw new Error("the list has expired");
    stored.readAt = this.context.clock.now();
    return stored;
  }

  expire(): void {
    const { clock, config } = this.context;
    for (const [key, { readAt, reuseMs }] of this.#byPoolBytes) {
      const keepMs = Math.max(config.mysql.warmIntervalMs, reuseMs) + transferMs;
      if (!this.#isPrimary() || clock.now() - readAt > keepMs) this.#byPoolBytes.delete(key);
    }
  }

  #isPrimary(): boolean {
    return this.context.node()?.state.role === "leader";
  }

  async #dump(pool: BufferPool, poolBytes: number): Promise<void> {
    const { clock } = this.context;
    const { pageBytes, instances } = pool.settings;
    const startedAt = clock.now();
    const pages = await pool.dump(
      Math.min(listShare * poolBytes / pageBytes, instances * instancePagesMax),
    );
    const reuseMs = reuseFactor * (clock.now() - startedAt);
    const list = await buildList(pool, pages);
    const at = clock.now();
    this.#byPoolBytes.set(poolBytes, { list, files: pool.files, reuseMs, at, readAt: at });
  }
}
