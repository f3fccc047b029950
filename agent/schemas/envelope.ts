/**
 * The format of the state file: an opaque payload in an envelope with a version and a checksum. A
 * damaged or newer file is never treated as missing, because a node that forgets its vote could
 * vote twice.
 */
import { isRecord, type Json, parseJson } from "../../lib/json.ts";

/** The version of a new state file, and the highest version that this agent reads. */
export const STATE_VERSION = 3;

/** A state has a few kilobytes, or a few hundred with fragmented GTID sets. */
export const STATE_CHARACTERS_MAX = 4 * 1024 * 1024;

export interface Intact {
  readonly kind: "intact";
  readonly payload: unknown;
}

/** The agent must stop and leave the file to an operator. */
export interface Damaged {
  readonly kind: "damaged";
  readonly reason: string;
}

export type DecodedState =
  | { readonly kind: "missing" }
  | Intact
  | Damaged
  /** Written by a later release; this one must not touch it. */
  | { readonly kind: "newer"; readonly version: number; readonly reason: string };

/** A payload whose checksum must still be compared with the SHA-256 of `summed`. */
export interface Unchecked {
  readonly kind: "unchecked";
  readonly payload: unknown;
  readonly checksum: unknown;
  readonly summed: string;
}

/** Parses the envelope; `null` means that the file does not exist. */
export function openEnvelope(text: string | null): Exclude<DecodedState, Intact> | Unchecked {
  if (text === null) return { kind: "missing" };
  if (text.length > STATE_CHARACTERS_MAX) {
    return damaged(`it has ${text.length} characters; the limit is ${STATE_CHARACTERS_MAX}`);
  }
  const document = parseJson(text);
  if (!isRecord(document)) return damaged("it is not a complete JSON document");
  const { version, checksum, payload } = document;
  if (typeof version !== "number" || !Number.isSafeInteger(version) || version < 1) {
    return damaged("it names no version");
  }
  if (version > STATE_VERSION) {
    const reason = `it was written as version ${version}, this program reads up to version ` +
      `${STATE_VERSION}: run the newer xenon again`;
    return { kind: "newer", version, reason };
  }
  if (payload === undefined) return damaged("it has no payload");
  return {
    kind: "unchecked",
    payload,
    checksum,
    summed: checksummedText(version, payload as Json),
  };
}

export function damaged(reason: string): Damaged {
  return { kind: "damaged", reason };
}

/** The input of the checksum. It includes the version, so that a corrupted version is detected. */
export function checksummedText(version: number, payload: Json): string {
  return `${version}\n${canonical(payload)}`;
}

/** JSON with sorted keys and no whitespace, so that equal payloads have equal text. */
function canonical(value: Json): string {
  if (Array.isArray(value)) return `[${value.map(canonical).join(",")}]`;
  if (isRecord(value)) {
    const entries = Object.keys(value).filter((key) => value[key] !== undefined).sort()
      .map((key) => `${JSON.stringify(key)}:${canonical(value[key] as Json)}`);
    return `{${entries.join(",")}}`;
  }
  return JSON.stringify(value);
}
