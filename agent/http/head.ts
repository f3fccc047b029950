/** The heads of HTTP/1.1 messages (RFC 9112): everything above the body. */

/** What is asked of headers; those of the web's `Request` and `Response` fit too. */
export interface HeaderLines {
  get(name: string): string | null;
  has(name: string): boolean;
}

export interface ResponseHead {
  readonly status: number;
  readonly keeps: boolean;
  readonly headers: HeaderLines;
  /** Infinity where the body ends with the connection. */
  readonly bodyBytes: number;
}

export interface RequestHead {
  readonly method: string;
  readonly target: string;
  /** Does the caller keep the connection for another request? */
  readonly keeps: boolean;
  readonly headers: HeaderLines;
  /** Null where the body comes in chunks. */
  readonly bodyBytes: number | null;
}

const carriageReturn = 13;
const lineFeed = 10;

/** Where the body begins; -1 while the head is not complete. */
export function bodyStart(bytes: Uint8Array): number {
  for (
    let at = bytes.indexOf(carriageReturn);
    at >= 0;
    at = bytes.indexOf(carriageReturn, at + 1)
  ) {
    if (
      bytes[at + 1] === lineFeed && bytes[at + 2] === carriageReturn && bytes[at + 3] === lineFeed
    ) return at + 4;
  }
  return -1;
}

/** Null for what is no response. */
export function readResponseHead(text: string): ResponseHead | null {
  const { first, headers } = linesOf(text);
  const [, minor, status] = /^HTTP\/1\.([01]) (\d{3})(?: .*)?$/.exec(first) ?? [];
  const bodyBytes = headers === null ? null : lengthOf(headers);
  if (status === undefined || headers === null || bodyBytes === null) return null;
  const empty = status === "204" || status === "304";
  return {
    status: Number(status),
    headers,
    bodyBytes: empty ? 0 : bodyBytes ?? Infinity,
    keeps: keeps(headers, minor) && (empty || bodyBytes !== undefined),
  };
}

/** Null for what is no request, or one whose end two readers could see at different places. */
export function readRequestHead(text: string): RequestHead | null {
  const { first, headers } = linesOf(text);
  const [, method, target, minor] = /^([A-Z]{1,20}) (\S+) HTTP\/1\.([01])$/.exec(first) ?? [];
  if (method === undefined || target === undefined || headers === null) return null;
  const chunked = headers.get("transfer-encoding")?.toLowerCase() === "chunked" &&
    !headers.has("content-length") && minor === "1";
  const bodyBytes = chunked ? null : lengthOf(headers);
  if (bodyBytes === null && !chunked) return null;
  const asked = minor === "1" || /\bkeep-alive\b/i.test(headers.get("connection") ?? "");
  return {
    method,
    target,
    headers,
    bodyBytes: bodyBytes === undefined ? 0 : bodyBytes,
    keeps: asked && keeps(headers, "1"),
  };
}

/** A message up to its body. `lines` are complete ones, such as "allow: GET". */
export function writeHead(first: string, lines: Iterable<string>): string {
  return `${[first, ...lines].join("\r\n")}\r\n\r\n`;
}

function linesOf(text: string): { readonly first: string; readonly headers: HeaderLines | null } {
  const [first = "", ...lines] = text.trimEnd().split("\r\n");
  const found = new Map<string, string>();
  for (const line of lines) {
    const colon = line.indexOf(":");
    const name = line.slice(0, Math.max(0, colon)).toLowerCase();
    if (!/^[!#-'*+.^_`|~0-9a-z-]+$/.test(name)) return { first, headers: null };
    const value = line.slice(colon + 1).trim();
    const before = found.get(name);
    found.set(name, before === undefined ? value : `${before}, ${value}`);
  }
  const headers = {
    get: (name: string) => found.get(name) ?? null,
    has: (name: string) => found.has(name),
  };
  return { first, headers };
}

/** Undefined where nothing is said, null where it cannot be told: no agent sends a body in chunks. */
function lengthOf(headers: HeaderLines): number | undefined | null {
  if (headers.has("transfer-encoding")) return null;
  const length = headers.get("content-length");
  if (length === null) return undefined;
  return /^\d{1,15}$/.test(length) ? Number(length) : null;
}

function keeps(headers: HeaderLines, minor = ""): boolean {
  return minor === "1" && !/\bclose\b/i.test(headers.get("connection") ?? "");
}
