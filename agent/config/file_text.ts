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
