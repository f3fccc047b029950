/** Reads the result of one `deno test` process from its output and its JUnit report. */

export interface Skip {
  readonly file: string;
  readonly test: string;
  /** Why, and the command that enables it; empty if the test does not say. */
  readonly reason: string;
}

export interface Result {
  readonly passed: number;
  readonly failed: number;
  /** "setup" only if every failure is a SetupTimeout; null if nothing failed. */
  readonly failure: "safety" | "setup" | "other" | null;
  /** The start of the error messages. */
  readonly errors: string;
  readonly skips: readonly Skip[];
}

const errorsMax = 1_500;
const closingLine = /^(?:ok|FAILED) \| (\d+) passed(?: \([^)]*\))? \| (\d+) failed/gm;
const testCase = /<testcase name="([^"]*)" classname="([^"]*)"[^>]*>([^]*?)<\/testcase>/g;
const entities: Readonly<Record<string, string>> = {
  lt: "<",
  gt: ">",
  amp: "&",
  quot: '"',
  apos: "'",
};

/** A process that fails without naming a test, or succeeds without running one, counts as one failure. */
export function readResult(output: string, junit: string, success: boolean): Result {
  const [, passed = 0, failed = 0] = [...output.matchAll(closingLine)].at(-1)?.map(Number) ?? [];
  const cases = [...junit.matchAll(testCase)].map(([, name = "", file = "", body = ""]) => {
    return { name: unescape(name), file: unescape(file).replace(/^\.\//, ""), body };
  });
  const skips = cases.filter(({ body }) => body.includes("<skipped")).map(({ name, file }) => {
    const [, test = name, reason = ""] = /^(.*) \(left out: (.*)\)$/s.exec(name) ?? [];
    return { file, test, reason };
  });
  if (success && passed + skips.length > 0) {
    return { passed, failed: 0, failure: null, errors: "", skips };
  }
  const unexplained = success ? "No test ran." : "The process ended without reporting a failure.";
  const errors = output.split(/^ ERRORS $/m)[1]?.trim() ??
    `${unexplained}\n${output.trim().slice(-errorsMax / 2)}`;
  const failure = classify(output, cases.map(({ body }) => body));
  const counts = { passed, failed: Math.max(1, failed) };
  return { ...counts, failure, errors: errors.slice(0, errorsMax), skips };
}

function classify(output: string, bodies: readonly string[]): Result["failure"] {
  if (/\bSafetyError: /.test(output)) return "safety";
  // A test whose step failed has no error of its own.
  const own = bodies.filter((body) =>
    /<failure|<error/.test(body) && !/<failure message="\d+ test steps? failed"/.test(body)
  );
  const timeouts = own.filter((body) => body.includes('<failure message="Uncaught SetupTimeout: '));
  const onlyTimeouts = timeouts.length > 0 && timeouts.length === own.length;
  return onlyTimeouts && !output.includes("(uncaught error)") ? "setup" : "other";
}

function unescape(text: string): string {
  return text.replace(/&(\w+);/g, (whole, name: string) => entities[name] ?? whole);
}
