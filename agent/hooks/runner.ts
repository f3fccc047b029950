/**
 * The operator's commands at a change of leadership, as in the original: a text for the shell, from
 * the configuration only. Nothing is pasted into it; facts go in as environment variables.
 */
import { describeEnd, type ProcessResult } from "../../lib/process_end.ts";
import { run, succeeded } from "../../lib/process.ts";
import type { Hooks } from "../ports.ts";

export interface HookSettings {
  /** Null for none. */
  readonly start: string | null;
  readonly stop: string | null;
  readonly limitMs: number;
  /** Those that may say no, and the most that one may take. */
  readonly checks: { readonly leader: string | null; readonly handover: string | null };
  readonly checkMs: number;
}

/** Writes may be away until a check has ended. */
const checkTermMs = 300;

/** Runs the commands with a limit; an exit code other than 0 is an error that quotes the output. */
export function createHooks(settings: () => HookSettings): Hooks {
  return {
    check: async (about, environment, scope) => {
      const { checks: { [about]: text }, checkMs: limitMs } = settings();
      if (text === null) return null;
      const result = await shell(text, { environment, limitMs, termMs: checkTermMs, scope });
      return succeeded(result) ? null : lastWords(result);
    },
    leaderStart: async (environment, scope) => {
      const { start, limitMs } = settings();
      if (start !== null) {
        await command("leader-start-command", start, { environment, limitMs, scope });
      }
    },
    leaderStop: async (environment) => {
      const { stop, limitMs } = settings();
      if (stop !== null) await command("leader-stop-command", stop, { environment, limitMs });
    },
  };
}

interface How {
  readonly environment: Readonly<Record<string, string>>;
  readonly limitMs: number;
  /** How long it may take to stop when it is told to. */
  readonly termMs?: number;
  readonly scope?: { readonly signal: AbortSignal } | undefined;
}

async function command(name: string, text: string, how: How): Promise<void> {
  const result = await shell(text, how);
  if (!succeeded(result)) throw new Error(`The ${name} failed: ${lastWords(result)}`);
}

async function shell(
  text: string,
  { environment, limitMs, termMs, scope }: How,
): Promise<ProcessResult> {
  let group = 0;
  const result = await run(["bash", "-c", text], {
    deadlineMs: limitMs,
    env: environment,
    ownSession: true,
    stderrBytesMax: outputBytesMax,
    onStart: (pid) => void (group = pid),
    ...(termMs === undefined ? {} : { termMs }),
    ...(scope === undefined ? {} : { signal: scope.signal }),
  });
  const { how } = result.ended;
  if (how === "timeout" || how === "aborted") endGroup(group);
  return result;
}

/** What a command started may have ignored the signal that ended the shell. */
function endGroup(group: number): void {
  try {
    Deno.kill(-group, "SIGKILL");
  } catch {
    // Nobody is left of it.
  }
}

const wordsCharactersMax = 200;

/** More than the longest command, so that no line which quotes it loses its beginning. */
const outputBytesMax = 65_536;

/** Words of a shell may quote the command: "bash: ...", "check: line 3: ...", "/a/check: Zeile 3: ...", "+ ...". */
const shellWords = /^(\S*\/)?(ba|da)?sh: |^\S+: (\S+: )?line \d+: |^\S*\/\S*: \S+ \d+ ?: |^\++ /;

/** For a status that others read too: never the command itself, which may hold a secret. */
function lastWords(result: ProcessResult): string {
  const { stderrTail, stdoutTail, ended } = result;
  const how = ended.how === "exit" ? `exit code ${ended.code}` : `it ${describeEnd(result)}`;
  const lines = [stdoutTail, stderrTail].flatMap((text) => text.split("\n"))
    .map((line) => line.replaceAll(/\p{Cc}/gu, " ").trim()).filter((line) => line !== "");
  const line = lines.findLast((line) => !shellWords.test(line));
  if (line !== undefined) return `${line.slice(0, wordsCharactersMax)} (${how})`;
  return lines.length === 0 ? how : `it gave no reason of its own: try it by hand (${how})`;
}
