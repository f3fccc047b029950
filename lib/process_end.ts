/** How a child process ended, in words. Pure. */

/** How a child process ended, with the last of what it said. */
export interface ProcessResult {
  readonly command: readonly string[];
  readonly ended: ProcessEnd;
  readonly durationMs: number;
  /** The last part of its standard output; all of it unless `stdoutCut` is true. */
  readonly stdoutTail: string;
  readonly stdoutCut: boolean;
  readonly stderrTail: string;
}

export type ProcessEnd =
  | { readonly how: "exit"; readonly code: number }
  | { readonly how: "signal"; readonly signal: Deno.Signal }
  | { readonly how: "timeout"; readonly afterMs: number; readonly forced: boolean }
  | { readonly how: "aborted"; readonly forced: boolean }
  | { readonly how: "notStarted"; readonly because: string };

/** The rest of a sentence that begins with the name of the program. */
export function describeEnd(result: ProcessResult): string {
  const ended = result.ended;
  switch (ended.how) {
    case "exit":
      return `ended with exit code ${ended.code} after ${result.durationMs} ms`;
    case "signal":
      return `was ended by ${ended.signal} after ${result.durationMs} ms`;
    case "timeout":
      return `was still running after ${ended.afterMs} ms and ${stopWord(ended.forced)}`;
    case "aborted":
      return `was no longer wanted and ${stopWord(ended.forced)}`;
    case "notStarted":
      return `could not be started as ${ended.because}`;
  }
}

function stopWord(forced: boolean): string {
  return forced ? "had to be killed" : "was stopped";
}
