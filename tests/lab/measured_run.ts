/** Runs xenon with the heap limit of the executable, and measures its time and memory. */
import { text } from "node:stream/consumers";
import { stopwatch } from "../../lib/real_clock.ts";
import { program } from "./checkout.ts";

export interface Measured {
  /** Null if it was ended at `until`. */
  readonly code: number | null;
  /** Standard output, and then standard error. */
  readonly output: string;
  readonly seconds: number;
  /** Resident memory, also outside the heap. */
  readonly peakMb: number;
}

interface MeasureOptions {
  /** Standard input stays open afterwards. */
  readonly stdin?: string;
  /** Ends the process once a line of its output matches. */
  readonly until?: RegExp;
}

const deadlineMs = 1_800_000;
const sampleEveryMs = 50;

export async function runMeasured(
  args: readonly string[],
  { stdin = "", until }: MeasureOptions = {},
): Promise<Measured> {
  const [command = "", ...rest] = [...program, ...args];
  const elapsed = stopwatch();
  const io = { stdin: "piped", stdout: "piped", stderr: "piped" } as const;
  const stop = new AbortController();
  const child = new Deno.Command(command, { args: rest, ...io, signal: stop.signal }).spawn();
  const deadline = setTimeout(() => stop.abort(), deadlineMs);
  let peakMb = 0;
  const sampler = setInterval(() => peakMb = peakMbOf(child.pid) || peakMb, sampleEveryMs);
  const input = child.stdin.getWriter();
  await input.write(new TextEncoder().encode(stdin));
  let isStopped = false;
  async function* watched(stream: ReadableStream<Uint8Array<ArrayBuffer>>) {
    let line = "";
    for await (const chunk of stream.pipeThrough(new TextDecoderStream())) {
      yield chunk;
      const lines = (line + chunk).split("\n");
      line = lines.pop()!;
      if (isStopped || !lines.some((one) => until?.test(one))) continue;
      isStopped = true;
      peakMb = peakMbOf(child.pid) || peakMb;
      stop.abort();
    }
  }
  const outputs = await Promise.all([child.stdout, child.stderr].map((one) => text(watched(one))));
  const { code } = await child.status;
  clearInterval(sampler);
  clearTimeout(deadline);
  await input.abort();
  return {
    code: isStopped ? null : code,
    output: outputs.join(""),
    seconds: elapsed() / 1_000,
    peakMb,
  };
}

/** 0 once the process has ended. */
function peakMbOf(pid: number): number {
  try {
    const status = Deno.readTextFileSync(`/proc/${pid}/status`);
    return Math.round(Number(/^VmHWM:\s*(\d+)/m.exec(status)?.[1] ?? 0) / 1_024);
  } catch {
    return 0;
  }
}
