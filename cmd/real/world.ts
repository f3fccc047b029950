/** The real process environment of a command. */
import type { World } from "../ports.ts";
import { decodeFileText } from "../../agent/base/config/file_text.ts";
import { pause } from "../../lib/real_clock.ts";
import { readSecret } from "./secret_input.ts";
import { executablePath } from "./executable.ts";
import { escapeControls } from "../output/escape.ts";

export function createWorld(version: string): World {
  return {
    workingDirectory: Deno.cwd(),
    executable: executablePath(),
    version,
    get colour() {
      return !Deno.noColor && Deno.stdout.isTerminal();
    },
    get columns() {
      return Deno.stdout.isTerminal() ? Deno.consoleSize().columns || null : null;
    },
    now: () => performance.now(),
    sleep: (ms) => pause(ms),
    date: () => Date.now(),
    report: (line) => {
      Deno.stderr.writeSync(new TextEncoder().encode(`${escapeControls(line)}\n`));
    },
    readSecret: async (source, fileOption) => await readSecret(source, fileOption),
    env: (name) => Deno.env.get(name),
    readText,
  };
}

async function readText(path: string): Promise<string | undefined> {
  try {
    return decodeFileText(await Deno.readFile(path));
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return undefined;
    throw error;
  }
}
