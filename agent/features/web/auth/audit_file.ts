/** An append-only file for the audit log. When it is full, it replaces its predecessor PATH.1. */
import { dirname } from "node:path";
import type { AuditFile } from "./audit_log.ts";
import { readBytes } from "../../../host/files.ts";

const newline = "\n".charCodeAt(0);

/** The caller must not append concurrently. */
export function openAuditFile(path: string, bytesMax: number): AuditFile {
  const rotated = `${path}.1`;
  return {
    async append(lines) {
      const size = await Deno.stat(path).then(({ size }) => size, () => 0);
      const rotates = size >= bytesMax;
      if (rotates) await Deno.rename(path, rotated);
      using file = await Deno.open(path, { read: true, append: true, create: true, mode: 0o600 });
      const isNew = rotates || size === 0;
      // A crash or a full disk may have left half a line.
      const bytes = new TextEncoder().encode(
        isNew || await endsWithNewline(file) ? lines : `\n${lines}`,
      );
      for (let done = 0; done < bytes.length;) done += await file.write(bytes.subarray(done));
      await file.syncData();
      if (!isNew) return;
      using directory = await Deno.open(dirname(path));
      await directory.sync();
    },
    async readNewestFirst() {
      const files = [path, rotated].map((file) => readBytes("the audit log", file));
      return linesFromEnd(await Promise.all(files));
    },
  };
}

/** Decodes only the lines that are used. As text, the files of a few readers would fill the heap. */
function* linesFromEnd(files: readonly (Uint8Array | null)[]): Generator<string> {
  const decoder = new TextDecoder();
  for (const bytes of files.filter((file) => file !== null)) {
    for (let end = bytes.length; end > 0;) {
      const previous = bytes.lastIndexOf(newline, end - 1);
      yield decoder.decode(bytes.subarray(previous + 1, end));
      end = previous;
    }
  }
}

async function endsWithNewline(file: Deno.FsFile): Promise<boolean> {
  const last = new Uint8Array(1);
  await file.seek(-1, Deno.SeekMode.End);
  await file.read(last);
  return last[0] === newline;
}
