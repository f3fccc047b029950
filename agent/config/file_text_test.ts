import assert from "node:assert/strict";
import { decodeFileText, hasReplacementCharacters } from "./file_text.ts";

const text = 'passwd = "größer"\r\n';

Deno.test("decodeFileText() reads UTF-16 with and without a byte order mark", () => {
  const units = [...text].map((letter) => letter.charCodeAt(0));
  const little = Uint8Array.from(units.flatMap((unit) => [unit & 255, unit >> 8]));
  const big = Uint8Array.from(units.flatMap((unit) => [unit >> 8, unit & 255]));
  assert.equal(decodeFileText(little), text);
  assert.equal(decodeFileText(big), text);
  assert.equal(decodeFileText(Uint8Array.of(0xff, 0xfe, ...little)), text);
  assert.equal(decodeFileText(Uint8Array.of(0xfe, 0xff, ...big)), text);
});

Deno.test("decodeFileText() reads UTF-8, and replaces characters of other encodings", () => {
  const plain = new TextEncoder().encode(text);
  assert.equal(decodeFileText(plain), text);
  assert.equal(decodeFileText(Uint8Array.of(0xef, 0xbb, 0xbf, ...plain)), text);
  assert.equal(decodeFileText(new Uint8Array()), "");
  const latin = Uint8Array.from([...text].map((letter) => letter.charCodeAt(0)));
  assert.equal(hasReplacementCharacters(decodeFileText(latin)), true);
  assert.equal(hasReplacementCharacters(text), false);
});
