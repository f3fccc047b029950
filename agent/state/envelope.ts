/**
 * What the state file looks like: a payload that is opaque here, in an envelope with a version and a checksum.
 * Reading it never guesses. A file that is damaged or newer than this program is told apart from a missing
 * one, because a node that forgets its votes may vote twice.
 */
import { isRecord, parseJson } from "../rpc/json.ts";

/** Version of the envelope and of the payload inside. Raise it when an older agent must not read. */
export const STATE_VERSION = 1;

/** A state is a few kilobytes, with GTID sets full of gaps a few hundred; more is something else. */
export const STATE_CHARACTERS_MAX = 4 * 1024 * 1024;

export type Json =
  | null
  | boolean
  | number
  | string
  | readonly Json[]
  | { readonly [key: string]: Json };

export interface Intact {
  readonly kind: "intact";
  readonly payload: unknown;
}

/** The agent must stop: an operator decides what the file was. */
export interface Damaged {
  readonly kind: "damaged";
  readonly because: string;
}

export type DecodedState =
  | { readonly kind: "missing" }
  | Intact
  | Damaged
  /** Written by a later program; this one must not touch it. */
  | { readonly kind: "newer"; readonly version: number; readonly because: string };

/** A payload whose checksum is still to be compared with the SHA-256 of `summed`. */
export interface Unchecked {
  readonly kind: "unchecked";
  readonly payload: unknown;
  readonly checksum: unknown;
  readonly summed: string;
}

/** Reads the text of a state file; `null` stands for a file that does not exist. */
export function openEnvelope(text: string | null): Exclude<DecodedState, Intact> | Unchecked {
  if (text === null) return { kind: "missing" };
  if (text.length > STATE_CHARACTERS_MAX) {
    return damaged(`it has ${text.length} characters, the most is ${STATE_CHARACTERS_MAX}`);
  }
  const document = parseJson(text);
  if (!isRecord(document)) return damaged("it is not a complete JSON document");
  const { version, checksum, payload } = document;
  if (typeof version !== "number" || !Number.isSafeInteger(version) || version < 1) {
    return damaged("it names no version");
  }
  if (version > STATE_VERSION) {
    const because = `it was written as version ${version}, this program reads up to version ` +
      `${STATE_VERSION}: run the newer program again`;
    return { kind: "newer", version, because };
  }
  if (payload === undefined) return damaged("it has no payload");
  return {
    kind: "unchecked",
    payload,
    checksum,
    summed: checksummedText(version, payload as Json),
  };
}

export function damaged(because: string): Damaged {
  return { kind: "damaged", because };
}

/** What the checksum is made of. The version is in it, so that a flipped digit there is seen. */
export function checksummedText(version: number, payload: Json): string {
  return `${version}\n${canonical(payload)}`;
}

/** JSON with sorted keys and no blanks, so that equal payloads have equal text. */
function canonical(value: Json): string {
  if (Array.isArray(value)) return `[${value.map(canonical).join(",")}]`;
  if (isRecord(value)) {
    const entries = Object.keys(value).filter((key) => value[key] !== undefined).sort()
      .map((key) => `${JSON.stringify(key)}:${canonical(value[key] as Json)}`);
    return `{${entries.join(",")}}`;
  }
  return JSON.stringify(value);
}
