/**
 * An ip(8) that stays and reads one renewal after the other: to start a process five times a second would cost
 * an idle leader more than a third of all that it needs. It acts only when it is told to, and ends with its agent.
 */
import { endFromStatus, type ProcessEnd, type ProcessResult } from "../../lib/process.ts";
import { after } from "../../lib/real_clock.ts";
import type { VipConfig } from "../config/config_shape.ts";
import { addLines, batchCommand, type Command, receiptLine } from "./vip_commands.ts";

/** It keeps 10 kB of each for ever. */
const renewalsMax = 150;

interface Limits {
  readonly deadlineMs: number;
  readonly signal: AbortSignal;
}

/** One for each address. While it is not ready, renewals are left to a command of their own. */
export class IpBatch {
  readonly #vip: VipConfig;
  readonly #command: Command;
  #batch: Batch | null = null;
  #renewals = 0;

  /** `before` are words in front of the command, for a test that is not in the host. */
  constructor(vip: VipConfig, before: Command = []) {
    this.#vip = vip;
    this.#command = [...before, ...batchCommand(vip.address)];
  }

  /** Gets ready for the next renewals, unless it is. */
  standBy(): void {
    if (this.#batch?.runs === true && this.#renewals < renewalsMax) return;
    this.end();
    try {
      this.#batch = new Batch(this.#command, receiptLine(this.#vip));
    } catch {
      // The next renewal meets the same, and says it.
    }
  }

  /** Adds the address or lengthens its life; null, and nothing was tried, while it is not ready. */
  add(leaseMs: number, limits: Limits): Promise<ProcessResult> | null {
    if (this.#batch?.idle !== true) return null;
    this.#renewals++;
    return this.#batch.tell(addLines({ ...this.#vip, leaseMs }), limits);
  }

  end(): void {
    this.#batch?.kill();
    this.#batch = null;
    this.#renewals = 0;
  }
}

/** One process. It answers the receipt with one line, and ends at the first instruction that fails. */
class Batch {
  readonly #command: Command;
  readonly #receipt: string;
  readonly #child: Deno.ChildProcess;
  readonly #words: WritableStreamDefaultWriter<Uint8Array>;
  /** Hears the next receipt, or the end; null while none is awaited. */
  #awaits: ((ended: ProcessEnd, said: string) => void) | null = () => {};
  #runs = true;

  constructor(command: Command, receipt: string) {
    const [program = "", ...args] = command;
    const streams = { stdin: "piped", stdout: "piped", stderr: "piped" } as const;
    this.#command = command;
    this.#receipt = receipt;
    this.#child = new Deno.Command(program, { args, env: { LC_ALL: "C" }, ...streams }).spawn();
    this.#words = this.#child.stdin.getWriter();
    void this.#listen();
    // One that keeps its answers back until its end is never used.
    this.#write([]);
  }

  get runs(): boolean {
    return this.#runs;
  }

  get idle(): boolean {
    return this.#runs && this.#awaits === null;
  }

  /** Ends as a command of these lines would: what is late or no longer wanted is killed, and seen to end. */
  async tell(lines: readonly string[], { deadlineMs, signal }: Limits): Promise<ProcessResult> {
    const startedAt = performance.now();
    const { promise, resolve } = Promise.withResolvers<readonly [ProcessEnd, string]>();
    let stopped: ProcessEnd | null = null;
    const stop = (how: ProcessEnd) => () => {
      stopped ??= how;
      this.kill();
    };
    const abort = stop({ how: "aborted", forced: true });
    const late = stop({ how: "timeout", afterMs: deadlineMs, forced: true });
    const cancel = after(deadlineMs, late);
    signal.addEventListener("abort", abort, { once: true });
    this.#awaits = (...heard) => resolve(heard);
    if (signal.aborted) abort();
    else this.#write(lines);
    const [ended, stderrTail] = await promise;
    cancel();
    signal.removeEventListener("abort", abort);
    const durationMs = Math.round(performance.now() - startedAt);
    const output = { stdoutTail: "", stdoutCut: false, stderrTail };
    return { command: this.#command, ended: stopped ?? ended, durationMs, ...output };
  }

  kill(): void {
    this.#runs = false;
    try {
      this.#child.kill("SIGKILL");
    } catch {
      // It has ended by itself.
    }
    this.#words.close().catch(() => {});
  }

  #write(lines: readonly string[]): void {
    const text = [...lines, this.#receipt, ""].join("\n");
    // Where it has ended, that is heard.
    this.#words.write(new TextEncoder().encode(text)).catch(() => {});
  }

  async #listen(): Promise<void> {
    const errors = new Response(this.#child.stderr).text();
    const status = this.#child.status.finally(() => this.#runs = false);
    for await (const bytes of this.#child.stdout) {
      if (bytes.includes(0x0a)) this.#heard({ how: "exit", code: 0 }, "");
    }
    const ended = endFromStatus(await status);
    this.kill();
    this.#heard(ended, await errors);
  }

  #heard(ended: ProcessEnd, said: string): void {
    const awaits = this.#awaits;
    this.#awaits = null;
    awaits?.(ended, said);
  }
}
