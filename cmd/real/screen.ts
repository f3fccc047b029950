/** Streaming terminal output with a progress line. */
import type { Screen } from "../ports.ts";
import { pause } from "../../lib/real_clock.ts";
import { QuitSignal, writeOut } from "./terminal.ts";
import { escapeControls } from "../output/escape.ts";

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
