/** Checks that a generated file is current. XENON_REWRITE_GOLDEN=1 rewrites it. */
import assert from "node:assert/strict";

/** In a page of the manual. */
export const generatedPart =
  /(?<=<!-- deno-fmt-ignore-start -->\n\n)[^]*(?=<!-- deno-fmt-ignore-end -->)/;

export function assertCurrent(path: string, update: (text: string) => string): void {
  const url = new URL(`../${path}`, import.meta.url);
  const text = Deno.readTextFileSync(url);
  if (Deno.env.get("XENON_REWRITE_GOLDEN") === "1") Deno.writeTextFileSync(url, update(text));
  else assert.equal(text, update(text), `Run this test with XENON_REWRITE_GOLDEN=1 for ${path}`);
}
