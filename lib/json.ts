/** Types and helpers for JSON values. */

export type Json =
  | null
  | boolean
  | number
  | string
  | readonly Json[]
  | { readonly [key: string]: Json };

/** Branded strings stay as they are. */
export type DeepReadonly<T> = unknown extends T ? T
  : T extends string ? T
  : { readonly [K in keyof T]: DeepReadonly<T[K]> };

/** Returns undefined for invalid JSON, because the parser's error message would quote the text. */
export function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

/** True for an object that is not an array. */
export function isRecord(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}
