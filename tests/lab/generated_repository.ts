/**
 * A generated repository on the S3 mock, which also accepts writes and deletions.
 *
 *     await using generated = new GeneratedRepository(shapes.week);
 *     await run([...program, "backup", "list", ...generated.flags()], limits);
 */
import { CatalogReader } from "../../backup/repository/catalog_reader.ts";
import { Repository } from "../../backup/repository/repository.ts";
import { settingsOf } from "../../backup/repository/settings.ts";
import type { Bytes, StoredObject } from "../../backup/repository/store.ts";
import { labCluster } from "./archived_server.ts";
import { GeneratedRecords, type Identity, type Section, type Shape } from "./generated_records.ts";
import { s3Error, S3Mock } from "./s3_mock.ts";

const pageSize = 1_000;
const usual = { cluster: labCluster, origin: `${labCluster}:1`, serverVersion: "8.4.0" };

export class GeneratedRepository implements AsyncDisposable {
  /** Its `objects` are those that were written later. */
  readonly s3 = new S3Mock();
  readonly records: GeneratedRecords;
  /** The keys that were deleted or overwritten. */
  readonly removed = new Set<string>();
  listings = 0;

  constructor(shape: Shape, identity: Partial<Identity> = {}) {
    this.records = new GeneratedRecords(shape, { ...usual, ...identity });
    this.s3.intercept = (request, serve) => this.#answer(request) ?? serve();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.s3[Symbol.asyncDispose]();
  }

  /** The options of a command that opens it. */
  flags(endpoint = this.s3.endpoint): readonly string[] {
    const { url } = this.s3.options();
    const credentials = ["--s3-credentials-file", this.s3.credentialsFile];
    return ["--repository", url, "--s3-endpoint", endpoint, ...credentials];
  }

  /** Writes the index as this version's maintenance does, but reads the records without HTTP. */
  async addIndex(): Promise<void> {
    const repository = await Repository.open(settingsOf(this.s3.options()));
    repository.store.get = (key) => Promise.resolve(this.get(key));
    await new CatalogReader(repository).updateIndex();
  }

  get(key: string): Bytes | null {
    const written = this.s3.objects.get(key);
    if (written !== undefined || this.removed.has(key)) return written?.content ?? null;
    const section = this.records.sections.findLast((section) => section.key(0) <= key);
    const at = section === undefined ? -1 : firstAfter(section, key) - 1;
    return section?.key(at) === key ? section.content?.(at) as Bytes ?? null : null;
  }

  /** In order. */
  *list(prefix: string, after = ""): Generator<StoredObject, undefined> {
    const start = after > prefix ? after : prefix;
    const written = [...this.s3.objects].filter(([key]) => key > start && key.startsWith(prefix))
      .map(([key, { content, modifiedAt }]) => ({ key, bytes: content.length, modifiedAt }))
      .sort((a, b) => a.key < b.key ? 1 : -1);
    const modifiedAt = this.records.endedAt;
    for (const section of this.records.sections) {
      if (section.key(section.length - 1) <= start) continue;
      for (let at = firstAfter(section, start); at < section.length; at++) {
        const key = section.key(at);
        if (!key.startsWith(prefix)) break;
        while (written.length > 0 && written.at(-1)!.key < key) yield written.pop()!;
        if (!this.removed.has(key)) yield { key, bytes: section.bytes(at), modifiedAt };
      }
    }
    yield* written.reverse();
  }

  #answer({ method, url, headers }: Request): Response | null {
    const { pathname, searchParams: query } = new URL(url);
    const key = decodeURIComponent(pathname.split("/").slice(2).join("/"));
    if (method === "PUT" && headers.has("If-None-Match") && this.get(key) !== null) {
      return s3Error(412, "PreconditionFailed");
    }
    if (method !== "GET") {
      this.removed.add(key);
      return null;
    }
    if (key !== "") {
      const content = this.get(key);
      return content === null ? null : new Response(content);
    }
    this.listings++;
    const after = query.get("continuation-token") ?? query.get("start-after") ?? "";
    return new Response(
      pageOf(this.list(query.get("prefix") ?? "", after).take(pageSize).toArray()),
    );
  }
}

function firstAfter(section: Section, key: string): number {
  let low = 0;
  for (let high = section.length; low < high;) {
    const middle = (low + high) >>> 1;
    if (section.key(middle) > key) high = middle;
    else low = middle + 1;
  }
  return low;
}

/** With the fields that AWS sends. */
function pageOf(objects: readonly StoredObject[]): string {
  const times = new Map<number, string>();
  const entries = objects.map(({ key, bytes, modifiedAt }) => {
    const time = times.getOrInsertComputed(modifiedAt, (at) => new Date(at).toISOString());
    return `<Contents><Key>${key}</Key><LastModified>${time}</LastModified>` +
      `<ETag>&quot;d41d8cd98f00b204e9800998ecf8427e&quot;</ETag><Size>${bytes}</Size>` +
      "<StorageClass>STANDARD</StorageClass></Contents>";
  });
  const token = `<NextContinuationToken>${objects.at(-1)?.key}</NextContinuationToken>`;
  const isTruncated = `<IsTruncated>${objects.length === pageSize}</IsTruncated>`;
  return `<ListBucketResult>${token}${isTruncated}${entries.join("")}</ListBucketResult>`;
}
