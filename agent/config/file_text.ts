/** Text of a file that a person saved, whatever their editor calls "Unicode". Pure. */

/**
 * Decodes UTF-8 and UTF-16, with a mark or without. Letters of an older code page become U+FFFD: which
 * page it was, the bytes do not say.
 */
export function decodeFileText(bytes: Uint8Array): string {
  return new TextDecoder(encodingOf(bytes)).decode(bytes);
}

/** True where letters were in no encoding that can be told from the file. */
export function hasReplacementCharacters(text: string): boolean {
  return text.includes("\ufffd");
}

/** True for a secret with a blank that an editor or a web page may have left in it. */
export function hasUnusualSpace(secret: string): boolean {
  return secret.trim() !== secret || /[\u00a0\u2000-\u200b\u202f\u3000]/.test(secret);
}

export const unusualSpace =
  "a blank at an end, or a no-break one, which counts: remove it if it slipped in";

/** Without a mark the zeros tell: our files begin with ASCII, whose other half is 0 in UTF-16. */
function encodingOf([first, second]: Uint8Array): "utf-8" | "utf-16le" | "utf-16be" {
  if (second === undefined) return "utf-8";
  if ((first === 0xff && second === 0xfe) || (first !== 0 && second === 0)) return "utf-16le";
  if ((first === 0xfe && second === 0xff) || (first === 0 && second !== 0)) return "utf-16be";
  return "utf-8";
}
