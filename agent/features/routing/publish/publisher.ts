/**
 * Runs `[publish] command` on the leader, to point a DNS name or a cloud address at its server. The
 * command starts with the promotion and never delays or ends it. It is retried until it succeeds,
 * and then repeated, because a request of a former leader may still have been in transit.
 */
import { backoffMs } from "../../../../lib/backoff.ts";
import { messageOf } from "../../../../lib/text.ts";
import type { PublishStatus } from "../../../schemas/status.ts";
import type { Context } from "../../context.ts";
import type { Mandate } from "./mandate.ts";
import { failedCheck } from "../../../diagnosis/registry/finding.ts";

export interface PublishRun {
  readonly command: string;
  readonly timeoutMs: number;
  readonly environment: Readonly<Record<string, string>>;
  /** The command must not run longer than this, unless a later call returns more. */
  readonly leaseLeftMs: () => number;
  /** Kills the command and its children synchronously. */
  readonly signal: AbortSignal;
}

export interface PublisherOptions
  extends Pick<Context, "config" | "reportFindings" | "clock" | "log"> {
  /** Null unless this node should be the published one. */
  readonly mandate: () => Mandate | null;
  readonly environment: (term: number) => Readonly<Record<string, string>>;
  /** Resolves to null on success, otherwise to the reason. */
  readonly run: (run: PublishRun) => Promise<string | null>;
}

/** Cloud APIs limit the rate of requests. */
const retry = { firstMs: 500, maxMs: 15_000 };
const firstRepeatMs = 5_000;

/** The attempts for one term and one command. */
interface Series {
  readonly term: number;
  readonly command: string;
  readonly startedAt: number;
  readonly ended: AbortController;
  running: boolean;
  nextAt: number;
  successes: number;
  /** Failures since the last success. */
  failures: number;
  error: string | null;
  tookMs: number | null;
}

export class Publisher {
  readonly #options: PublisherOptions;
  #series: Series | null = null;
  #failuresTotal = 0;

  constructor(options: PublisherOptions) {
    this.#options = options;
  }

  /** Null unless this node is publishing its address. */
  get status(): PublishStatus | null {
    if (this.#series === null) return null;
    const { term, error, tookMs } = this.#series;
    return { state: stateOf(this.#series), term, error, tookMs, failures: this.#failuresTotal };
  }

  /** The note for the status message. A failure is a health warning instead. */
  get note(): string | null {
    return this.status?.state === "pending" ? "its address is being published" : null;
  }

  /**
   * Must be called after every Raft event and before its effects, so that the command is dead before
   * another node learns of a resignation. A leader's heartbeats make these calls frequent enough to
   * serve as the timer.
   */
  update(): void {
    const { clock, config, mandate } = this.#options;
    const { command } = config.publish;
    const current = command === null ? null : mandate();
    if (this.#series?.term !== current?.term || this.#series?.command !== command) this.stop();
    if (current === null || command === null) return;
    const now = clock.now();
    const series = this.#series ??= newSeries(current.term, command, now);
    if (!series.running && now >= series.nextAt && now < current.leaseEndsAt) {
      void this.#attempt(series);
    }
  }

  /** Kills a running command. */
  stop(): void {
    if (this.#series === null) return;
    this.#series.ended.abort();
    this.#series = null;
    this.#options.reportFindings("publish", []);
  }

  async #attempt(series: Series): Promise<void> {
    const { clock, config, mandate, environment, run } = this.#options;
    const { term, command, ended: { signal } } = series;
    const leaseLeftMs = () => {
      const current = mandate();
      return current?.term === term ? current.leaseEndsAt - clock.now() : 0;
    };
    series.running = true;
    const { timeoutMs } = config.publish;
    const error = await run({
      command,
      timeoutMs,
      environment: environment(term),
      leaseLeftMs,
      signal,
    })
      .catch(messageOf);
    series.running = false;
    if (signal.aborted) return;
    if (error === null) this.#succeeded(series);
    else this.#failed(series, error);
  }

  #succeeded(series: Series): void {
    const { clock, log, config, reportFindings } = this.#options;
    if (series.tookMs === null || series.error !== null) {
      log.write("info", "Published the address of the primary", { term: series.term });
    }
    const { intervalMs } = config.publish;
    const repeatMs = backoffMs({ firstMs: firstRepeatMs, maxMs: intervalMs }, series.successes++);
    series.nextAt = intervalMs === 0 ? Infinity : clock.now() + repeatMs;
    series.tookMs ??= Math.round(clock.now() - series.startedAt);
    series.failures = 0;
    series.error = null;
    reportFindings("publish", []);
  }

  #failed(series: Series, error: string): void {
    const { clock, reportFindings } = this.#options;
    series.nextAt = clock.now() + backoffMs(retry, series.failures++);
    series.error = error;
    this.#failuresTotal++;
    const message = `clients may not find this primary, because publish.command failed: ${error}`;
    reportFindings("publish", [failedCheck("publish_failed", message)]);
  }
}

function stateOf({ error, tookMs }: Series): PublishStatus["state"] {
  if (error !== null) return "failing";
  return tookMs === null ? "pending" : "published";
}

function newSeries(term: number, command: string, now: number): Series {
  const counts = { successes: 0, failures: 0, error: null, tookMs: null };
  const ended = new AbortController();
  return { term, command, startedAt: now, ended, running: false, nextAt: now, ...counts };
}
