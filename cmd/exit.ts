/**
 * Exit codes and error output. A failed command prints one line on stderr with the problem and the
 * next step. Details, such as config errors, are printed above it, one per line.
 */
import { Refusal } from "../agent/transport/rpc/agents.ts";
import { joinLines, oneLine } from "../agent/diagnosis/cluster/text.ts";

export const exitCodes = {
  ok: 0,
  failed: 1,
  usage: 2,
  /** The command has a result, which is known to be incomplete. */
  partial: 3,
} as const;

export type ExitCode = typeof exitCodes[keyof typeof exitCodes];

/** The result of a command. Both texts end with a newline unless empty. */
export interface Outcome {
  readonly code: ExitCode;
  readonly stdout: string;
  readonly stderr: string;
}

/** A refusal by the command itself, which may have another exit code. */
export class CommandError extends Refusal {
  override readonly name = "CommandError";
  readonly code: ExitCode;

  /** `message` states what failed and why. `next` starts in lower case. */
  constructor(message: string, options: {
    readonly next: string;
    readonly code?: ExitCode;
    readonly cause?: unknown;
    readonly details?: readonly string[];
  }) {
    super(message, options);
    this.code = options.code ?? exitCodes.failed;
  }
}

/** Limits a line on stderr, because a reason may quote another program's output. */
const lineLengthMax = 1000;
const detailsMax = 100;

/** Turns anything thrown by a command into its outcome. */
export function explain(error: unknown): Outcome {
  if (error instanceof Refusal) {
    const next = `; next: ${error.next}`;
    const room = Math.max(lineLengthMax - next.length, lineLengthMax / 2);
    return failure(
      error instanceof CommandError ? error.code : exitCodes.failed,
      errorLine(withCauses(error).replace(/\.$/, ""), room) + next,
      error.details,
    );
  }
  const message = error instanceof Error ? withCauses(error) : String(error);
  const next = "next: check the usage with --help, or see the agent's log";
  return failure(exitCodes.failed, `${message}; ${next}`);
}

export function success(stdout: string, code: ExitCode = exitCodes.ok): Outcome {
  return { code, stdout, stderr: "" };
}

/** Keeps the output, and adds exit code 3 if there is a reason why the result is incomplete. */
export function withIncomplete(
  outcome: Outcome,
  subject: string,
  reasons: readonly string[],
): Outcome {
  if (reasons.length === 0) return outcome;
  const { code, stderr } = failure(
    exitCodes.partial,
    `${subject} is incomplete: ${reasons.join("; ")}`,
  );
  return { code, stdout: outcome.stdout, stderr: outcome.stderr + stderr };
}

export function printLines(lines: readonly string[]): Outcome {
  return success(joinLines(lines));
}

/** An outcome with one error line on stderr, preceded by any details. */
export function failure(code: ExitCode, reason: string, details: readonly string[] = []): Outcome {
  const shown = details.slice(0, detailsMax).map(detailLine);
  if (details.length > detailsMax) shown.push(`and ${details.length - detailsMax} more`);
  const lines = [...shown, `xenon: ${errorLine(reason)}`];
  return { code, stdout: "", stderr: joinLines(lines) };
}

function errorLine(text: string, lengthMax = lineLengthMax): string {
  return shortened(oneLine(text), lengthMax);
}

/** A single line keeps its inner spaces, which may align columns. */
function detailLine(text: string): string {
  return /[^\S ]/.test(text) ? errorLine(text) : shortened(text.trim(), lineLengthMax);
}

function shortened(line: string, lengthMax: number): string {
  return line.length > lengthMax ? `${line.slice(0, lengthMax - 3)}...` : line;
}

/** Appends the causes, because errors such as "fetch failed" have their reason only there. */
function withCauses(error: Error): string {
  const causesMax = 4;
  const messages = [error.message || error.name];
  let cause = error.cause;
  for (let depth = 0; depth < causesMax && cause instanceof Error; depth++) {
    if (!messages.some((message) => message.includes((cause as Error).message))) {
      messages.push(cause.message);
    }
    cause = cause.cause;
  }
  return messages.join(": ");
}

/** Keeps the output, and adds the error and its exit code. */
export function withFailure(outcome: Outcome, failed: Refusal | null): Outcome {
  if (failed === null) return outcome;
  const { code, stderr } = explain(failed);
  return { code, stdout: outcome.stdout, stderr: outcome.stderr + stderr };
}

/** For long-running commands, which print their own output. An unknown code counts as a failure. */
export function exitWith(code: number): Outcome {
  return success("", Object.values(exitCodes).find((known) => known === code) ?? exitCodes.failed);
}
