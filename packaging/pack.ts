/**
 * Makes one script that writes the files of a folder, for hosts where there may be no tar.
 *
 *     deno run -A packaging/pack.ts FOLDER SCRIPT
 *     deno run -A SCRIPT TARGET                     all of them or none, also where several do it at once
 */
import { brotliCompressSync, constants } from "node:zlib";

const [folder = "", script = ""] = Deno.args;
const names = [...Deno.readDirSync(folder)].map(({ name }) => name).sort();
const files = names.map((name) => [name, Deno.readTextFileSync(`${folder}/${name}`)]);
// Smaller than by gzip, and the runtime that reads it is there by then.
const params = { [constants.BROTLI_PARAM_QUALITY]: 9 };
const packed = brotliCompressSync(JSON.stringify(files), { params }).toString("base64");
const text = `import { brotliDecompressSync } from "node:zlib";
const files = JSON.parse(brotliDecompressSync(Uint8Array.fromBase64("${packed}")));
const [target] = Deno.args;
const [, parent, own] = /^(.*)[/]([^/]+)$/.exec(target);
const fresh = Deno.makeTempDirSync({ dir: parent, prefix: ".new." });
try {
  Deno.chmodSync(fresh, 0o755);
  for (const [name, text] of files) Deno.writeTextFileSync(fresh + "/" + name, text);
  Deno.renameSync(fresh, target);
} catch (error) {
  Deno.removeSync(fresh, { recursive: true });
  if (![...Deno.readDirSync(parent)].some(({ name }) => name === own)) throw error;
}
`;
Deno.writeTextFileSync(script, text);
