/** Decides when a replica starts and ends a round of warming. */
import { atMost } from "../../../../lib/clock.ts";
import { reminders, unlessAborted, type Waiter } from "../../../../lib/long_work.ts";
import { messageOf } from "../../../../lib/text.ts";
import { readPoolStatus } from "../../../../mysql/buffer_pool/buffer_pool.ts";
import type { Measurement, Progress } from "../../../schemas/warm.ts";
import { describeProgress, describeWarming } from "../../../operations/warm.ts";
import type { AgentContext } from "../../context.ts";
import type { LocalPool } from "./local_pool.ts";
import { smallBytes, transferMs } from "./primary.ts";
import { type Mode, needsLoad, type ReadCount, runRound, servesReads } from "./round.ts";
import { callOrNull, callOrThrow } from "../../peer_calls.ts";

const lagSecondsMax = 2;
const replyMs = 1_000;
/** How long a dry run waits for a measurement, which then continues. */
const measureMs = 10_000;
/** The time limit of a background round. */
const roundMs = 900_000;

export class ReplicaWarming {
  readonly #context: AgentContext;
  /** The switchovers that wait for the round. It ends when the last one has gone. */
  #switchovers = 0;
  /** The server's counter at the end of the last complete round. */
  #addedBytes = 0;
  #reads: ReadCount & { readonly scope: string } | null = null;
  #round = {
    mode: "measure" as Mode,
    scope: "",
    abort: new AbortController(),
    done: Promise.resolve(),
    progress: { running: false, measurement: null, loadedBytes: 0, reason: null } as Progress,
  };

  constructor(context: AgentContext, readonly pool: LocalPool) {
    this.#context = context;
  }

  get running(): boolean {
    return this.#round.progress.running;
  }

  /** The last measurement, unless it is outdated. */
  measurement(ageMsMax = this.#context.config.mysql.warmIntervalMs + roundMs): Measurement | null {
    const { scope, progress: { measurement } } = this.#round;
    if (measurement === null || scope !== this.#scope()) return null;
    const ageMs = this.#context.date() - Date.parse(measurement.measuredAt);
    return ageMs < ageMsMax ? measurement : null;
  }

  abort(reason: string): void {
    this.#round.abort.abort(new Error(reason));
  }

  /** Changes with the primary and with the local mysqld. Empty unless this node is a follower. */
  #scope(): string {
    const node = this.#context.node();
    if (node?.state.role !== "follower" || node.state.leader === null) return "";
    return `${node.state.durable.term} ${node.serverProcess?.pid}`;
  }

  abortIfObsolete(): void {
    const { config } = this.#context;
    const { scope, mode } = this.#round;
    if (scope !== this.#scope()) this.abort("the primary or mysqld has changed");
    if (mode === "background" && config.mysql.warmIntervalMs === 0) this.abort("it was turned off");
  }

  async startIfDue(): Promise<void> {
    const { clock, config, node, peers, query } = this.#context;
    const scope = this.#scope();
    const intervalMs = config.mysql.warmIntervalMs;
    const before = this.#reads?.scope === scope ? this.#reads : null;
    if (intervalMs === 0 || scope === "" || before && clock.now() - before.at < intervalMs) return;
    const status = node()?.status();
    if (status?.role !== "FOLLOWER" || status.ineligible !== null) return;
    const reads = this.#reads = { ...await readPoolStatus(query), scope, at: clock.now() };
    if (before === null) return;
    const call = { method: "raft.successors", params: {}, deadlineMs: replyMs } as const;
    const answer = await callOrNull(peers, status.leader, call);
    const isUnlikely = answer?.successors.some(({ refused, priority }) =>
      !refused && priority > status.priority
    );
    if (isUnlikely || this.running) return;
    this.#start(servesReads(before, reads) ? "measure" : "background", roundMs, intervalMs);
  }

  async request(mode: Mode, waiter: Waiter): Promise<Progress> {
    const { warmIntervalMs, warmTimeoutMs } = this.#context.config.mysql;
    const { addedBytes } = await readPoolStatus(this.#context.query);
    const { progress, mode: current } = this.#round;
    const measurement = this.measurement(progress.running ? undefined : warmIntervalMs);
    const isKnown = measurement !== null &&
      (mode === "measure"
        ? progress.running
        : !needsLoad(measurement, addedBytes - this.#addedBytes));
    if (isKnown || warmTimeoutMs === 0) {
      return { running: false, measurement, loadedBytes: 0, reason: null };
    }
    if (!progress.running || mode === "switchover" && current !== mode) {
      this.#start(mode, warmTimeoutMs, 0);
    }
    if (mode === "switchover") await this.#awaitRound(waiter);
    else await atMost(measureMs, this.#context.clock, this.#round.done);
    return this.#round.progress;
  }

  async #awaitRound({ signal, report }: Waiter): Promise<void> {
    const { clock, self } = this.#context;
    const { done, progress } = this.#round;
    using _reminders = reminders(clock, replyMs, () => report(describeProgress(self, progress)));
    this.#switchovers++;
    try {
      await unlessAborted(signal, done);
    } finally {
      if (--this.#switchovers === 0 && signal.aborted) this.abort("the switchover was canceled");
    }
  }

  #start(mode: Mode, limitMs: number, ageMsMax: number): void {
    const { clock, log } = this.#context;
    this.abort("a switchover began");
    const abort = new AbortController();
    const measurement = this.measurement();
    const progress: Progress = { running: true, measurement, loadedBytes: 0, reason: null };
    const cancel = clock.after(limitMs, () => {
      const cause = progress.reason === null ? "" : ` while ${progress.reason}`;
      abort.abort(new Error(`the time limit was reached${cause}`));
    });
    // A blocked statement or disk must not extend the time limit.
    const done = new Promise<void>((resolve, reject) => {
      abort.signal.onabort = () => reject(abort.signal.reason);
      this.#run({ mode, progress, ageMsMax }, abort.signal).then(resolve, reject);
    }).catch((error) => {
      progress.reason = messageOf(error);
      if (progress.loadedBytes > 0) progress.measurement = null;
    }).finally(() => {
      cancel();
      progress.running = false;
      this.#reads = null;
      const message = describeWarming(this.#context.self, progress);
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
    const call = { deadlineMs: transferMs, signal };
    const read = (from: number) =>
      callOrThrow(peers, leader, {
        ...call,
        method: "warm.pages",
        params: { ...request, from },
        errorPrefix: `${leader} sent no page list: `,
      });
    let reply = await read(0);
    if (reply.segments.length === 0) return;
    const segments = (async function* () {
      for (; reply.next !== null; reply = await read(reply.next)) yield* reply.segments;
      yield* reply.segments;
    })();
    const ranges = (name: string, from: string) =>
      callOrThrow(peers, leader, {
        ...call,
        method: "warm.ranges",
        params: { poolBytes: request.poolBytes, name, from },
        errorPrefix: `${leader} sent no key ranges: `,
      });
    const isLagging = () => !(parseInt(node()!.status().mysql.secondsBehind) <= lagSecondsMax);
    const options = { ...this.#context, ...round, primary: { segments, ranges }, isLagging };
    await this.pool.use((pool) => runRound({ ...options, pool }), signal);
    this.#addedBytes = (await readPoolStatus(query)).addedBytes;
  }
}
