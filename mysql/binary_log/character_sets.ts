/** Decodes a logged statement, which is in the character set of its client. Pure. */
import { isAscii } from "node:buffer";

export interface DecodedText {
  readonly text: string;
  /** The server may have read other names than those in `text`. */
  readonly isUndecodable: boolean;
}

/**
 * The collations of the character sets that a `TextDecoder` reads exactly as MySQL does. Those of
 * sjis, ujis, big5, gb18030 and several others differ in some characters.
 */
const encodings: Readonly<Record<string, readonly number[]>> = {
  "windows-1250": [26, 34, 44, 66, 99],
  "windows-1251": [14, 23, 50, 51, 52],
  "windows-1252": [5, 8, 15, 31, 47, 48, 49, 94],
  "windows-1256": [57, 67],
  "windows-1257": [29, 58, 59],
  "iso-8859-2": [2, 9, 21, 27, 77],
  "iso-8859-13": [20, 41, 42, 79],
  "koi8-r": [7, 74],
  "macintosh": [39, 53],
  "gbk": [28, 87],
  "shift_jis": [95, 96], // cp932
  "euc-kr": [19, 85],
};
const decoders = new Map(
  Object.entries(encodings).flatMap(([label, collations]) =>
    collations.map((collation) => [collation, new TextDecoder(label)] as const)
  ),
);
const utf8 = new TextDecoder();

const swe7Collations = [10, 82];
/** These ASCII codes are letters in swe7. A backtick is one if it is doubled within a name. */
const swe7Letters = /[@[\\\]^{|}~]|``/;

/** With the character set `binary` (63), the server takes names as UTF-8. */
function isUtf8(collation: number): boolean {
  return [33, 45, 46, 63, 76, 83].includes(collation) ||
    collation >= 192 && collation <= 247 || collation >= 255 && collation <= 323;
}

export function decodeStatement(bytes: Uint8Array, collation: number): DecodedText {
  const decoder = decoders.get(collation);
  const text = (decoder ?? utf8).decode(bytes);
  // Invalid UTF-8 can only be in a string or a comment, and does not move its end.
  if (isUtf8(collation)) return { text, isUndecodable: false };
  // A no-break space separates words in some character sets, and belongs to them in others.
  if (decoder !== undefined) return { text, isUndecodable: /[\ufffd\xa0]/.test(text) };
  const isSwedish = swe7Collations.includes(collation) && swe7Letters.test(text);
  return { text, isUndecodable: isSwedish || !isAscii(bytes) };
}

/** Whether a statement has the same names in every character set. */
export function isPortable(text: string): boolean {
  return !/\P{ASCII}/u.test(text) && !swe7Letters.test(text);
}
