/** Servers of the older MySQL series. */
import { run, succeeded } from "../../../lib/process.ts";
import { skippable } from "../../programs.ts";
import { whyNotNow } from "./thorough.ts";

export type Series = "5.7" | "8.0" | "8.4";

const script = new URL("../../../packaging/fetch_series.sh", import.meta.url).pathname;
const fetchMs = 600_000;

/** Of the older series the gate runs only 8.0. A file that is started with `deno test` runs them all. */
function whyNotInGate(series: readonly Series[]): string | null {
  return Deno.env.has("XENON_TEST_RUNNER") && series.some((one) => one !== "8.0")
    ? whyNotNow
    : null;
}

/**
 * Runs a test with the mysqld of each series. If a series is unavailable, or `later` gives a
 * reason, the test is skipped with that reason in its name.
 */
export async function testWithSeries(
  name: string,
  { series, later = whyNotInGate(series) }: {
    readonly series: readonly Series[];
    readonly later?: string | null;
  },
  fn: (test: Deno.TestContext, mysqlds: readonly string[]) => Promise<void>,
): Promise<void> {
  const mysqlds: string[] = [];
  const reasons: string[] = later === null ? [] : [later];
  for (const one of later === null ? series : []) {
    const result = await run([script, one], { deadlineMs: fetchMs });
    const path = result.stdoutTail.trim();
    if (succeeded(result) && path !== "") mysqlds.push(path);
    else reasons.push(result.stderrTail.trim());
  }
  Deno.test({
    ...skippable(name, reasons.length === 0 ? null : reasons.join("; ")),
    fn: (test) => fn(test, mysqlds),
  });
}
