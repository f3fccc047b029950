/**
 * Keeps the agent's recent log lines in memory for `xenon cluster log`. The buffer is limited both
 * in lines and in characters.
 */
import type { RpcMethods } from "../../../schemas/rpc.ts";
import { serve } from "../../../transport/rpc/serve.ts";
import type { KeptLine, LogPage } from "../../../schemas/node.ts";

const linesMax = 4000;
const charactersMax = 1 << 20;
/** Well below the reply size limit, to allow for JSON escapes. */
const pageCharactersMax = 400_000;

/** Keeps lines in the order in which they were written. */
export class LogRing {
  #lines: KeptLine[] = [];
  #first = 0;
  #characters = 0;
  #forgotBefore: string | null = null;

  /** Adds a line and drops the oldest ones that no longer fit. */
  keep(line: KeptLine): void {
    this.#lines.push(line);
    this.#characters += line.line.length;
    while (this.#lines.length - this.#first > linesMax || this.#characters > charactersMax) {
      this.#characters -= this.#lines[this.#first]?.line.length ?? 0;
      this.#first++;
      this.#forgotBefore = this.#lines[this.#first]?.time ?? null;
    }
    // Compact the array only occasionally.
    if (this.#first > linesMax) {
      this.#lines = this.#lines.slice(this.#first);
      this.#first = 0;
    }
  }

  /** The lines in an inclusive time range. If there are too many, returns the newest. */
  page(span: { readonly since: string; readonly until: string }): Omit<LogPage, "now"> {
    const lines: KeptLine[] = [];
    let forgotBefore = this.#forgotBefore;
    let characters = 0;
    for (let at = this.#lines.length - 1; at >= this.#first; at--) {
      const line = this.#lines[at];
      // The times may be out of order if the clock was set back.
      if (line === undefined || line.time > span.until || line.time < span.since) continue;
      characters += line.line.length;
      if (characters > pageCharactersMax) {
        forgotBefore = lines.at(-1)?.time ?? null;
        break;
      }
      lines.push(line);
    }
    if (forgotBefore !== null && forgotBefore <= span.since) forgotBefore = null;
    return { lines: lines.reverse(), forgotBefore };
  }
}

/** Serves `node.log`. `now` returns the wall clock in ISO 8601. */
export function logMethods(ring: LogRing, now: () => string): RpcMethods {
  return serve({ "node.log": (span) => ({ ...ring.page(span), now: now() }) });
}

/** Parses a log file in text format, skipping lines without a timestamp. */
export function parseLogLines(text: string): readonly KeptLine[] {
  return text.split("\n").flatMap((line) => {
    const time = /^(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z) \[/.exec(line)?.[1];
    return time === undefined ? [] : [{ time, line }];
  });
}
