/**
 * Adapts the binary log that xtrabackup 8.0 and later includes in a copy. The server reads its GTID
 * set from that file, but the file has the donor's base name and the index has the donor's path.
 */
import type { LogLocation } from "../../mysql/server/server_variables.ts";
import type { Directories, Owner } from "../ports.ts";
import { positionFileName } from "./commands.ts";

/** Renames the copied binary log for this host and writes a matching index. Other copies stay as they are. */
export async function adoptBinaryLog(
  directories: Directories,
  { target, log, owner }: {
    readonly target: string;
    /** Where this host's server keeps its binary log; null if it has none. */
    readonly log: LogLocation | null;
    readonly owner: Owner;
  },
): Promise<void> {
  const position = await directories.read(`${target}/${positionFileName}`);
  const base = /([^/\t]+)\.\d+\t/.exec(position ?? "")?.[1];
  if (base === undefined) return;
  const names = await directories.list(target) ?? [];
  for (const name of names) {
    if (name.endsWith(".index")) await directories.removeFile(`${target}/${name}`);
  }
  const numbers = names.filter((name) => name.startsWith(`${base}.`))
    .map((name) => name.slice(base.length)).filter((number) => /^\.\d{6,}$/.test(number));
  if (log === null || numbers.length === 0) return;
  for (const number of base === log.base ? [] : numbers) {
    await directories.rename(`${target}/${base}${number}`, `${target}/${log.base}${number}`);
  }
  const index = numbers.map((number) => `${log.folder}/${log.base}${number}\n`).join("");
  await directories.write(`${target}${log.index.slice(log.index.lastIndexOf("/"))}`, index, owner);
}
