/** Full-screen terminal output for `top` and `--watch`. */
import type { Outcome } from "../exit.ts";
import type { Pages } from "../ports.ts";
import { QuitSignal, writeOut } from "./terminal.ts";
import { escaped } from "./print.ts";

/** Switches to the alternate screen, hides the cursor and disables line wrapping. */
const enter = "\x1b[?1049h\x1b[?25l\x1b[?7l";
const leave = "\x1b[?7h\x1b[?25h\x1b[?1049l";
const top = "\x1b[H";
const clearLine = "\x1b[K";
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
  const leaving = new QuitSignal(["SIGINT", "SIGTERM", "SIGHUP"]);
  const keys = terminal && Deno.stdin.isTerminal();
  if (keys) void readKeys(leaving);
  if (keys && drawn) Deno.stdin.setRaw(true);
  if (drawn) writeOut(enter);
  return {
    show: (outcome) => {
      const page = { ...outcome, ...escaped(outcome) };
      if (!(drawn ? draw(page) : print(page, terminal))) leaving.leave();
    },
    until: (work) => leaving.until(work),
    [Symbol.dispose]: () => {
      if (drawn) writeOut(leave);
      if (keys && drawn) Deno.stdin.setRaw(false);
      leaving[Symbol.dispose]();
    },
  };
}

function print({ stdout, stderr }: Outcome, terminal: boolean): boolean {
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
  return writeOut(top + shown.map((line) => line + clearLine).join("\n") + clearBelow);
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
