/**
 * Shared by the rebuild benchmarks: the test data, the measurements during a copy, and the results
 * table.
 */
import { type Ledger, longestGap, median } from "../lab/ledger.ts";
import { count, parse } from "../mysql/gtid.ts";
import type { Connection } from "../mysql/client/client.ts";
import { pause } from "../lib/real_clock.ts";

const statementMs = 600_000;
const calmMs = 10_000;
const rowBytes = 1 << 20;
const rowsAtOnce = 16;

/** How long one copy took. */
export interface Timed {
  /** Time until the new replica has caught up. Default: the total time. */
  readonly seconds?: number | undefined;
  /** Time for the data transfer alone, if known. */
  readonly copySeconds: number | null;
}

interface Measured extends Timed {
  readonly what: string;
  readonly seconds: number;
  /** Time until the command or the manual procedure has finished completely. */
  readonly allSeconds: number;
  readonly writesPerSecond: number;
  /** Transactions that the donor, a replica, applied. */
  readonly donorPerSecond: number;
  readonly longestGapMs: number;
}

export interface CopyBenchOptions {
  readonly ledger: Ledger;
  /** The GTID set that the donor has executed. */
  readonly donorExecuted: () => Promise<string>;
  /** Receives each result row as soon as it is measured. */
  readonly tell: (sentence: string) => void;
}

/** Incompressible rows, so that disk or network compression cannot skew the results. */
export async function fill(leader: Connection, gigabytes: number): Promise<void> {
  const query = (sql: string) => leader.query(sql, { deadlineMs: statementMs });
  await query("CREATE DATABASE bench");
  await query("CREATE TABLE bench.big (id INT AUTO_INCREMENT PRIMARY KEY, filling LONGBLOB)");
  const rows = Math.ceil(gigabytes * 1024 ** 3 / rowBytes);
  const row = `(REPEAT(RANDOM_BYTES(1024), ${rowBytes / 1024}))`;
  for (let done = 0; done < rows; done += rowsAtOnce) {
    await query(`INSERT INTO bench.big (filling) VALUES ${Array(rowsAtOnce).fill(row).join(",")}`);
  }
}

/** Measures copy methods one after the other. */
export class CopyBench {
  readonly #options: CopyBenchOptions;
  readonly #results: Measured[] = [];

  constructor(options: CopyBenchOptions) {
    this.#options = options;
  }

  /** The write rate without a copy in progress. */
  calm(): Promise<void> {
    return this.measure("baseline", async () => {
      await pause(calmMs);
      return { copySeconds: null };
    });
  }

  async measure(what: string, work: () => Promise<Timed>): Promise<void> {
    const { ledger: { acknowledged }, donorExecuted, tell } = this.#options;
    const before = count(parse(await donorExecuted()));
    const fromAt = performance.now();
    const timed = await work();
    const untilAt = performance.now();
    const applied = Number(count(parse(await donorExecuted())) - before);
    const during = acknowledged.filter(({ at }) => at > fromAt && at <= untilAt).length;
    const allSeconds = (untilAt - fromAt) / 1_000;
    const measured: Measured = {
      what,
      seconds: timed.seconds ?? allSeconds,
      allSeconds,
      copySeconds: timed.copySeconds,
      writesPerSecond: during / allSeconds,
      donorPerSecond: applied / allSeconds,
      longestGapMs: longestGap(acknowledged, { fromAt, untilAt }).ms,
    };
    this.#results.push(measured);
    tell(rowOf(measured));
  }

  /** The results table and the ratio between the methods. */
  report(): readonly string[] {
    const seconds = (what: string) =>
      median(this.#results.filter((one) => one.what === what).map((one) => one.seconds));
    const times = (seconds("rebuildme") / seconds("by hand")).toFixed(2);
    return [
      "| method | caught up, s | total, s | transfer, s | writes/s | donor applies/s | longest write stall |",
      "| --- | ---: | ---: | ---: | ---: | ---: | ---: |",
      ...this.#results.map(rowOf),
      `rebuildme takes ${times} times as long as the manual procedure to catch up (medians)`,
    ];
  }
}

function rowOf(measured: Measured): string {
  const { what, seconds, allSeconds, copySeconds, writesPerSecond, donorPerSecond, longestGapMs } =
    measured;
  const copy = copySeconds === null ? "" : copySeconds.toFixed(1);
  const rates = `${Math.round(writesPerSecond)} | ${Math.round(donorPerSecond)}`;
  const silence = `${Math.round(longestGapMs)} ms`;
  const times = `${seconds.toFixed(1)} | ${allSeconds.toFixed(1)} | ${copy}`;
  return `| ${what} | ${times} | ${rates} | ${silence} |`;
}

/** Duration of the copy step in seconds, from the command's output. */
export function copiedIn(output: string): number | null {
  const copied = /^Copied .* in ([\d.]+) s/m.exec(output)?.[1];
  return copied === undefined ? null : Number(copied);
}

/** Time until the rebuilt replica had caught up. Removing the old data comes after that. */
export function caughtUpAfter(lines: readonly TimedLine[]): number | undefined {
  const until = lines.find(({ sentence }) => sentence.startsWith("Caught up"));
  return until?.seconds;
}

export interface TimedLine {
  readonly sentence: string;
  /** Since the first line of the job. */
  readonly seconds: number;
}

/** The latest job's messages, from its agent's log. */
export function timeline(logPath: string): readonly TimedLine[] {
  const lines = Deno.readTextFileSync(logPath).split("\n").filter((line) => /"job":/.test(line))
    .map((line) => JSON.parse(line) as { time: string; sentence: string; job: number });
  const newest = lines.filter(({ job }) => job === lines.at(-1)?.job);
  const beganAt = Date.parse(newest[0]?.time ?? "");
  return newest.map(({ time, sentence }) => ({
    sentence,
    seconds: (Date.parse(time) - beganAt) / 1_000,
  }));
}

/** Prefixes each line with the time since the previous one. */
export function formatTimeline(lines: readonly TimedLine[]): readonly string[] {
  return lines.map(({ sentence, seconds }, index) => {
    const since = seconds - (lines[index - 1]?.seconds ?? 0);
    return `${since.toFixed(2).padStart(8)} s  ${sentence}`;
  });
}
