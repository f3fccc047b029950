/** Replaces the text of a file that belongs to an operator: whole or not at all, with its mode and owner. */
import { dirname } from "node:path";

const modeBits = 0o7777;

/** Behind a link the file that it names is replaced, and the link stays. */
export async function replaceInPlace(link: string, text: string): Promise<void> {
  const path = await Deno.realPath(link);
  const { mode, uid, gid } = await Deno.stat(path);
  const temporary = await Deno.makeTempFile({ dir: dirname(path), prefix: ".xenon-" });
  try {
    {
      // Only its owner can read it until it is like the one before.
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
    await Deno.remove(temporary).catch(() => "A rename has taken it away");
    throw error;
  }
  using folder = await Deno.open(dirname(path));
  await folder.sync();
}
