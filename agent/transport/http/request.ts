/** Builds the request that handlers see, and enforces the limits on its body. */
import { type Message, readBody } from "./body.ts";
import { exceededJsonLimit, READ_MS_MAX } from "./limits.ts";
import { BODY_BYTES_MAX, HttpError, type HttpRequest } from "./route.ts";
import { parseJson } from "../../../lib/json.ts";

export interface RequestParts extends Message, Omit<HttpRequest, "bytes" | "json" | "signal"> {
  /** Called only if a handler uses the signal; few do. */
  readonly signal: () => AbortSignal;
  /** Calls `then` after `ms`, unless the returned function is called first. */
  readonly after: (ms: number, then: () => void) => () => void;
  readonly onLimit: (limit: string) => void;
}

export function createRequest(parts: RequestParts): HttpRequest {
  const { method, url, headers, remote, encrypted, peerName, authenticated } = parts;
  return {
    method,
    url,
    headers,
    remote,
    ends: parts.ends,
    encrypted,
    peerName,
    authenticated,
    get signal() {
      return parts.signal();
    },
    bytes: (bytesMax = BODY_BYTES_MAX) => readBytes(parts, bytesMax),
    json: (bytesMax = BODY_BYTES_MAX) => readJson(parts, bytesMax),
  };
}

async function readBytes(parts: RequestParts, bytesMax: number): Promise<Uint8Array> {
  const timeout = new AbortController();
  const cancel = parts.after(READ_MS_MAX, () => timeout.abort());
  const body = await readBody(parts, { bytesMax, signal: timeout.signal });
  cancel();
  if (body.kind === "read") return body.bytes;
  if (body.kind === "tooLarge") {
    parts.onLimit("the request body is too large");
    throw new HttpError(413, `The request body is larger than ${bytesMax} bytes`);
  }
  if (timeout.signal.aborted) parts.onLimit(`the request body took over ${READ_MS_MAX} ms`);
  throw new HttpError(408, `The request body did not arrive: ${body.reason}`);
}

async function readJson(parts: RequestParts, bytesMax: number): Promise<unknown> {
  const text = new TextDecoder().decode(await readBytes(parts, bytesMax));
  if (text === "") return undefined;
  const limit = exceededJsonLimit(text);
  if (limit !== null) {
    parts.onLimit(limit);
    throw new HttpError(400, limit);
  }
  const value = parseJson(text);
  if (value === undefined) throw new HttpError(400, "The request body is not valid JSON");
  return value;
}
