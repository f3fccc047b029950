/** The last lines of a run: times, skips, retries, failures and the totals. */
import { whyOnlyInAll } from "../live/support/thorough.ts";
import type { Cost } from "./costs.ts";
import type { Result, Skip } from "./result.ts";
import type { Suite } from "./suite.ts";
import { describeFailure, type KeptFailure } from "./failures.ts";

const fullSuite = "Longer suite: make test-all (every fault, variant and MySQL series)";
const longerSuites: Readonly<Record<Suite, readonly string[]>> = {
  "test": ["Longer suites: make test-integration (faults, browser, S3, HAProxy), make test-all"],
  "test-integration": [fullSuite],
  "gate": [fullSuite],
  "test-changed": [],
  "test-all": [],
};

/** The result of a job, as it is stored for a resumed run. */
export interface Report extends Result, Cost {
  readonly name: string;
  readonly logPath: string;
  /** The set-up timeout of the first attempt; null without a second attempt. */
  readonly retried: string | null;
  /** True if an earlier run produced it. */
  readonly resumed: boolean;
}

export interface Run {
  readonly reports: readonly Report[];
  /** The failures of these jobs in earlier runs. */
  readonly earlier: readonly KeptFailure[];
  readonly suite: Suite;
  readonly seconds: number;
  /** In CI an unexpected skip is a failure. */
  readonly ci: boolean;
}

/** A skip that this machine caused, as opposed to a test that is reserved for `make test-all`. */
export function isUnexpected({ reason }: Skip): boolean {
  return reason !== whyOnlyInAll;
}

export function summarize(run: Run): { readonly text: string; readonly success: boolean } {
  const { reports, suite, seconds, ci } = run;
  const skips = reports.flatMap((report) => report.skips);
  const unexpected = skips.filter(isUnexpected);
  const refused = ci ? unexpected.length : 0;
  const passed = reports.reduce((sum, report) => sum + report.passed, 0);
  const failed = reports.reduce((sum, report) => sum + report.failed, refused);
  const retried = reports.filter((report) => report.retried !== null);
  const longestFirst = reports.toSorted((left, right) => right.seconds - left.seconds);
  const sections = [
    [" Elapsed     CPU", ...longestFirst.map(timeLine)],
    skipLines(skips.filter((skip) => !isUnexpected(skip))),
    skipLines(unexpected),
    run.earlier.filter(({ isCurrent }) => isCurrent).map(describeFailure),
    retried.map(({ name, retried }) => `RETRIED once: ${name}\n  ${retried}`),
    ...reports.filter(({ failure }) => failure !== null).map(failureLines),
    refused === 0 ? [] : [`FAILED: ${refused} unexpected skips, which CI does not allow`],
    [
      ...longerSuites[suite],
      `${seconds} s, ${retried.length} retries, ${unexpected.length} unexpected skips`,
      `${passed} passed, ${failed} failed, ${skips.length} skipped`,
    ],
  ];
  const text = sections.filter((lines) => lines.length > 0).map((lines) => lines.join("\n"));
  return { text: text.join("\n\n"), success: failed === 0 && passed > 0 };
}

function timeLine({ name, seconds, cpuSeconds, resumed }: Report): string {
  const times = [seconds, cpuSeconds].map((value) => `${value} s`.padStart(8)).join("");
  return `${times}  ${name}${resumed ? " (from an earlier run)" : ""}`;
}

function skipLines(skips: readonly Skip[]): readonly string[] {
  return [...Map.groupBy(skips, ({ reason }) => reason)].flatMap(([reason, group]) => [
    `SKIPPED: ${explain(reason)}`,
    ...group.map(({ file, test }) => `  ${file}: ${test}`),
  ]);
}

function explain(reason: string): string {
  if (reason.includes("run: ")) return reason;
  return `${reason || "no reason given"}; run: make test-all, as root on a Debian 12 or 13 machine`;
}

function failureLines({ name, failure, errors, logPath }: Report): readonly string[] {
  const title = failure === "safety" ? "SAFETY FAILURE" : "FAILED";
  return [`${title}: ${name} (log: ${logPath})`, errors];
}
