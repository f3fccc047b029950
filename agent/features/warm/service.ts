/** Decides when a replica warms its buffer pool, and serves the primary's page list. */
import { atMost } from "../../../lib/clock.ts";
import { Periodic } from "../../../lib/periodic.ts";
import { serialQueue } from "../../../lib/serial_queue.ts";
import { messageOf } from "../../../lib/text.ts";
import { BufferPool, readPoolStatus } from "../../../mysql/buffer_pool/buffer_pool.ts";
import type { Journal } from "../../../mysql/buffer_pool/temporary_variables.ts";
import { callPeer } from "../../base/schemas/calls.ts";
import type { Params } from "../../base/schemas/methods.ts";
import type { Measurement, Progress } from "../../base/schemas/warm.ts";
import { describeResult } from "../../shared/cluster/warm.ts";
import { refusing, serve } from "../../transport/rpc/serve.ts";
import type { AgentContext } from "../context.ts";
import { ServerSession } from "../server/server_changes.ts";
import { buildList, type PageList, readList } from "./page_list.ts";
import { type Mode, needsLoad, runRound } from "./round.ts";

/** A cache of this size fills within seconds by itself. */
const smallBytes = 64 * 2 ** 20;
/** The rest of a replica's pool remains for the applier. */
const listShare = 0.85;
const lagSecondsMax = 2;
/** Above this rate, a replica serves reads of its own. */
const rowsPerSecondMax = 20;
const tickMs = 1_000;
const listMs = 60_000;
/** A background round ends after this time, and a measurement outlasts the next round's start by it. */
const roundMs = 900_000;

