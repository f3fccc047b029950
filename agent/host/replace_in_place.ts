/** Atomically replaces the content of an operator's file, keeping its mode and owner. */
import { dirname } from "node:path";

const modeBits = 0o7777;

/** A symbolic link is kept, and its target is replaced. */
export async function replaceInPlace(link: string, text: string): Promise<void> {
  const path = await Deno.realPath(link);
  const { mode, uid, gid } = await Deno.stat(path);
  const temporary = await Deno.makeTempFile({ dir: dirname(path), prefix: ".xenon-" });
  try {
    {
      // The temporary file is private until it gets the original's mode.
      using file = await Deno.open(temporary, { write: true });
      const bytes = new TextEncoder().encode(text);
      for (let done = 0; done < bytes.length;) done += await file.write(bytes.subarray(done));
      const made = await file.stat();
      if (made.uid !== uid || made.gid !== gid) await Deno.chown(temporary, uid, gid);
      if (mode !== null) await Deno.chmod(temporary, mode & modeBits);
      await file.sync();
    }
    await Deno.rename(temporary, path);
  } catch (error) {
    await Deno.remove(temporary).catch(() => {});
    throw error;
  }
  using directory = await Deno.open(dirname(path));
  await directory.sync();
}
