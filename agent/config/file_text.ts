/** Characters that have probably entered a value by accident. Pure. */

export function hasReplacementCharacters(text: string): boolean {
  return text.includes("\ufffd");
}

export const replacementCharacter =
  "U+FFFD, left by a wrong conversion: if it is unintended, correct it and save the file as UTF-8";

/** Detects spaces that were probably pasted into a secret by accident. */
export function hasUnusualSpace(secret: string): boolean {
  return secret.trim() !== secret || /[\u00a0\u2000-\u200b\u202f\u3000]/.test(secret);
}

export const unusualSpace =
  "a leading, trailing or no-break space, which is significant: remove it if it is unintended";

/** The byte order mark is optional. Characters of other encodings become U+FFFD. */
export function decodeFileText(bytes: Uint8Array): string {
  return new TextDecoder(encodingOf(bytes)).decode(bytes);
}
/** The files begin with an ASCII character, so in UTF-16 one of the first two bytes is zero. */
function encodingOf([first, second]: Uint8Array): "utf-8" | "utf-16le" | "utf-16be" {
  if (second === undefined) return "utf-8";
  if ((first === 0xff && second === 0xfe) || (first !== 0 && second === 0)) return "utf-16le";
  if ((first === 0xfe && second === 0xff) || (first === 0 && second !== 0)) return "utf-16be";
  return "utf-8";
}
