/** Stores a password or key beside the configuration. */
import { dirname } from "node:path";
import type { CommandContext } from "../ports.ts";

/** An existing file may be the only copy of a key, so other content gets another name. */
export async function placeBeside(
  { env, services }: CommandContext,
  configPath: string,
  { name, text }: { readonly name: string; readonly text: string },
) {
  for (let number = 1;; number++) {
    const path = `${dirname(configPath)}/${name}${number === 1 ? "" : `.${number}`}`;
    const present = await env.readText(path);
    if (present !== undefined && present !== text) continue;
    // The same text is written again, because the file's mode may be open.
    const exists = present === text;
    return { path, exists, write: () => services.writePrivate(path, text, { replace: exists }) };
  }
}
