/** A repository in S3-compatible storage. Objects are small, so there are no multipart uploads to clean up. */
import { AwsClient } from "aws4fetch";
import { createHash } from "node:crypto";
import { messageOf } from "../../lib/message_of.ts";
import { pause } from "../../lib/real_clock.ts";
import { readCredentials } from "./s3_credentials.ts";
import type { S3Location } from "./settings.ts";
import type { Bytes, PutOptions, Store, StoredObject } from "./store.ts";

/** Enough for one part of 16 MB at 140 kB/s. */
const transferMs = 120_000;
const smallRequestMs = 20_000;
const smallBytes = 2 ** 20;
const firstRetryMs = 200;

interface S3Request {
  readonly method: "GET" | "PUT" | "DELETE";
  /** Below the bucket, with the query. */
  readonly path: string;
  readonly body?: Bytes;
  readonly headers?: Readonly<Record<string, string>>;
  readonly timeoutMs?: number;
}

interface S3Response {
  readonly status: number;
  readonly body: Bytes;
}

export class S3Store implements Store {
  readonly #location: S3Location;
  readonly #attempts: number;
  #signer: { readonly client: AwsClient; readonly renewAt: number } | null = null;

  /** The pause between two attempts of a request starts at 0.2 s and doubles. */
  constructor(location: S3Location, attempts: number) {
    this.#location = location;
    this.#attempts = attempts;
  }

  async get(key: string): Promise<Bytes | null> {
    const timeoutMs = key.endsWith(".json") ? smallRequestMs : transferMs;
    const response = await this.#send({ method: "GET", path: this.#path(key), timeoutMs });
    if (response.status === 404 && errorCode(response) !== "NoSuchBucket") return null;
    return this.#accept(response, `read ${key}`);
  }

  async put(key: string, body: Bytes, options: PutOptions = {}): Promise<boolean> {
    const headers = {
      // The server verifies the upload against this checksum.
      "X-Amz-Content-Sha256": options.sha256 ?? createHash("sha256").update(body).digest("hex"),
      ...options.ifAbsent ? { "If-None-Match": "*" } : {},
    };
    const timeoutMs = body.length > smallBytes ? transferMs : smallRequestMs;
    const path = this.#path(key);
    const response = await this.#send({ method: "PUT", path, body, headers, timeoutMs });
    if (response.status === 412) return false;
    this.#accept(response, `write ${key}`);
    return true;
  }

  async *list(prefix: string): AsyncIterable<StoredObject> {
    const root = this.#location.prefix;
    const query = new URLSearchParams({ "list-type": "2", prefix: `${root}${prefix}` });
    while (true) {
      const response = await this.#send({ method: "GET", path: `?${query}` });
      const xml = new TextDecoder().decode(this.#accept(response, `list ${prefix}`));
      if (!xml.includes("</ListBucketResult>")) {
        throw new Error(`${this.#location.endpoint} is not an S3 server: check s3-endpoint`);
      }
      for (const [entry] of xml.matchAll(/<Contents>.*?<\/Contents>/gs)) {
        yield {
          key: element(entry, "Key").slice(root.length),
          bytes: Number(element(entry, "Size")),
          modifiedAt: Date.parse(element(entry, "LastModified")),
        };
      }
      if (element(xml, "IsTruncated") !== "true") return;
      query.set("continuation-token", element(xml, "NextContinuationToken"));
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
    if (response.status >= 200 && response.status < 300) return response.body;
    // The next request reads the credentials again, in case they were replaced.
    this.#signer = null;
    const { endpoint, bucket } = this.#location;
    const code = errorCode(response);
    const fix = code === "NoSuchBucket"
      ? ": create the bucket"
      : response.status === 403
      ? ": check the S3 credentials, their permissions and this host's clock"
      : response.status < 500
      ? ": check s3-endpoint and s3-region"
      : "";
    const answer = `HTTP ${response.status} ${code}`.trim();
    throw new Error(`Cannot ${action} in bucket ${bucket}: ${endpoint} answered ${answer}${fix}`);
  }

  async #send(request: S3Request): Promise<S3Response> {
    const { endpoint, bucket } = this.#location;
    const { method, path, body = null, headers = {}, timeoutMs = smallRequestMs } = request;
    for (let attempt = 1;; attempt++) {
      const last = attempt >= this.#attempts;
      const client = await this.#client();
      const signed = await client.sign(`${endpoint}/${bucket}${path}`, { method, headers });
      try {
        const response = await fetch(signed.url, {
          method,
          body,
          headers: signed.headers,
          redirect: "manual",
          signal: AbortSignal.timeout(timeoutMs),
        });
        const { status } = response;
        const content = new Uint8Array(await response.arrayBuffer());
        // 409 is a conditional write that overlapped with another one.
        if (last || (status < 500 && ![408, 409, 429].includes(status))) {
          return { status, body: content };
        }
      } catch (cause) {
        const reason = messageOf((cause as Error).cause ?? cause).replace(/^.*\): /, "");
        if (last) throw new Error(`Cannot reach ${endpoint}: ${reason}`);
      }
      await pause(firstRetryMs * 2 ** (attempt - 1));
    }
  }

  async #client(): Promise<AwsClient> {
    if (this.#signer !== null && Date.now() < this.#signer.renewAt) return this.#signer.client;
    const { renewAt, ...keys } = await readCredentials(this.#location.credentials);
    const client = new AwsClient({ ...keys, service: "s3", region: this.#location.region });
    this.#signer = { client, renewAt };
    return client;
  }
}

/** Only the code is shown, because the rest of an S3 error may repeat the credentials. */
function errorCode({ body }: S3Response): string {
  return /<Code>(\w+)</.exec(new TextDecoder().decode(body.subarray(0, 2_000)))?.[1] ?? "";
}

const entities: Readonly<Record<string, string>> = {
  amp: "&",
  lt: "<",
  gt: ">",
  quot: '"',
  apos: "'",
};

function element(xml: string, name: string): string {
  const text = new RegExp(`<${name}>([^<]*)<`).exec(xml)?.[1] ?? "";
  return text.replace(/&(\w+);/g, (all, entity: string) => entities[entity] ?? all);
}
