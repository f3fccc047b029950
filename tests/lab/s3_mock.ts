/**
 * An S3 server in this process, with the rules that AWS documents for a versioned bucket with Object Lock. It counts
 * requests and injects faults. It does not verify signatures; the tests on real servers do.
 */
import { createHash } from "node:crypto";
import type { RepositoryOptions } from "../../backup/repository/settings.ts";
import type { Bytes } from "../../backup/repository/store.ts";

const bucket = "backups";
const pageSize = 1_000;

export function s3Error(status: number, code: string): Response {
  return new Response(`<Error><Code>${code}</Code></Error>`, { status });
}

export class S3Mock implements AsyncDisposable {
  readonly objects = new Map<string, { readonly content: Bytes; readonly modifiedAt: number }>();
  readonly credentialsFile = Deno.makeTempFileSync({ prefix: "xenon-s3-" });
  readonly endpoint: string;
  requests = 0;
  /** The size of all overwritten versions, which a versioned bucket keeps. */
  overwrittenBytes = 0;
  /** The number of writes, by key. */
  readonly versions = new Map<string, number>();
  /** By key. Such an object cannot be read until its key is in `retrieved`. */
  readonly coldClasses = new Map<string, "GLACIER" | "DEEP_ARCHIVE" | "INTELLIGENT_TIERING">();
  readonly retrieved = new Set<string>();
  conditionalWrites: "honored" | "ignored" | "refused" = "honored";
  /** Answers every request. `serve` executes it, so a fault may come before or after that. */
  intercept = (_request: Request, serve: () => Response): Response | Promise<Response> => serve();
  readonly #server: Deno.HttpServer<Deno.NetAddr>;
  #listing = { prefix: "", keys: [] as readonly string[] };
  #token = "";

  constructor(tls?: Deno.TlsCertifiedKeyPem) {
    // S3 requests honour http_proxy, here and in child processes.
    for (const name of ["no_proxy", "NO_PROXY"]) Deno.env.set(name, "127.0.0.1");
    const listen = { hostname: "127.0.0.1", port: 0, onListen: () => {}, ...tls };
    this.#server = Deno.serve(listen, async (request) => {
      this.requests++;
      const body = await request.bytes();
      return await this.intercept(request, () => this.#serve(request, body));
    });
    this.endpoint = `${tls === undefined ? "http" : "https"}://127.0.0.1:${this.#server.addr.port}`;
    this.expireToken();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#server.shutdown();
    await Deno.remove(this.credentialsFile);
  }

  options(): RepositoryOptions {
    return {
      url: `s3://${bucket}`,
      s3Endpoint: this.endpoint,
      s3Region: "us-east-1",
      s3CredentialsFile: this.credentialsFile,
      s3CredentialsCommand: "",
      keyFile: "",
      bandwidthMegabytes: 0,
    };
  }

  /** Refuses the current session token, and writes a new one to the credentials file. */
  expireToken(Expiration?: Date): void {
    this.#token = crypto.randomUUID();
    const credentials = { AccessKeyId: "test", SecretAccessKey: "test", SessionToken: this.#token };
    Deno.writeTextFileSync(this.credentialsFile, JSON.stringify({ ...credentials, Expiration }));
  }

  #serve({ method, url, headers }: Request, body: Bytes): Response {
    if (headers.get("X-Amz-Security-Token") !== this.#token) return s3Error(400, "ExpiredToken");
    const { pathname, searchParams } = new URL(url);
    const key = decodeURIComponent(pathname.slice(`/${bucket}/`.length));
    if (method === "PUT") return this.#put(key, headers, body);
    if (method === "GET") return key === "" ? this.#list(searchParams) : this.#get(key, headers);
    if (method === "HEAD") {
      const isArchived = this.coldClasses.get(key) === "INTELLIGENT_TIERING" && this.#isCold(key);
      const headers = isArchived ? { "x-amz-archive-status": "ARCHIVE_ACCESS" } : {};
      return new Response(null, { status: this.objects.has(key) ? 200 : 404, headers });
    }
    this.objects.delete(key);
    return new Response(null, { status: 204 });
  }

  #put(key: string, headers: Headers, content: Bytes): Response {
    if (!headers.has("Content-MD5")) return s3Error(400, "InvalidRequest");
    if (headers.get("Content-MD5") !== md5(content)) return s3Error(400, "BadDigest");
    const condition = headers.has("If-None-Match") ? this.conditionalWrites : "ignored";
    if (condition === "refused") return s3Error(501, "NotImplemented");
    if (condition === "honored" && this.objects.has(key)) return s3Error(412, "PreconditionFailed");
    this.overwrittenBytes += this.objects.get(key)?.content.length ?? 0;
    this.coldClasses.delete(key);
    this.versions.set(key, (this.versions.get(key) ?? 0) + 1);
    this.objects.set(key, { content, modifiedAt: Date.now() });
    return new Response();
  }

  #get(key: string, headers: Headers): Response {
    const content = this.objects.get(key)?.content;
    if (content === undefined) return s3Error(404, "NoSuchKey");
    if (this.#isCold(key)) return s3Error(403, "InvalidObjectState");
    const [range, first = 0, last] = /^bytes=(\d+)-(\d+)?$/.exec(headers.get("Range") ?? "") ?? [];
    return new Response(content.subarray(Number(first), Number(last ?? content.length) + 1), {
      status: range === undefined ? 200 : 206,
      headers: { ETag: `"${md5(content)}"` },
    });
  }

  #isCold(key: string): boolean {
    return this.coldClasses.has(key) && !this.retrieved.has(key);
  }

  #list(query: URLSearchParams): Response {
    const prefix = query.get("prefix") ?? "";
    const after = query.get("continuation-token") ?? query.get("start-after") ?? "";
    if (!query.has("continuation-token") || prefix !== this.#listing.prefix) {
      const keys = this.objects.keys().filter((key) => key.startsWith(prefix)).toArray().sort();
      this.#listing = { prefix, keys };
    }
    const page = this.#listing.keys.values().filter((key) => key > after && this.objects.has(key))
      .take(pageSize).toArray();
    const entries = page.map((key) => {
      const { content, modifiedAt } = this.objects.get(key)!;
      return `<Contents><Key>${key}</Key><Size>${content.length}</Size>` +
        `<StorageClass>${this.coldClasses.get(key) ?? "STANDARD"}</StorageClass>` +
        `<LastModified>${new Date(modifiedAt).toISOString()}</LastModified></Contents>`;
    });
    const isTruncated = page.length === pageSize;
    return new Response(
      `<ListBucketResult>${entries.join("")}<IsTruncated>${isTruncated}</IsTruncated>` +
        `<NextContinuationToken>${page.at(-1)}</NextContinuationToken></ListBucketResult>`,
    );
  }
}

function md5(content: Bytes): string {
  return createHash("md5").update(content).digest("base64");
}
