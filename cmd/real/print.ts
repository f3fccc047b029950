/** Prints the outcome of a command. */
import type { Outcome } from "../exit.ts";
import { escapeControls, escapeOutput } from "../output/escape.ts";

/** The outcome with its control characters escaped. */
export function escaped({ stdout, stderr }: Pick<Outcome, "stdout" | "stderr">) {
  const colour = !Deno.noColor && Deno.stdout.isTerminal();
  return { stdout: escapeOutput(stdout, colour), stderr: escapeControls(stderr) };
}

/** Writes both texts completely. A closed pipe, as with `| head`, is not an error. */
export function print(outcome: Pick<Outcome, "stdout" | "stderr">): void {
  const { stdout, stderr } = escaped(outcome);
  const encoder = new TextEncoder();
  for (const [stream, text] of [[Deno.stdout, stdout], [Deno.stderr, stderr]] as const) {
    const bytes = encoder.encode(text);
    try {
      for (let done = 0; done < bytes.length;) done += stream.writeSync(bytes.subarray(done));
    } catch (error) {
      if (!(error instanceof Deno.errors.BrokenPipe)) throw error;
    }
  }
}
