/**
 * File access for the agent's state. Every call names its call site, so that a test can make
 * only that one fail.
 */
import { messageOf } from "../../lib/text.ts";
import { unlessMissing, writeAtomically } from "../../lib/files.ts";
import { run, succeeded } from "../../lib/process.ts";
import { within } from "../../lib/real_clock.ts";

/** A slower disk is treated as failed, because the agent cannot persist votes with it. */
const DISK_MS_MAX = 10_000;

/** The agent's files are small, so a larger file is not one of them. */
const FILE_BYTES_MAX = 16 * 1024 * 1024;

interface Write {
  /** A later call replaces it until the write has begun. */
  text: string;
  hasBegun: boolean;
  readonly ended: Promise<void>;
}

/** Writes to one path are serialized, because they share a temporary file. */
const lastWrites = new Map<string, Write>();

/** The file's text, or null if it does not exist. */
export async function read(call: string, path: string): Promise<string | null> {
  const subject = `Cannot read ${JSON.stringify(path)} for ${call}`;
  return await accessFile(subject, readText(path));
}

/** Like `read`, for a file that is too large to hold as a string. */
export function readBytes(call: string, path: string): Promise<Uint8Array | null> {
  return accessFile(`Cannot read ${JSON.stringify(path)} for ${call}`, readSmall(path));
}

/**
 * Replaces a file atomically. Once it resolves, this text or a later one survives a power loss: calls
 * during a write share the next one, so a vote never waits for more than two.
 */
export async function writeDurably(call: string, path: string, text: string): Promise<void> {
  const last = lastWrites.get(path);
  const write = last === undefined || last.hasBegun ? queueWrite(path, last?.ended) : last;
  write.text = text;
  await withDeadline(write.ended).catch((error) => {
    throw failure(`Cannot write ${JSON.stringify(path)} for ${call}`, error);
  });
}

/** It follows the earlier write itself, not its timeout, because a late write must not come last. */
function queueWrite(path: string, earlier = Promise.resolve()): Write {
  const write: Write = {
    text: "",
    hasBegun: false,
    ended: earlier.catch(ignoreOther).then(() => {
      write.hasBegun = true;
      return writeAtomically(path, write.text, { temporary: `${path}.new` });
    }).finally(() => lastWrites.get(path) === write && lastWrites.delete(path)),
  };
  lastWrites.set(path, write);
  return write;
}

/** The file names in a directory; empty if it does not exist. */
export async function list(call: string, directory: string): Promise<readonly string[]> {
  const subject = `Cannot list ${JSON.stringify(directory)} for ${call}`;
  return await accessFile(subject, readNames(directory)) ?? [];
}

/** Removes a file. Succeeds if it does not exist. */
export async function remove(call: string, path: string): Promise<void> {
  const subject = `Cannot remove ${JSON.stringify(path)} for ${call}`;
  await accessFile(subject, Deno.remove(path));
}

/** Null if the file does not exist. */
function accessFile<T>(subject: string, work: Promise<T>): Promise<T | null> {
  return unlessMissing(withDeadline(work)).catch((error) => {
    throw failure(subject, error);
  });
}

async function readNames(directory: string): Promise<readonly string[]> {
  const names: string[] = [];
  for await (const entry of Deno.readDir(directory)) if (entry.isFile) names.push(entry.name);
  return names;
}

async function readText(path: string): Promise<string> {
  await assertSmall(path);
  return await Deno.readTextFile(path);
}

async function readSmall(path: string): Promise<Uint8Array> {
  await assertSmall(path);
  return await Deno.readFile(path);
}

async function assertSmall(path: string): Promise<void> {
  const { size } = await Deno.stat(path);
  if (size > FILE_BYTES_MAX) {
    throw new RangeError(`it has ${size} bytes; the limit is ${FILE_BYTES_MAX}`);
  }
}

/** An earlier write's failure was reported to its own caller, and does not block the next write. */
function ignoreOther(): void {}

function withDeadline<T>(work: Promise<T>): Promise<T> {
  const late = () => new Error(`the disk did not answer within ${DISK_MS_MAX} ms`);
  return within(DISK_MS_MAX, work, late);
}

function failure(subject: string, cause: unknown): Error {
  return new Error(`${subject}: ${messageOf(cause)}`, { cause });
}

const testMs = 10_000;

/**
 * Asks the kernel. The runtime's `access` compares only mode bits, so it denies root a file owned
 * by mysql.
 */
export async function isWritable(path: string): Promise<boolean> {
  return succeeded(await run(["test", "-w", path], { deadlineMs: testMs }));
}
