/** Which events each URL has got, in a file of its own. Without it nothing old is posted. */
import * as v from "valibot";
import { messageOf } from "../../lib/message_of.ts";
import type { Files, Log } from "../ports.ts";
import { parseJson } from "../rpc/json.ts";
import type { WebhookEvent } from "./webhook_event.ts";

/** The history keeps no more changes than that. */
const idsMax = 400;

const text = v.pipe(v.string(), v.maxLength(200));
const schema = v.object({
  version: v.literal(1),
  urls: v.record(text, v.object({ since: v.pipe(v.number(), v.finite()), got: v.array(text) })),
});

type Urls = v.InferOutput<typeof schema>["urls"];

export interface DeliveredOptions {
  readonly files: Files;
  readonly path: string;
  readonly log: Log;
  readonly date: () => number;
}

/** A URL is known by its digest, as it may hold a password. */
export class DeliveredEvents {
  readonly #options: DeliveredOptions;
  #urls: Urls;
  /** Nothing that happened before is news for a URL that was not there at the last look. */
  #lookedAt: number;

  private constructor(options: DeliveredOptions, urls: Urls) {
    this.#options = options;
    this.#urls = urls;
    this.#lookedAt = options.date();
  }

  /** Never rejects. */
  static async open(options: DeliveredOptions): Promise<DeliveredEvents> {
    const { files, path, log } = options;
    try {
      const read = v.safeParse(schema, parseJson(await files.read("openWebhooks", path) ?? ""));
      return new DeliveredEvents(options, read.success ? read.output.urls : {});
    } catch (error) {
      log.write("warning", `Cannot read what webhooks have got: ${messageOf(error)}`, {});
      return new DeliveredEvents(options, {});
    }
  }

  /** Takes note of which URLs there are. */
  async know(keys: readonly string[]): Promise<void> {
    const since = this.#lookedAt;
    this.#lookedAt = this.#options.date();
    const known = Object.keys(this.#urls);
    if (known.length === keys.length && keys.every((key) => known.includes(key))) return;
    const urls = keys.map((key) => [key, this.#urls[key] ?? { since, got: [] }] as const);
    await this.#save(Object.fromEntries(urls));
  }

  lacks(key: string, { id, at }: WebhookEvent): boolean {
    const known = this.#urls[key];
    return known !== undefined && Date.parse(at) >= known.since && !known.got.includes(id);
  }

  async add(key: string, { id }: WebhookEvent): Promise<void> {
    const known = this.#urls[key];
    if (known === undefined) return;
    const got = [...known.got, id].slice(-idsMax);
    await this.#save({ ...this.#urls, [key]: { ...known, got } });
  }

  /** Where that fails a receiver gets an event twice after the next start. */
  async #save(urls: Urls): Promise<void> {
    this.#urls = urls;
    const { files, path, log } = this.#options;
    const written = `${JSON.stringify({ version: 1, urls })}\n`;
    await files.writeDurably("saveWebhooks", path, written).catch((error) => {
      log.write("warning", `Cannot write what webhooks have got: ${messageOf(error)}`, {});
    });
  }
}
