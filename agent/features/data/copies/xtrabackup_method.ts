/**
 * The "xtrabackup" method: the donor's agent runs XtraBackup and streams its output over ssh to
 * this host, where the files are unpacked, checked for completeness and prepared.
 */
import {
  type Copied,
  type CopyControl,
  CopyInterrupted,
  type CopyMethod,
  type CopyProgress,
  type CopyRequest,
  DamagedPages,
  DonorUnsuitable,
  NotSetUp,
} from "../../../../backup/physical/copy_method.ts";
import { EarlyCopy } from "../../../../backup/physical/early_copy.ts";
import { unlessAborted } from "../../../../lib/long_work.ts";
import { sshTargetProblem } from "../../../../backup/physical/xtrabackup/ssh.ts";
import { toolVersionProblem } from "../../../../backup/physical/xtrabackup/commands.ts";
import { has } from "../../../../mysql/capabilities.ts";
import { parseVersion } from "../../../../mysql/version.ts";
import { formatEndpoint } from "../../../config/endpoint.ts";
import type { Clock } from "../../../ports.ts";
import { callPeer, type Peers } from "../../../transport/rpc/calls.ts";
import { callSlow, silenceMs } from "../../../transport/rpc/slow_calls.ts";
import type { Destination, Sent } from "../../../schemas/sender.ts";
import { waitUnless } from "../../../../lib/clock.ts";
import { createCopyCalls } from "./copy_calls.ts";

/** The host operations that the recipient uses. */
export interface ReceiverTools {
  /** The local xtrabackup version; null if it is not installed. */
  version(): Promise<string | null>;
  /** Creates the empty target directory. */
  makeTarget(request: CopyRequest): Promise<void>;
  /** Kills processes that are still unpacking into the target. */
  endReceivers(target: string): Promise<void>;
  /** Verifies that the backup is complete, and returns its position. */
  verify(target: string): Promise<Copied>;
  /** Returns `Copied.unverified`. */
  compare(
    target: string,
    checksums: string,
    control: CopyControl,
  ): Promise<readonly string[]>;
  /** Applies the redo log and sets the owner of the files. */
  prepare(request: CopyRequest, signal: AbortSignal): Promise<void>;
}

export interface XtrabackupOptions {
  readonly peers: Peers;
  readonly clock: Clock;
  readonly tools: ReceiverTools;
  /** The ssh login that donors use on this host. */
  readonly destination: Destination;
  /** Whether backup.ssh-key is set, which shows that the operator wants this method. */
  readonly hasSshKey?: boolean;
  readonly newId: () => string;
}

const checkMs = 28_000;
const callMs = 5_000;

/** Used by rebuilds and backups. */
export function createXtrabackupMethod(options: XtrabackupOptions): CopyMethod {
  const early = new EarlyCopy((asked, control) => copy(options, asked, control));
  return {
    name: "xtrabackup",
    check: (request) => check(options, request),
    begin: (request, start) => void early.begin(request, start),
    copy: (request, control) => early.follow(request, control),
    prepare: async (request, control) => {
      control.report(`Applying the log with ${request.limits.useMemory} of memory`);
      await options.tools.prepare(request, control.signal);
    },
    abandon: async ({ target }) => {
      await early.end();
      await options.tools.endReceivers(target);
    },
  };
}

/** The part of the check that needs no other host. */
export async function toolProblems(
  { tools, hasSshKey }: XtrabackupOptions,
  { donor }: CopyRequest,
): Promise<readonly string[]> {
  const here = await tools.version();
  if (here !== null) return versionProblems(here, donor.version);
  const missing =
    "xtrabackup is not in [backup] xtrabackup-bindir of this host: install Percona XtraBackup";
  const read = parseVersion(donor.version);
  const canClone = read.ok && has(read.version, "the plugin clone");
  if (canClone && hasSshKey === false) throw new NotSetUp(missing);
  return [missing];
}

