/**
 * The recipient's side of an xtrabackup copy: creates the target, checks completeness, runs
 * --prepare.
 */
import { describeEnd, run, succeeded } from "../../../lib/process.ts";
import { freeBytes } from "../../../mysql/server/server_directories.ts";
import type { Copied, CopyControl, CopyRequest } from "../copy_method.ts";
import { chownTree, sizeOf } from "../../files/trees.ts";
import { killOrphans } from "../../temporary/orphan_processes.ts";
import { tableFilesIn, unverifiedFiles } from "./table_checksums.ts";
import { toolVersionIn } from "./sending.ts";
import {
  infoFileNames,
  keyringConfigName,
  prepareCommand,
  readInfo,
  readPosition,
  whyUnfinished,
} from "./commands.ts";
import { positionFileName } from "../../files/first_start.ts";

/** Applying a large redo log can take hours. */
const prepareMs = 24 * 3_600_000;
const prepareTermMs = 5_000;
const outputBytesMax = 262_144;
const endMs = 5_000;
/** A disk with less free space counts as full; the failed program may have removed a file. */
const fullBytes = 16 * 2 ** 20;

export class Receiving {
  readonly #toolDirectory: string;

  constructor(toolDirectory: string) {
    this.#toolDirectory = toolDirectory;
  }

  version(): Promise<string | null> {
    return toolVersionIn(this.#toolDirectory);
  }

  async makeTarget({ target, owner }: CopyRequest): Promise<void> {
    await Deno.mkdir(target, { mode: 0o750 });
    await Deno.chmod(target, 0o750);
    if (Deno.uid() === 0) await Deno.chown(target, owner.uid, owner.gid);
  }

  /** If sshd silently lost its client, xbstream would keep running for hours. */
  endReceivers(target: string): Promise<void> {
    const are = (args: readonly string[]) => unpacks(args, target);
    return killOrphans({ are, doing: `unpack into "${target}"`, endMs });
  }

  async verify(target: string): Promise<Copied> {
    const read = (name: string) => readPart(target, name);
    for (const name of infoFileNames) await read(name);
    const checkpoints = await read(infoFileNames[0]);
    if (!/^backup_type = full-backuped$/m.test(checkpoints)) {
      throw new Error(`The copy in "${target}" is not a full backup: see its ${infoFileNames[0]}`);
    }
    const position = readPosition(await read(positionFileName));
    const info = await read(infoFileNames[1]);
    if (/^partial = Y$/m.test(info)) {
      throw new Error(
        "The copy is a partial backup: check that [backup] xtrabackup-bindir on the donor " +
          "has no script that adds options",
      );
    }
    const recorded = readInfo(info).gtidSet;
    if (position !== recorded) {
      throw new Error(
        `The copy in "${target}" records two different GTID sets: "${position}" and "${recorded}"`,
      );
    }
    return { gtids: position, bytes: await sizeOf(target) };
  }

  async compare(
    target: string,
    checksums: string,
    { report, signal }: CopyControl,
  ): Promise<readonly string[]> {
    const files = await tableFilesIn(target);
    const unverified = await unverifiedFiles(target, checksums, signal);
    if (files.length > 0 && unverified.length === 0) {
      report("Verified: the copied tables outside InnoDB have the donor's rows");
    }
    return unverified;
  }

  async prepare({ target, limits, owner }: CopyRequest, signal: AbortSignal): Promise<void> {
    for await (const { name } of Deno.readDir(target)) {
      if (keyringConfigName.test(name)) await Deno.remove(`${target}/${name}`);
    }
    const request = {
      toolDirectory: this.#toolDirectory,
      directory: target,
      useMemory: limits.useMemory,
    };
    const result = await run(prepareCommand(request), {
      deadlineMs: prepareMs,
      termMs: prepareTermMs,
      stderrBytesMax: outputBytesMax,
      ownSession: true,
      signal,
    });
    signal.throwIfAborted();
    const unfinished = whyUnfinished(result.stderrTail);
    if (!succeeded(result) || unfinished !== null) {
      const full = await freeBytes(target).then((free) => free < fullBytes, () => false);
      const reason = full ? `the disk of "${target}" is full` : unfinished ?? "see above";
      throw new Error(`xtrabackup --prepare ${describeEnd(result)}: ${reason}`);
    }
    await chownTree(target, owner);
  }
}

async function readPart(target: string, name: string): Promise<string> {
  try {
    return await Deno.readTextFile(`${target}/${name}`);
  } catch (cause) {
    throw new Error(`The copy in "${target}" is incomplete: ${name} is missing`, { cause });
  }
}

/** Whether these arguments are those of an xbstream that unpacks into `target`. */
function unpacks(args: readonly string[], target: string): boolean {
  const into = args.includes("-x") && args.includes("-C") && args.includes(target);
  return into && args.some((arg) => /(^|\/)(xb|mb)stream$/.test(arg));
}