export class Warming implements AsyncDisposable {
  readonly #context: AgentContext;
  readonly #queue = serialQueue();
  readonly #stopping = new AbortController();
  readonly #timer: Periodic;
  #list: { pages: PageList; poolBytes: number; at: number } | null = null;
  #reads: { scope: string; rows: number; at: number } | null = null;
  #round = {
    mode: "measure" as Mode,
    scope: "",
    abort: new AbortController(),
    done: Promise.resolve(),
    progress: { running: false, measurement: null, loadedBytes: 0, reason: null } as Progress,
  };

  constructor(context: AgentContext) {
    const { clock, log } = this.#context = context;
    const onError = (error: unknown) =>
      log.write("debug", `Cannot check the buffer pool: ${messageOf(error)}`, {});
    this.#timer = new Periodic({ clock, onError, run: () => this.#tick(), intervalMs: tickMs });
    this.#timer.start();
  }

  readonly methods = serve({
    "warm.pages": (params) => refusing(() => this.#pages(params)),
    "warm.measure": () => this.#request("measure"),
    "warm.start": () => this.#request("switchover"),
    "warm.progress": () => this.#progress(),
  });

  /** The last measurement, unless it is outdated. */
  measurement(ageMsMax = this.#context.config.mysql.warmIntervalMs + roundMs): Measurement | null {
    const { scope, progress: { measurement } } = this.#round;
    if (measurement === null || scope !== this.#scope()) return null;
    const ageMs = this.#context.date() - Date.parse(measurement.measuredAt);
    return ageMs < ageMsMax ? measurement : null;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#timer.stop();
    for (const one of [this.#stopping, this.#round.abort]) one.abort(new Error("the agent stops"));
    await atMost(tickMs, this.#context.clock, this.#queue(() => Promise.resolve()));
  }

  /** Changes with the primary and with the local mysqld. Empty unless this node is a follower. */
  #scope(): string {
    const node = this.#context.node();
    if (node?.state.role !== "follower" || node.state.leader === null) return "";
    return `${node.state.durable.term} ${node.serverProcess?.pid}`;
  }

  async #tick(): Promise<void> {
    const { clock, config, node, query, store } = this.#context;
    const [scope, intervalMs] = [this.#scope(), config.mysql.warmIntervalMs];
    if (clock.now() - (this.#list?.at ?? 0) > intervalMs + listMs) this.#list = null;
    const { progress, abort, mode } = this.#round;
    if (progress.running) {
      if (scope !== this.#round.scope) abort.abort(new Error("the primary or mysqld has changed"));
      if (mode === "background" && intervalMs === 0) abort.abort(new Error("it was turned off"));
      return;
    }
    if (Object.keys(store.current.memory.temporaryVariables ?? {}).length > 0) {
      if (node()?.status().mysql.state !== "ALIVE") return;
      return await this.#withPool(this.#stopping.signal, () => Promise.resolve());
    }
    const before = this.#reads?.scope === scope ? this.#reads : null;
    if (intervalMs === 0 || scope === "" || before && clock.now() - before.at < intervalMs) return;
    const status = node()?.status();
    if (status?.role !== "FOLLOWER" || status.unfit !== null) return;
    const [rows, at] = [(await readPoolStatus(query)).rowsSelected, clock.now()];
    this.#reads = { scope, rows, at };
    if (before === null || this.#round.progress.running) return;
    const servesReads = 1_000 * (rows - before.rows) / (at - before.at) > rowsPerSecondMax;
    this.#start(servesReads ? "measure" : "background", roundMs, intervalMs);
  }

  async #request(mode: Mode): Promise<Progress> {
    const { warmIntervalMs, warmTimeoutMs } = this.#context.config.mysql;
    const { progress, mode: current } = this.#round;
    const measurement = this.measurement(progress.running ? undefined : warmIntervalMs);
    const isKnown = measurement !== null &&
      (mode === "measure" ? progress.running : !needsLoad(measurement));
    if (isKnown || warmTimeoutMs === 0) {
      return { running: false, measurement, loadedBytes: 0, reason: null };
    }
    if (!progress.running || mode === "switchover" && current !== mode) {
      this.#start(mode, warmTimeoutMs, 0);
    }
    return await this.#progress();
  }

  async #progress(): Promise<Progress> {
    await atMost(tickMs, this.#context.clock, this.#round.done);
    return this.#round.progress;
  }

  #start(mode: Mode, limitMs: number, ageMsMax: number): void {
    const { clock, log } = this.#context;
    this.#round.abort.abort(new Error("a switchover began"));
    const [abort, measurement] = [new AbortController(), this.measurement()];
    const progress: Progress = { running: true, measurement, loadedBytes: 0, reason: null };
    const cancel = clock.after(limitMs, () => {
      const cause = progress.reason === null ? "" : ` while ${progress.reason}`;
      abort.abort(new Error(`the time limit was reached${cause}`));
    });
    const work = this.#run({ mode, progress, ageMsMax }, abort.signal).catch((error) => {
      progress.reason = messageOf(abort.signal.reason ?? error);
    });
    const done = work.finally(() => {
      cancel();
      progress.running = false;
      this.#reads = null;
      const message = describeResult(this.#context.self, progress);
      if (progress.loadedBytes > 0 || progress.reason !== null) log.write("info", message!, {});
    });
    this.#round = { mode, abort, progress, done, scope: this.#scope() };
  }

  async #run(round: { mode: Mode; progress: Progress; ageMsMax: number }, signal: AbortSignal) {
    const { node, peers, query } = this.#context;
    const leader = node()?.leader()?.leader;
    if (leader === undefined || this.#scope() === "") throw new Error("it follows no primary");
    const [row] = await query("SELECT @@innodb_buffer_pool_size AS bytes");
    const request = { poolBytes: Number(row?.["bytes"]), ageMsMax: round.ageMsMax };
    if (request.poolBytes <= smallBytes) return;
    const read = async (from: number) => {
      const call = { params: { ...request, from }, deadlineMs: listMs, signal };
      const answer = await callPeer(peers, leader, { ...call, method: "warm.pages" });
      if ("ok" in answer) return answer.ok;
      throw new Error(`${leader} sent no page list: ${answer.failed.message}`);
    };
    let reply = await read(0);
    if (reply.segments.length === 0) return;
    const segments = (async function* () {
      for (; reply.next !== null; reply = await read(reply.next)) yield* reply.segments;
      yield* reply.segments;
    })();
    const isLagging = () => !(parseInt(node()!.status().mysql.secondsBehind) <= lagSecondsMax);
    const options = { ...this.#context, ...round, segments, isLagging };
    await this.#withPool(signal, (pool) => runRound({ ...options, pool }));
  }

  async #pages({ poolBytes, ageMsMax, from }: Params<"warm.pages">) {
    const { clock, node, query } = this.#context;
    if (node()?.state.role !== "leader") throw new Error("it is not the primary");
    const oldest = clock.now() - ageMsMax;
    const isCurrent = () => this.#list?.poolBytes === poolBytes && this.#list.at >= oldest;
    if (from === 0 && !isCurrent()) {
      if ((await readPoolStatus(query)).dataBytes <= smallBytes) return readList([], 0);
      await this.#withPool(this.#stopping.signal, async (pool) => {
        if (isCurrent()) return;
        const pages = await pool.dump(listShare * poolBytes / pool.settings.pageBytes);
        this.#list = { pages: await buildList(pool, pages), poolBytes, at: clock.now() };
      });
    }
    if (this.#list === null) throw new Error("the list has expired");
    return readList(this.#list.pages, from);
  }

  /** If the session breaks, a later tick restores the variables. */
  #withPool(signal: AbortSignal, work: (pool: BufferPool) => Promise<void>): Promise<void> {
    const { config, store } = this.#context;
    const journal: Journal = {
      read: () => store.current.memory.temporaryVariables ?? {},
      write: (temporaryVariables) => store.remember({ temporaryVariables }),
    };
    return this.#queue(() =>
      ServerSession.use(config, async ({ query }) => {
        const pool = await BufferPool.open(query, journal, signal);
        await work(pool).finally(() => pool.close());
      })
    );
  }
}
