/** A repository in S3-compatible storage. Objects are small, so there are no multipart uploads to clean up. */
import { Buffer } from "node:buffer";
import { createHash } from "node:crypto";
import { backoffMs } from "../../lib/backoff.ts";
import { messageOf } from "../../lib/text.ts";
import { pause } from "../../lib/real_clock.ts";
import { openHttpsClient } from "../../lib/trust_store.ts";
import { CommandFailure, S3Credentials } from "./s3_credentials.ts";
import { readListing, tieringClass } from "./s3_listing.ts";
import { bucketUrl, type S3Location } from "./settings.ts";
import { type Bytes, ColdObject, type PutOptions, type Store, type StoredObject } from "./store.ts";
import { readBlocks } from "./streams.ts";

/** Enough for one part of 16 MB at 105 kB/s, or for four at a time at 420 kB/s. */
const transferMs = 160_000;
const smallRequestMs = 20_000;
const smallBytes = 2 ** 20;
const readBytes = 2 ** 18;
/** More than a part. The buffer grows for a larger object. */
const allocatedBytesMax = 2 ** 25;
const retry = { firstMs: 200 };
const notImplemented = 501;
/** 409 is a conditional write that overlapped with another one. */
const transientStatuses = [408, 409, 429];
/** AWS sends these with status 400. */
const transientCodes = [
  "RequestTimeout",
  "IncompleteBody",
  "BadDigest",
  "XAmzContentSHA256Mismatch",
];
const credentialCodes = [
  "ExpiredToken",
  "TokenRefreshRequired",
  "InvalidToken",
  "InvalidAccessKeyId",
];
const coldCode = "InvalidObjectState";
const expireVersions = "add a lifecycle rule that expires noncurrent versions";

/** By CA file. Stores share them, because a store is opened again after every failure and never closed. */
const httpsClients = new Map<string | null, Deno.HttpClient>();

export function closeHttpsClients(): void {
  for (const client of httpsClients.values()) client.close();
  httpsClients.clear();
}

interface S3Request {
  readonly method: "GET" | "HEAD" | "PUT" | "DELETE";
  /** Below the bucket, with the query. */
  readonly path: string;
  readonly body?: Bytes;
  readonly headers?: Readonly<Record<string, string>>;
  readonly timeoutMs?: number;
}

interface S3Response {
  readonly status: number;
  readonly headers: Headers;
  readonly body: Bytes;
}

/** The start of an object, from attempts whose connection broke. */
interface Received {
  buffer: Bytes;
  bytes: number;
  etag: string | null;
}

class NoResponse extends Error {}

export class S3Store implements Store {
  readonly #location: S3Location;
  readonly #attempts: number;
  readonly #credentials: S3Credentials;
  /** A request has succeeded, so the settings are right. */
  #hasWorked = false;

  /** The pause between two attempts of a request starts at 0.2 s and doubles. */
  constructor(location: S3Location, attempts: number) {
    this.#location = location;
    this.#attempts = attempts;
    this.#credentials = new S3Credentials(location);
  }

  async get(key: string): Promise<Bytes | null> {
    const timeoutMs = key.endsWith(".json") ? smallRequestMs : transferMs;
    const response = await this.#send({ method: "GET", path: this.#path(key), timeoutMs });
    if (response.status === 404 && errorCode(response) !== "NoSuchBucket") return null;
    if (errorCode(response) === coldCode) throw new ColdObject(key);
    return this.#accept(response, `read ${key}`);
  }

