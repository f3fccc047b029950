/** Encodes and decodes the state file; see `envelope.ts` for its format. */
import { createHash } from "node:crypto";
import {
  checksummedText,
  damaged,
  type DecodedState,
  openEnvelope,
  STATE_CHARACTERS_MAX,
} from "../schemas/envelope.ts";
import type { Json } from "../../lib/json.ts";

/**
 * Wraps `payload` in the envelope of a state file.
 *
 * @throws {RangeError} if the text is too long to be read back.
 */
export function encodeState(payload: Json, version = 1): string {
  const envelope = {
    version,
    checksum: checksumOf(checksummedText(version, payload)),
    payload,
  };
  const text = `${JSON.stringify(envelope, null, 2)}\n`;
  if (text.length <= STATE_CHARACTERS_MAX) return text;
  throw new RangeError(
    `Cannot write a state of ${text.length} characters; the limit is ${STATE_CHARACTERS_MAX}`,
  );
}

/** Decodes a state file; `null` means that it does not exist. */
export function decodeState(text: string | null): DecodedState {
  const opened = openEnvelope(text);
  if (opened.kind !== "unchecked") return opened;
  const { payload, checksum, summed } = opened;
  if (checksum === checksumOf(summed)) return { kind: "intact", payload };
  return damaged("its checksum does not match its content");
}

export function checksumOf(summed: string): string {
  return createHash("sha256").update(summed).digest("hex");
}
