/** The outcome of a child process and its description. Separate from process.ts, which does I/O. */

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

/** Completes a sentence that begins with the program's name. */
export function describeEnd(result: ProcessResult): string {
  const ended = result.ended;
  switch (ended.how) {
    case "exit":
      return `exited with code ${ended.code} after ${result.durationMs} ms`;
    case "signal":
      return `was terminated by ${ended.signal} after ${result.durationMs} ms`;
    case "timeout":
      return `was still running after ${ended.afterMs} ms and ${howStopped(ended.forced)}`;
    case "aborted":
      return `was canceled and ${howStopped(ended.forced)}`;
    case "notStarted":
      return `could not be started: ${ended.because}`;
  }
}

function howStopped(forced: boolean): string {
  return forced ? "had to be killed" : "was stopped";
}