  async needsRetrieval({ key, coldClass }: StoredObject): Promise<boolean> {
    const path = this.#path(key);
    if (coldClass !== tieringClass) {
      const headers = { Range: "bytes=0-0" };
      return errorCode(await this.#send({ method: "GET", path, headers })) === coldCode;
    }
    // A read would move the object to the most expensive tier.
    const { headers } = await this.#send({ method: "HEAD", path });
    return headers.has("x-amz-archive-status");
  }

  async put(key: string, body: Bytes, options: PutOptions = {}): Promise<boolean> {
    const headers = {
      // The server verifies the upload against this checksum.
      "X-Amz-Content-Sha256": options.sha256 ?? createHash("sha256").update(body).digest("hex"),
      // A bucket with Object Lock requires this one.
      "Content-MD5": createHash("md5").update(body).digest("base64"),
      ...options.ifAbsent ? { "If-None-Match": "*" } : {},
    };
    const timeoutMs = body.length > smallBytes ? transferMs : smallRequestMs;
    const path = this.#path(key);
    const response = await this.#send({ method: "PUT", path, body, headers, timeoutMs });
    if (response.status === 412) return false;
    if (response.status === notImplemented && options.ifAbsent) return await this.put(key, body);
    this.#accept(response, `write ${key}`);
    return true;
  }

  list(prefix: string, isKnown?: (key: string) => boolean): AsyncIterable<StoredObject> {
    return isKnown ? this.#listSkipping(prefix, isKnown) : this.listAfter(prefix, "");
  }

  /** A stream that fills a page is skipped. In the order of keys, a colon follows the digits. */
  async *#listSkipping(
    prefix: string,
    isKnown: (key: string) => boolean,
  ): AsyncIterable<StoredObject> {
    for (let next: string | null = ""; next !== null;) {
      const objects = this.listAfter(prefix, next);
      next = null;
      for await (const object of objects) {
        yield object;
        if (!object.key.endsWith(".000999") || !isKnown(object.key)) continue;
        next = object.key.replace(/\d+$/, ":");
        break;
      }
    }
  }

  async *listAfter(prefix: string, after: string): AsyncIterable<StoredObject> {
    const root = this.#location.prefix;
    const query = new URLSearchParams({ "list-type": "2", prefix: `${root}${prefix}` });
    if (after !== "") query.set("start-after", `${root}${after}`);
    while (true) {
      const response = await this.#send({ method: "GET", path: `?${query}` });
      const xml = new TextDecoder().decode(this.#accept(response, `list ${prefix}`));
      const page = readListing(xml, root, Date.now());
      if (page === null) {
        throw new Error(`${this.#location.endpoint} is not an S3 server: check s3-endpoint`);
      }
      for (const object of page.objects) if (object.key > after) yield object;
      if (page.next === null) return;
      query.delete("start-after");
      query.set("continuation-token", page.next);
    }
  }

  async remove(key: string): Promise<void> {
    const response = await this.#send({ method: "DELETE", path: this.#path(key) });
    if (response.status !== 404) this.#accept(response, `delete ${key}`);
  }

  #path(key: string): string {
    return `/${`${this.#location.prefix}${key}`.split("/").map(encodeURIComponent).join("/")}`;
  }

  #accept(response: S3Response, action: string): Bytes {
    if (response.status >= 200 && response.status < 300) {
      this.#hasWorked = true;
      return response.body;
    }
    // They may have been replaced.
    this.#credentials.renewSoon();
    const { endpoint, bucket } = this.#location;
    const code = errorCode(response);
    const fix = remedyFor(response.status, code, this.#hasWorked);
    const answer = `HTTP ${response.status} ${code}`.trim();
    throw new Error(`Cannot ${action} in bucket ${bucket}: ${endpoint} answered ${answer}${fix}`);
  }

  async #send(request: S3Request): Promise<S3Response> {
    const received: Received = { buffer: Buffer.alloc(0), bytes: 0, etag: null };
    for (let attempt = 1;; attempt++) {
      const last = attempt >= this.#attempts;
      try {
        const response = await this.#attempt(request, received);
        if (credentialCodes.includes(errorCode(response))) this.#credentials.discard();
        if (last || !isTransient(response)) return response;
      } catch (error) {
        if (error instanceof NoResponse && last) throw this.#unreachable(error.cause);
        // A file with credentials or CAs may be unreadable while it is replaced.
        const mayPass = this.#hasWorked || error instanceof NoResponse ||
          error instanceof CommandFailure;
        if (last || !mayPass) throw error;
      }
      await pause(backoffMs(retry, attempt - 1));
    }
  }

