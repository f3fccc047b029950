/** What the benchmarks share for timing writes and printing results. */
import { writeAllSync } from "../lib/files.ts";
import { checkoutCommit } from "../tests/lab/checkout.ts";
import { type Ledger, median } from "../sandbox/ledger.ts";
import { pause } from "../lib/real_clock.ts";
import { versionOf } from "../mysql/server/server.ts";

const writeMs = 60_000;
const pollMs = 15;

/** Waits until a write that was sent after this call is acknowledged, and returns the time. */
export async function nextWrite(ledger: Ledger): Promise<number> {
  const fromAt = performance.now();
  while ((ledger.acknowledged.at(-1)?.sentAt ?? -Infinity) < fromAt) {
    if (performance.now() - fromAt > writeMs) throw new Error("No server accepts writes");
    await pause(pollMs);
  }
  return performance.now();
}

export async function conditions(mysqld: string, parameters: string): Promise<string> {
  const { major, minor, patch } = await versionOf(mysqld);
  const date = new Date().toISOString().slice(0, 10);
  return `Conditions: ${date}, commit ${await checkoutCommit()}, MySQL ${major}.${minor}.${patch}, ` +
    `${parameters}, ${navigator.hardwareConcurrency} cores, ` +
    `load average ${Deno.loadavg()[0]?.toFixed(1)}`;
}

export function positiveInteger(flag: string, text: string): number {
  if (/^[1-9]\d*$/.test(text)) return Number(text);
  throw new RangeError(`${flag} must be a positive whole number, found "${text}"`);
}

export function medianAndMax(list: readonly number[]): string {
  return `${Math.round(median(list))} (${Math.round(Math.max(...list))})`;
}

/** A Markdown table. */
export function table(
  columns: readonly string[],
  rows: readonly (readonly (string | number)[])[],
): string {
  return [columns, columns.map(() => "---"), ...rows].map((row) => `| ${row.join(" | ")} |`)
    .join("\n");
}

export function print(line: string): void {
  const bytes = new TextEncoder().encode(`${line}\n`);
  writeAllSync(Deno.stdout, bytes);
}
