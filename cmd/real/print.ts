/** Prints the outcome of a command. */
import type { Outcome } from "../exit.ts";

/** Writes both texts completely. A closed pipe, as with `| head`, is not an error. */
export function print({ stdout, stderr }: Pick<Outcome, "stdout" | "stderr">): void {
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