  async #attempt(request: S3Request, received: Received): Promise<S3Response> {
    const { method, path, body = null, timeoutMs = smallRequestMs } = request;
    const url = `${bucketUrl(this.#location)}${path}`;
    const headers = { ...request.headers, ...method === "GET" && rangeAfter(received) };
    const signed = await (await this.#credentials.signer()).sign(url, { method, headers });
    const init = { method, body, headers: signed.headers, ...await this.#https() };
    try {
      const signal = AbortSignal.timeout(timeoutMs);
      const answer = await fetch(signed.url, { ...init, signal, redirect: "manual" });
      return await receive(answer, received);
    } catch (cause) {
      throw new NoResponse("", { cause });
    }
  }

  #unreachable(cause: unknown): Error {
    const { endpoint } = this.#location;
    // The next request reads the CA certificates again, in case one was added.
    closeHttpsClients();
    const reason = messageOf((cause as Error).cause ?? cause).replace(/^.*\): /, "")
      .replace(
        "UnknownIssuer",
        "unknown issuer: add its CA to the system's store, or set s3-ca-file",
      );
    return new Error(`Cannot reach ${endpoint}: ${reason}`);
  }

  async #https(): Promise<{ readonly client?: Deno.HttpClient }> {
    const { endpoint, caFile } = this.#location;
    if (new URL(endpoint).protocol !== "https:") return {};
    if (!httpsClients.has(caFile)) {
      // HTTP/2 would send all parts through one connection, and the server's flow control window
      // would limit each to as little as 64 kB per round trip. S3 itself is HTTP/1.1.
      const opened = await openHttpsClient(caFile, "s3-ca-file", { http2: false });
      if (httpsClients.has(caFile)) opened.close();
      else httpsClients.set(caFile, opened);
    }
    return { client: httpsClients.get(caFile)! };
  }
}

function isTransient(response: S3Response): boolean {
  const { status } = response;
  return (status >= 500 && status !== notImplemented) || transientStatuses.includes(status) ||
    [...transientCodes, ...credentialCodes].includes(errorCode(response));
}

function rangeAfter({ bytes, etag }: Received): Record<string, string> {
  return etag === null || bytes === 0 ? {} : { Range: `bytes=${bytes}-` };
}

/** Adds to `received` as the data arrives, so that the next attempt can continue there. */
async function receive(response: Response, received: Received): Promise<S3Response> {
  const { status, headers } = response;
  if (!response.ok) return { status, headers, body: await response.bytes() };
  const continues = status === 206 && received.etag !== null && received.bytes > 0;
  if (continues && headers.get("ETag") !== received.etag) {
    received.etag = null;
    await response.body?.cancel();
    throw new Error("the object changed during its download");
  }
  const announced = Math.min(Number(headers.get("Content-Length")) || 0, allocatedBytesMax);
  if (!continues) Object.assign(received, { buffer: Buffer.alloc(announced), bytes: 0 });
  received.etag = headers.get("ETag");
  const { body } = response;
  const chunks = body !== null && announced > smallBytes
    ? readBlocks(body, { bytes: readBytes, reuse: true }, 1)
    : body ?? [];
  for await (const chunk of chunks) {
    const end = received.bytes + chunk.length;
    if (end > received.buffer.length) received.buffer = Buffer.concat([received.buffer], 2 * end);
    received.buffer.set(chunk, received.bytes);
    received.bytes = end;
  }
  return { status, headers, body: received.buffer.subarray(0, received.bytes) };
}

/** Only the code is shown, because the rest of an S3 error may repeat the credentials. */
function errorCode({ status, body }: S3Response): string {
  if (status < 300) return "";
  return /<Code>(\w+)</.exec(new TextDecoder().decode(body.subarray(0, 2_000)))?.[1] ?? "";
}

/** The end of an error message; empty for a failure of the storage itself. */
function remedyFor(status: number, code: string, hasWorked: boolean): string {
  if (code === "NoSuchBucket") return ": create the bucket";
  if (/Versions|VersionLimit/.test(code)) return `: ${expireVersions}`;
  if (status === 403 || credentialCodes.includes(code)) {
    return ": check the S3 credentials, their permissions and this host's clock";
  }
  if (status >= 500) return "";
  return hasWorked
    ? `: check the bucket's quota. If it limits the versions of an object, ${expireVersions}`
    : ": check s3-endpoint, s3-region and s3-virtual-hosted";
}
