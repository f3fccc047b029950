/** Terminal output: outcomes, streaming with a progress line, and full-screen pages. */
import { writeAllSync } from "../../lib/files.ts";
import { pause } from "../../lib/real_clock.ts";
import type { Outcome } from "../exit.ts";
import { escapeControls, escapeOutput } from "../output/escape.ts";
import type { Pages, Screen } from "../ports.ts";

/** The outcome with its control characters escaped. */
export function escaped({ stdout, stderr }: Pick<Outcome, "stdout" | "stderr">) {
  const color = !Deno.noColor && Deno.stdout.isTerminal();
  return { stdout: escapeOutput(stdout, color), stderr: escapeControls(stderr) };
}

/** Writes both texts completely. A closed pipe, as with `| head`, is not an error. */
export function print(outcome: Pick<Outcome, "stdout" | "stderr">): void {
  const { stdout, stderr } = escaped(outcome);
  writeOut(stdout);
  writeOut(stderr, Deno.stderr);
}

/** Returns false if the reader has closed the pipe. */
export function writeOut(text: string, stream: typeof Deno.stdout = Deno.stdout): boolean {
  const bytes = new TextEncoder().encode(text);
  try {
    writeAllSync(stream, bytes);
    return true;
  } catch (error) {
    if (!(error instanceof Deno.errors.BrokenPipe)) throw error;
    return false;
  }
}

export const stopSignals = ["SIGINT", "SIGTERM", "SIGHUP"] as const;

/** Until the result is disposed of, these signals call `listener` and do not end the process. */
export function onSignals(
  signals: readonly Deno.Signal[],
  listener: (signal: Deno.Signal) => void,
): Disposable {
  const listening = new DisposableStack();
  for (const signal of signals) {
    const call = () => listener(signal);
    Deno.addSignalListener(signal, call);
    listening.defer(() => Deno.removeSignalListener(signal, call));
  }
  return listening;
}

/** Signals that the user wants to quit. Until disposed of, these signals do not end the process. */
class QuitSignal implements Disposable {
  readonly #left = Promise.withResolvers<null>();
  readonly #listening: Disposable;
  #over = false;

  constructor(signals: readonly Deno.Signal[]) {
    this.#listening = onSignals(signals, this.leave);
  }

  get over(): boolean {
    return this.#over;
  }

  readonly leave = (): void => {
    this.#over = true;
    this.#left.resolve(null);
  };

  /** The result of `work`, or null as soon as the user quits. */
  until<Result>(work: Promise<Result>): Promise<Result | null> {
    return this.#over ? this.#left.promise : Promise.race([work, this.#left.promise]);
  }

  [Symbol.dispose](): void {
    this.#listening[Symbol.dispose]();
  }
}

/** Interval between progress lines if the output is not a terminal. */
const plainEveryMs = 10_000;
const clearLine = "\r\x1b[K";

/** Prints to standard output until it is disposed of; Ctrl-C only detaches. */
export function openScreen(): Screen {
  const terminal = Deno.stdout.isTerminal();
  const leaving = new QuitSignal(["SIGINT"]);
  let shown = "";
  let plainAt = -Infinity;
  const clear = () => {
    if (shown !== "") writeOut(clearLine);
    shown = "";
  };
  return {
    line: (text) => {
      clear();
      writeOut(`${escapeControls(text)}\n`);
    },
    progress: (text) => {
      if (terminal) {
        clear();
        shown = escapeControls(text ?? "");
        writeOut(shown);
      } else if (text !== null && performance.now() - plainAt >= plainEveryMs) {
        plainAt = performance.now();
        writeOut(`${escapeControls(text)}\n`);
      }
    },
    get detached() {
      return leaving.over;
    },
    wait: async (ms) => void await leaving.until(pause(ms)),
    [Symbol.dispose]: () => {
      clear();
      leaving[Symbol.dispose]();
    },
  };
}

/** Switches to the alternate screen, hides the cursor and disables line wrapping. */
const enter = "\x1b[?1049h\x1b[?25l\x1b[?7l";
const leave = "\x1b[?7h\x1b[?25h\x1b[?1049l";
const top = "\x1b[H";
const clearToEnd = "\x1b[K";
const clearBelow = "\x1b[J";

/** In raw mode Ctrl-C arrives as a key. Without raw mode, q must be followed by Enter. */
const leavingKeys = new Set(["q", "Q", "\x03"].map((key) => key.charCodeAt(0)));

/**
 * Redraws in place if the terminal supports it, and otherwise appends each page. The terminal is
 * restored on every exit path.
 */
export function openPages(): Pages {
  const terminal = Deno.stdout.isTerminal();
  const drawn = terminal && !["", "dumb"].includes(Deno.env.get("TERM") ?? "");
  const leaving = new QuitSignal(stopSignals);
  const keys = terminal && Deno.stdin.isTerminal();
  if (keys) void readKeys(leaving);
  if (keys && drawn) Deno.stdin.setRaw(true);
  if (drawn) writeOut(enter);
  return {
    show: (outcome) => {
      const page = { ...outcome, ...escaped(outcome) };
      if (!(drawn ? draw(page) : append(page, terminal))) leaving.leave();
    },
    until: (work) => leaving.until(work),
    [Symbol.dispose]: () => {
      if (drawn) writeOut(leave);
      if (keys && drawn) Deno.stdin.setRaw(false);
      leaving[Symbol.dispose]();
    },
  };
}

function append({ stdout, stderr }: Outcome, terminal: boolean): boolean {
  writeOut(stderr, Deno.stderr);
  // When piped, print only the content.
  return writeOut(terminal ? `${stdout}\n` : stdout);
}

/** Overwrites the previous page line by line to avoid flicker. */
function draw({ stdout, stderr }: Outcome): boolean {
  const { rows } = Deno.consoleSize();
  const lines = (stdout + stderr).trimEnd().split("\n");
  const hidden = rows > 0 ? lines.length - rows : 0;
  const shown = hidden > 0
    ? [
      ...lines.slice(0, rows - 1),
      `... ${hidden + 1} more lines; enlarge the terminal to see them`,
    ]
    : lines;
  return writeOut(top + shown.map((line) => line + clearToEnd).join("\n") + clearBelow);
}

async function readKeys(leaving: QuitSignal): Promise<void> {
  const keys = new Uint8Array(16);
  while (!leaving.over) {
    const count = await Deno.stdin.read(keys);
    if (count === null || keys.subarray(0, count).some((key) => leavingKeys.has(key))) {
      leaving.leave();
    }
  }
}