async function check(options: XtrabackupOptions, request: CopyRequest): Promise<readonly string[]> {
  const { peers, destination } = options;
  const { donor } = request;
  const own = await toolProblems(options, request);
  const problem = sshTargetProblem(destination);
  if (problem !== null) return [`donors cannot log in here: ${problem}; correct [backup] ssh-*`];
  const call = { method: "backup.check", params: { destination }, deadlineMs: checkMs } as const;
  const answer = await callPeer(peers, donor.id, call);
  if ("failed" in answer) return [...own, `donor ${donor.id}: ${answer.failed.message}`];
  const { problems, toolVersion, keptData = [] } = answer.ok;
  const theirs = toolVersion === null ? [] : versionProblems(toolVersion, donor.version);
  const ofDonor = [...problems, ...theirs].map((problem) => `donor ${donor.id}: ${problem}`);
  if (keptData.length > 0 && own.length === 0) throw new DonorUnsuitable(ofDonor.join("; "));
  return [...own, ...ofDonor];
}

function versionProblems(tool: string, serverVersion: string): readonly string[] {
  const server = parseVersion(serverVersion);
  const reason = server.ok ? toolVersionProblem(tool, server.version) : server.reason;
  return reason === null ? [] : [reason];
}

async function copy(
  options: XtrabackupOptions,
  { request, donorReady }: {
    readonly request: CopyRequest;
    readonly donorReady: Promise<void>;
  },
  control: CopyControl,
): Promise<Copied> {
  await unlessAborted(control.signal, donorReady);
  const { tools, destination } = options;
  const { donor, target } = request;
  await tools.makeTarget(request);
  control.report(
    `${donor.id} sends to ${destination.user}@${formatEndpoint(destination)}; if it is the ` +
      "primary, writes will wait for XtraBackup's lock near the end",
  );
  try {
    const { checksums } = await receive(options, request, control);
    const copied = await tools.verify(target);
    return { ...copied, unverified: await tools.compare(target, checksums, control) };
  } catch (error) {
    await tools.endReceivers(target);
    throw error;
  }
}

/** Has the donor send everything. */
async function receive(
  { peers, clock, destination, newId }: XtrabackupOptions,
  { donor, target, limits }: CopyRequest,
  { signal, report, progress }: CopyControl,
): Promise<Extract<Sent, { state: "done" }>> {
  const calledAt = clock.now();
  let heardAt = null as number | null;
  const answer = await callSlow(peers, donor.id, {
    method: "backup.send",
    params: {
      id: newId(),
      destination,
      target,
      parallel: limits.parallel,
      throttle: limits.iopsMax,
    },
    deadlineMs: callMs,
    clock,
    signal,
    report,
    onWait(bytes = 0) {
      heardAt = clock.now();
      progress(progressOf(bytes, donor.dataBytes));
    },
  });
  signal.throwIfAborted();
  if ("ok" in answer) {
    if (answer.ok.state === "failed") throw await failureOf(peers, donor.id, answer.ok);
    progress(progressOf(answer.ok.bytes, donor.dataBytes));
    return answer.ok;
  }
  const { kind, message } = answer.failed;
  if (kind === "decode") throw new Error(`The transfer failed on donor ${donor.id}: ${message}`);
  // An agent that is lost before its first report may have started the transfer too.
  if (heardAt === null && (kind === "rpc" || kind === "denied")) {
    throw new Error(`Donor ${donor.id} did not start the transfer: ${message}`);
  }
  // A restarted agent gets the same time to rejoin the cluster as one that is silent.
  await waitUnless(signal, clock, Math.max(0, (heardAt ?? calledAt) + silenceMs - clock.now()));
  const lost = `the donor's agent ${donor.id} is unreachable or has restarted`;
  throw new CopyInterrupted(`The transfer failed: ${lost}`, "any");
}

/** A donor with a damaged file checks it again, and then becomes suspect. */
async function failureOf(
  peers: Peers,
  donor: string,
  { because, retry, damaged }: Extract<Sent, { state: "failed" }>,
): Promise<Error> {
  if (damaged !== undefined) {
    await createCopyCalls(peers).checked(donor, damaged);
    return new DamagedPages(damaged, `xtrabackup reports that the data of ${donor}`);
  }
  return retry === undefined
    ? new Error(`The transfer failed: ${because}`)
    : new CopyInterrupted(`The transfer from ${donor} failed: ${because}`, retry);
}

function progressOf(bytes: number, total: number | null) {
  // The stream includes redo logs, so it can exceed the measured data size.
  const bytesTotal = total === null ? null : Math.max(total, bytes);
  return { bytesDone: bytes, bytesTotal } satisfies CopyProgress;
}
