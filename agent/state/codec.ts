/** Writes and reads the text of the state file, as `envelope.ts` describes it. */
import { createHash } from "node:crypto";
import {
  checksummedText,
  damaged,
  type DecodedState,
  type Json,
  openEnvelope,
  STATE_CHARACTERS_MAX,
  STATE_VERSION,
} from "./envelope.ts";

/**
 * Wraps `payload` into the text of a state file.
 *
 * @throws {RangeError} when it is so long that it could not be read back.
 */
export function encodeState(payload: Json): string {
  const envelope = {
    version: STATE_VERSION,
    checksum: checksumOf(checksummedText(STATE_VERSION, payload)),
    payload,
  };
  const text = `${JSON.stringify(envelope, null, 2)}\n`;
  if (text.length <= STATE_CHARACTERS_MAX) return text;
  throw new RangeError(
    `Cannot write a state of ${text.length} characters, the most is ${STATE_CHARACTERS_MAX}`,
  );
}

/** Reads the text of a state file; `null` stands for a file that does not exist. */
export function decodeState(text: string | null): DecodedState {
  const opened = openEnvelope(text);
  if (opened.kind !== "unchecked") return opened;
  const { payload, checksum, summed } = opened;
  if (checksum === checksumOf(summed)) return { kind: "intact", payload };
  return damaged("its checksum does not fit its content");
}

function checksumOf(summed: string): string {
  return createHash("sha256").update(summed).digest("hex");
}
