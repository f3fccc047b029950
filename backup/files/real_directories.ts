/**
 * `Directories` on the real file system. Old data is renamed, never copied. Only trees inside a
 * job's own directory are removed. No shell or glob pattern is used.
 */
import { dirname } from "node:path";
import { lchown } from "node:fs/promises";
import { describeResult, run, succeeded } from "../../lib/process.ts";
import { freeBytes } from "../../mysql/server/server_directories.ts";
import { ownPrefix } from "./locations.ts";
import type { Directories, Owner } from "./directories.ts";
import { messageOf } from "../../lib/text.ts";
import { unlessMissing } from "../../lib/files.ts";
import { directoryMode, fileMode, syncDirectory } from "./trees.ts";

const copyMs = 24 * 3_600_000;

export const realDirectories: Directories = {
  async list(directory) {
    try {
      const names: string[] = [];
      for await (const { name } of Deno.readDir(directory)) names.push(name);
      return names.sort();
    } catch (error) {
      if (error instanceof Deno.errors.NotFound) return null;
      throw failure(`list ${JSON.stringify(directory)}`, error);
    }
  },
  async realPath(path) {
    return await unlessMissing(Deno.realPath(path));
  },
  async move(name, from, to) {
    try {
      await refuseExisting(`${to}/${name}`);
      await Deno.rename(`${from}/${name}`, `${to}/${name}`);
    } catch (error) {
      throw failure(`move ${JSON.stringify(`${from}/${name}`)} to ${JSON.stringify(to)}`, error);
    }
  },
  rename: (from, to) => Deno.rename(from, to),
  async copy(name, from, to) {
    const result = await run(["cp", "-a", "-t", to, "--", `${from}/${name}`], {
      deadlineMs: copyMs,
    });
    if (!succeeded(result)) {
      throw new Error(`Cannot copy "${name}" to "${to}": ${describeResult(result)}`);
    }
    await syncDirectory(to, { deep: true });
  },
  async sync(directory) {
    try {
      await unlessMissing(syncDirectory(directory, { deep: false }));
    } catch (error) {
      throw failure(`sync the directory ${JSON.stringify(directory)}`, error);
    }
  },
  async make(directory, owner) {
    if (await unlessMissing(Deno.stat(directory)) !== null) return;
    await realDirectories.makeNew(directory, owner);
  },
  async makeNew(directory, owner) {
    try {
      await Deno.mkdir(directory, { mode: directoryMode });
      await own(directory, owner);
      return true;
    } catch (error) {
      if (error instanceof Deno.errors.AlreadyExists) return false;
      throw failure(`create the directory ${JSON.stringify(directory)}`, error);
    }
  },
  async owner(path) {
    const info = await unlessMissing(Deno.stat(path));
    return info === null ? null : { uid: info.uid ?? 0, gid: info.gid ?? 0 };
  },
  async ownerNamed(user) {
    const self = { uid: Deno.uid() ?? 0, gid: Deno.gid() ?? 0 };
    if (user === undefined || self.uid !== 0) return self;
    const line = (await Deno.readTextFile("/etc/passwd")).split("\n").map((entry) =>
      entry.split(":")
    )
      .find(([name, , uid]) => name === user || uid === user);
    if (line === undefined) throw new Error(`The server's OS user "${user}" does not exist`);
    return { uid: Number(line[2]), gid: Number(line[3]) };
  },
  async give(directory, owner) {
    // The server cannot open files that belong to another user. Only root can change that.
    if (Deno.uid() !== 0) return;
    await own(directory, owner);
    for await (const { name, isDirectory } of Deno.readDir(directory)) {
      if (isDirectory) await realDirectories.give(`${directory}/${name}`, owner);
      else await own(`${directory}/${name}`, owner);
    }
  },
  async write(path, text, owner) {
    await Deno.writeTextFile(path, text, { mode: fileMode });
    await own(path, owner);
  },
  read: (path) => unlessMissing(Deno.readTextFile(path)),
  async removeFile(path) {
    await unlessMissing(Deno.remove(path));
  },
  async removeTree(path) {
    const parts = path.split("/");
    const ours = parts.some((part) => part.startsWith(ownPrefix));
    if (!path.startsWith("/") || !ours || parts.includes("..")) {
      throw new Error(`Refusing to remove ${JSON.stringify(path)}: it is not a job directory`);
    }
    await unlessMissing(Deno.remove(path, { recursive: true }));
  },
  async freeBytes(directory) {
    let existing = directory;
    while (await unlessMissing(Deno.stat(existing)) === null) {
      existing = dirname(existing);
    }
    return await freeBytes(existing);
  },
  async usedBytes(directory, names) {
    let bytes = 0;
    for (const name of names) bytes += await usedBytesOf(`${directory}/${name}`);
    return bytes;
  },
  async device(path) {
    // On overlay file systems, files (unlike directories) report the device of their layer.
    const info = await unlessMissing(Deno.lstat(path));
    return info?.isDirectory === true ? info.dev : null;
  },
};

/** The download of a large backup has more files than names fit in memory. */
async function usedBytesOf(path: string): Promise<number> {
  const info = await unlessMissing(Deno.lstat(path));
  if (!info?.isDirectory) return 512 * (info?.blocks ?? 0);
  let bytes = 0;
  try {
    for await (const { name } of Deno.readDir(path)) bytes += await usedBytesOf(`${path}/${name}`);
  } catch (error) {
    if (!(error instanceof Deno.errors.NotFound)) {
      throw failure(`list ${JSON.stringify(path)}`, error);
    }
  }
  return bytes;
}

/** A rename would silently replace an empty directory. */
async function refuseExisting(path: string): Promise<void> {
  if (await unlessMissing(Deno.lstat(path)) !== null) {
    throw new Error("the destination already exists");
  }
}

async function own(path: string, { uid, gid }: Owner): Promise<void> {
  if (Deno.uid() === 0) await lchown(path, uid, gid);
}

function failure(what: string, cause: unknown): Error {
  const reason = messageOf(cause);
  return new Error(`Cannot ${what}: ${reason}`, { cause });
}
