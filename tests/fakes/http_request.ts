/** Requests for tests that call a handler without a socket. */
import { createRequest } from "../../agent/transport/http/request.ts";
import type { HttpReply, HttpRequest } from "../../agent/transport/http/route.ts";

export interface FakeRequest
  extends Partial<Pick<HttpRequest, "method" | "remote" | "encrypted" | "peerName" | "signal">> {
  readonly path: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string | Uint8Array | ReadableStream<Uint8Array>;
}

export function fakeRequest(fake: FakeRequest): HttpRequest {
  const { path, headers, body = null, signal = new AbortController().signal, ...rest } = fake;
  return createRequest({
    method: "GET",
    remote: "127.0.0.1",
    encrypted: false,
    peerName: null,
    ...rest,
    url: new URL(path, "http://agent"),
    headers: new Headers(headers),
    body: new Response(body instanceof Uint8Array ? body.slice() : body).body,
    signal: () => signal,
    authenticated() {},
    after: () => () => {},
    onLimit() {},
  });
}

/** Converts a reply that is not streamed. */
export function responseOf({ status, headers, body }: HttpReply): Response {
  if (body instanceof Uint8Array) return new Response(body.slice(), { status, headers });
  if (body === null || typeof body === "string") return new Response(body, { status, headers });
  throw new TypeError("Cannot convert a streamed reply");
}
