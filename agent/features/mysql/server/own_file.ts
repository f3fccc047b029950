/** xenon's own option file. Several features change single lines of it. */
import { unlessMissing, writeAtomically } from "../../../../lib/files.ts";
import { serialQueue } from "../../../../lib/serial_queue.ts";
import type { SettingLine } from "../../../../mysql/eligibility.ts";
import { ownFileText, readOwnLines } from "../../../../mysql/server/option_files.ts";

/** MySQL reads it as its own user, and ignores a file that others may write. */
const optionMode = 0o644;
const queued = serialQueue();

export async function ownLines(path: string | null): Promise<readonly SettingLine[]> {
  return readOwnLines(path && await unlessMissing(Deno.readTextFile(path)) || "") ?? [];
}

/** A file without lines is removed. */
export function changeOwnFile(
  path: string,
  { added = [], removed = [] }: Partial<Record<"added" | "removed", readonly SettingLine[]>>,
): Promise<void> {
  return queued(async () => {
    const before = await ownLines(path);
    const kept = before.filter((old) => !removed.some(({ name }) => name === old.name));
    if (added.length === 0 && kept.length === before.length) return;
    if (added.length + kept.length === 0) return await Deno.remove(path);
    await writeAtomically(path, ownFileText(kept, added), { mode: optionMode });
  });
}

/** False if the agent may not write there; the lines are then left to the operator. */
export function writeOwnFile(path: string, added: readonly SettingLine[]): Promise<boolean> {
  return changeOwnFile(path, { added }).then(() => true, () => false);
}
