/** Captures the stack traces of the local mysqld with whichever tool is installed. */
import { openServer, readServerLocation } from "../../agent/features/mysql/server/server.ts";
import { describeResult, run, succeeded } from "../../lib/process.ts";
import { CommandError } from "../exit.ts";
import type { FoundConfig, Stacks } from "../ports.ts";
import { readConfig } from "../lookup.ts";

/** The server may be frozen for this long. */
const limitMs = 10_000;
const termMs = 500;
const outputBytesMax = 16 * 1024 * 1024;

export interface StackProgram {
  readonly name: string;
  /** The Debian package that provides it, if any. */
  readonly package: string | null;
  readonly command: (pid: number) => readonly string[];
}

/** Least intrusive first. radondb/xenon uses quickstack. */
export const stackPrograms: readonly StackProgram[] = [
  {
    name: "quickstack",
    package: null,
    command: (pid) => ["quickstack", "-s", "-k", "10", "-p", String(pid)],
  },
  {
    name: "eu-stack",
    package: "elfutils",
    command: (pid) => ["eu-stack", "-p", String(pid)],
  },
  {
    name: "gdb",
    package: "gdb",
    command: (pid) => ["gdb", "-nx", "-batch", "-p", String(pid), "-ex", "thread apply all bt"],
  },
];

export async function takeServerStacks(found: FoundConfig): Promise<Stacks> {
  const config = readConfig(found);
  const process = await openServer(config, await readServerLocation(config), null).identify();
  if (process === null) {
    throw new CommandError("Cannot capture stack traces: the local MySQL server is not running", {
      next: "check xenon mysql status and the MySQL error log",
    });
  }
  return await takeStacks(process.pid, stackPrograms);
}

/** Tries each program in turn, within one shared time limit. */
export async function takeStacks(pid: number, programs: readonly StackProgram[]): Promise<Stacks> {
  const endsAt = performance.now() + limitMs;
  const failures: string[] = [];
  for (const { name, command } of programs) {
    const deadlineMs = Math.max(1, endsAt - performance.now());
    const result = await run(command(pid), {
      deadlineMs,
      termMs,
      stdoutBytesMax: outputBytesMax,
      ownSession: true,
    });
    const text = result.stdoutTail;
    // A debugger without permission to attach still exits with 0.
    if (succeeded(result) && /#0|^Thread /m.test(text)) return { program: name, pid, text };
    if (result.ended.how !== "notStarted") failures.push(describeResult(result));
    if (result.ended.how === "timeout") break;
  }
  throw failureOf(pid, { failures, programs });
}

function failureOf(pid: number, { failures, programs }: {
  readonly failures: readonly string[];
  readonly programs: readonly StackProgram[];
}): CommandError {
  if (failures.length > 0) {
    const reason = failures.join("; ");
    return new CommandError(`Cannot capture the stack traces of process ${pid}: ${reason}`, {
      next: "run it as root or as the user that runs mysqld",
    });
  }
  const names = programs.map(({ name }) => name).join(", ");
  const packages = programs.flatMap((program) => program.package === null ? [] : [program.package]);
  return new CommandError(`Cannot capture stack traces: none of ${names} is installed`, {
    next: `install one of the packages ${packages.join(", ")}`,
  });
}
