/** Reads the body of a request or a response, with a size limit and a signal for the time limit. */
import { messageOf } from "../../../lib/text.ts";
import type { HeaderReader } from "./route.ts";

/** The web's `Request` and `Response` have this shape too. */
export interface Message {
  readonly headers: HeaderReader;
  readonly body: AsyncIterable<Uint8Array> | null;
}

export type BodyRead =
  | { readonly kind: "read"; readonly bytes: Uint8Array }
  | { readonly kind: "tooLarge" }
  /** The other side closed the connection, or the signal was aborted. */
  | { readonly kind: "broken"; readonly reason: string };

const late: BodyRead = { kind: "broken", reason: "it took too long" };

/** Unless the result is "read", part of the body is unread and the caller must close the connection. */
export async function readBody(
  { headers, body }: Message,
  { bytesMax, signal }: { readonly bytesMax: number; readonly signal: AbortSignal },
): Promise<BodyRead> {
  if (body === null) return { kind: "read", bytes: new Uint8Array() };
  if (Number(headers.get("content-length") ?? "0") > bytesMax) return { kind: "tooLarge" };
  if (signal.aborted) return late;
  const aborted = Promise.withResolvers<BodyRead>();
  const onAbort = () => aborted.resolve(late);
  signal.addEventListener("abort", onAbort, { once: true });
  try {
    return await Promise.race([collect(body, bytesMax), aborted.promise]);
  } catch (error) {
    return { kind: "broken", reason: messageOf(error) };
  } finally {
    signal.removeEventListener("abort", onAbort);
  }
}

/** Copies into one growing buffer, because a list of one-byte chunks would use far more memory. */
async function collect(body: AsyncIterable<Uint8Array>, bytesMax: number): Promise<BodyRead> {
  // Leaving a `for await` loop early would destroy the socket before the refusal is sent.
  const parts = body[Symbol.asyncIterator]();
  let bytes = new Uint8Array();
  let length = 0;
  for (let part = await parts.next(); part.done !== true; part = await parts.next()) {
    const needed = length + part.value.length;
    if (needed > bytesMax) return { kind: "tooLarge" };
    if (needed > bytes.length) {
      const larger = new Uint8Array(Math.min(bytesMax, Math.max(needed, 2 * length)));
      larger.set(bytes);
      bytes = larger;
    }
    bytes.set(part.value, length);
    length = needed;
  }
  return { kind: "read", bytes: bytes.subarray(0, length) };
}

/** Adapts the headers of a `node:http` message. */
export function headerReader(
  headers: Readonly<Record<string, string | string[] | undefined>>,
): HeaderReader {
  return { get: (name) => Object.hasOwn(headers, name) ? String(headers[name]) : null };
}
