/** Determines why an xtrabackup stream failed, from the outcomes of both ends of the pipeline. */
import type { ProcessResult } from "../../lib/process.ts";
import { describeEnd } from "../../lib/process_end.ts";
import { explainSsh, type SshIdentity, type SshTarget } from "./ssh.ts";
import { whyUnfinished } from "./commands.ts";
import { lastErrorLine, succeeded } from "../../lib/process.ts";

/** The outcomes of both programs. */
export interface SendEnds {
  /** The local xtrabackup. */
  readonly source: ProcessResult;
  /** ssh, with xbstream at its other end. */
  readonly sink: ProcessResult;
  /** Which appeared to exit first. The other one then fails with a broken pipe. */
  readonly first: "source" | "sink";
  /** Why the agent stopped them, if it did. */
  readonly stopped: string | null;
}

const shownMax = 400;

/**
 * The reason for the failure; null if both ends succeeded. The exit order is then irrelevant, since
 * xtrabackup may clean up after its last byte. The recipient checks completeness by the files that
 * are sent last.
 */
export function whyNotSent(
  ends: SendEnds,
  target: SshTarget,
  identity: SshIdentity,
): string | null {
  const source = sourceFault(ends.source);
  const sink = sinkFault(ends.sink, target, identity);
  // Both ends of a broken pipe exit almost together, so the observed order may be wrong. An ssh
  // error is never the sender's fault.
  const sshError = explainSsh(ends.sink.stderrTail, target, identity);
  const blamed = sink !== null && (sshError !== null || ends.first === "sink") ? sink : source;
  return ends.stopped ?? blamed ?? sink;
}

function sourceFault(result: ProcessResult): string | null {
  if (succeeded(result)) return prefixed("xtrabackup", whyUnfinished(result.stderrTail));
  if (result.ended.how === "notStarted" || endedWith(result, 127)) {
    return "xtrabackup cannot be started: check [backup] xtrabackup-bindir on the donor";
  }
  const why = whyUnfinished(result.stderrTail) ?? "after its last step";
  return cut(`xtrabackup ${describeEnd(result)}: ${why}`);
}

function sinkFault(
  result: ProcessResult,
  target: SshTarget,
  identity: SshIdentity,
): string | null {
  if (succeeded(result)) return null;
  const explained = explainSsh(result.stderrTail, target, identity);
  if (explained !== null) return explained;
  if (endedWith(result, 255)) return cut(`ssh to ${target.host} failed: ${lastLine(result)}`);
  return cut(`xbstream on ${target.host} ${describeEnd(result)}: ${lastLine(result)}`);
}

function endedWith({ ended }: ProcessResult, code: number): boolean {
  return ended.how === "exit" && ended.code === code;
}

function prefixed(program: string, reason: string | null): string | null {
  return reason === null ? null : cut(`${program} did not finish: ${reason}`);
}

function lastLine(result: ProcessResult): string {
  return lastErrorLine(result) || "no error output";
}

function cut(text: string): string {
  return text.length <= shownMax ? text : `${text.slice(0, shownMax - 1)}…`;
}
