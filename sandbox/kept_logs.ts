/** Saves logs before a fixture deletes them. The test runner discards those of a job that passed. */
import { basename } from "node:path";
import { describeEnd, type ProcessResult } from "../lib/process.ts";

/** Names the directory for the logs. Without it, none are kept. */
export const keptLogsVariable = "XENON_KEEP_LOGS";
/** The file in that directory with each command and its output. It is kept also if the job passes. */
export const commandsLog = "commands.log";

/** `fixture` is the directory of the cluster or server, and `prefix` tells its nodes apart. */
export function keepLogs(fixture: string, paths: readonly string[], prefix = ""): void {
  const root = Deno.env.get(keptLogsVariable);
  if (!root) return;
  const directory = `${root}/${basename(fixture)}`;
  for (const path of paths) {
    try {
      Deno.mkdirSync(directory, { recursive: true });
      Deno.copyFileSync(path, `${directory}/${prefix}${basename(path)}`);
    } catch {
      // The process never started, or the test has broken its disk.
    }
  }
}

export function keepCommand(node: string, args: readonly string[], result: ProcessResult): void {
  const root = Deno.env.get(keptLogsVariable);
  if (!root) return;
  const heading = `# ${new Date().toISOString()} on ${node}: ${describeEnd(result)}`;
  const text = `${heading}\n$ xenon ${args.join(" ")}\n${result.stderrTail}${result.stdoutTail}\n`;
  Deno.mkdirSync(root, { recursive: true });
  // Some commands print a token.
  Deno.writeTextFileSync(`${root}/${commandsLog}`, text, { append: true, mode: 0o600 });
}
