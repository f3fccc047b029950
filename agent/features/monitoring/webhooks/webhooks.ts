/**
 * Posts events to each configured URL independently. Only deliveries are recorded; pending events
 * are derived from the history, so none is lost in an agent restart and no queue can grow.
 */
import type { HistoryEvent, LeadershipRecord } from "../../../schemas/history.ts";
import {
  missingMs,
  type Outage,
  plannedEvents,
  type WebhookEvent,
  withNames,
} from "./webhook_event.ts";
import {
  type HealthMemory,
  plannedHealthEvent,
  type PrimaryStatus,
  redundancyEvents,
  watchHealth,
} from "./health_events.ts";
import type { Store } from "../../../state/store.ts";
import type { Context } from "../../context.ts";
import { backoffMs } from "../../../../lib/backoff.ts";
import { Periodic } from "../../../../lib/periodic.ts";
import { sha256 } from "../../../credentials/hashes.ts";
import * as v from "valibot";
import { messageOf } from "../../../../lib/text.ts";
import { parseJson } from "../../../../lib/json.ts";
import { isForcedAsynchronous } from "../../../../raft/model/quorum.ts";
import { MemberNames } from "../../../../lib/member_names.ts";

/** Returns null on success, otherwise the reason, which contains no secret. */
export type Post = (
  url: string,
  event: WebhookEvent,
  signal: AbortSignal,
) => Promise<string | null>;

export interface WebhooksOptions extends Pick<Context, "clock" | "date" | "log" | "files"> {
  readonly self: string;
  readonly config: { readonly server: { readonly clusterName: string } };
  readonly urls: () => readonly string[];
  readonly parts: () => readonly LeadershipRecord[];
  readonly path: string;
  readonly post: Post;
  /** Asks the members; null if there is a primary. */
  readonly findOutage: () => Promise<Outage | null>;
  readonly sendsHealthEvents?: () => boolean;
  readonly historyEvents?: () => readonly HistoryEvent[];
  /** Null if there is no primary. */
  readonly primaryStatus: () => Promise<PrimaryStatus | null>;
  readonly store: Pick<Store, "current" | "remember">;
}

/** Delays posts, because a promotion has more urgent disk and network work. */
const checkAfterMs = 1_000;
const outageEveryMs = 5_000;
const retry = { firstMs: 1_000, maxMs: 300_000 };
/** Older events are dropped; they remain in the history. */
const ageMsMax = 86_400_000;
const noHealthEvents: HealthMemory["record"] = { open: [], events: [] };

/** The URL's origin, for logs and replies. Its path and query may contain a secret. */
function shownUrl(url: string): string {
  return URL.parse(url)?.origin ?? "a URL that cannot be read";
}

/** Identifies a URL in a file without revealing it. */
function keyOf(url: string): string {
  return sha256(url).slice(0, 16);
}

export class Webhooks {
  readonly #options: WebhooksOptions;
  readonly #delivered: DeliveredEvents;
  readonly #receivers = new Map<string, Receiver>();
  readonly #stopping = new AbortController();
  #leaderlessSinceMs: number | null;
  readonly #outageCheck: Periodic;
  #outage: Outage | null = null;
  /** Since when the members have reported it. */
  #outageSinceMs = Infinity;
  #health: HealthMemory;
  #soon: (() => void) | null = null;

  private constructor(options: WebhooksOptions, delivered: DeliveredEvents) {
    this.#options = options;
    this.#delivered = delivered;
    this.#leaderlessSinceMs = options.date();
    const { healthEvents: record = noHealthEvents } = options.store.current.memory;
    this.#health = { record, differsSince: {} };
    const run = () => this.#checkOutage().then(() => this.#checkHealth());
    this.#outageCheck = new Periodic({ ...options, run, intervalMs: outageEveryMs }).start();
  }

  /** Never rejects. */
  static async open(options: WebhooksOptions): Promise<Webhooks> {
    const webhooks = new Webhooks(options, await DeliveredEvents.open(options));
    webhooks.checkSoon();
    return webhooks;
  }

  /**
   * Reports whether a writable primary is known. Called after every Raft event, so it must be
   * cheap.
   */
  led(known: boolean): void {
    if (known === (this.#leaderlessSinceMs === null)) return;
    this.#leaderlessSinceMs = known ? null : this.#options.date();
    this.checkSoon();
  }

  /** Schedules a check for new events. */
  checkSoon(): void {
    this.#soon ??= this.#options.clock.after(checkAfterMs, () => {
      this.#soon = null;
      const urls = this.#options.urls();
      void this.#delivered.know(urls.map(keyOf), this.#sendsHealthEvents).then(() => {
        for (const url of urls) this.#receiver(url).hurry();
      });
    });
  }

  /** Posts a test event to every URL now. */
  async test(): Promise<readonly { readonly url: string; readonly because: string | null }[]> {
    const { self, date, urls } = this.#options;
    const now = date();
    const event: WebhookEvent = {
      id: `test-${self}-${Math.round(now)}`,
      type: "test",
      text: `${self} is testing its webhooks; nothing has happened`,
      node: self,
      cluster: "",
      term: 0,
      at: new Date(now).toISOString(),
      leader: null,
      before: null,
      cause: { name: "asked", sentence: "an operator requested a test" },
      writesAway: null,
    };
    return await Promise.all(
      urls().map(async (url) => {
        return { url: shownUrl(url), because: await this.#post(url, event, this.#stopping.signal) };
      }),
    );
  }

  stop(): void {
    this.#soon?.();
    this.#outageCheck.stop();
    this.#stopping.abort(new Error("the agent is stopping"));
    for (const receiver of this.#receivers.values()) receiver.stop();
  }

  get #sendsHealthEvents(): boolean {
    return this.#options.sendsHealthEvents?.() ?? false;
  }

  #post(url: string, event: WebhookEvent, signal: AbortSignal): Promise<string | null> {
    const { config, post, store: { current: { durable, memory } } } = this.#options;
    const names = new MemberNames(
      durable.membership?.members.map(({ id }) => id),
      memory.hostNames,
    );
    return post(url, withNames(event, names, config.server.clusterName), signal);
  }

  /** A node that knows no primary may only be starting, so the others must confirm it throughout. */
  async #checkOutage(): Promise<void> {
    const { urls, date, findOutage } = this.#options;
    const outage = this.#leaderlessSinceMs !== null && urls().length > 0
      ? await findOutage()
      : null;
    this.#outageSinceMs = outage === null ? Infinity : Math.min(this.#outageSinceMs, date());
    const lasts = date() - this.#outageSinceMs >= missingMs - outageEveryMs;
    if (lasts && this.#outage === null) this.checkSoon();
    this.#outage = lasts ? outage : null;
  }

  async #checkHealth(): Promise<void> {
    const { primaryStatus, self, clock, date, store } = this.#options;
    const { record } = this.#health;
    if (this.#sendsHealthEvents !== (this.#delivered.healthSince !== undefined)) this.checkSoon();
    if (this.#sendsHealthEvents) {
      const status = await primaryStatus();
      if (status === null) return;
      const forcedAsynchronous = isForcedAsynchronous(store.current.durable.membership);
      const now = { self, at: clock.now(), date: date(), forcedAsynchronous };
      this.#health = watchHealth(this.#health, status, now);
    } else {
      // When the events are turned on again, they begin with the state of that time.
      const isEmpty = record.open.length + record.events.length === 0;
      this.#health = { record: isEmpty ? record : noHealthEvents, differsSince: {} };
    }
    if (this.#health.record === record) return;
    this.checkSoon();
    await store.remember({ healthEvents: this.#health.record });
  }

  #receiver(url: string): Receiver {
    const known = this.#receivers.get(url);
    if (known !== undefined) return known;
    const { date, urls, self } = this.#options;
    const key = keyOf(url);
    const receiver = new Receiver({
      ...this.#options,
      post: (url, event, signal) => this.#post(url, event, signal),
      signal: this.#stopping.signal,
      url,
      planned: () => {
        if (!urls().includes(url)) return [];
        const parts = this.#options.parts();
        const all = plannedEvents({
          ...this.#options,
          parts,
          outage: this.#outage,
          leaderlessSinceMs: this.#leaderlessSinceMs,
        });
        const redundancy = redundancyEvents(
          self,
          this.#options.historyEvents?.() ?? [],
          parts,
        ).filter(({ at }) => at >= (this.#delivered.healthSince ?? Infinity));
        const health =
          (this.#sendsHealthEvents ? [...this.#health.record.events, ...redundancy] : [])
            .map((event) => plannedHealthEvent(self, event));
        return [...all, ...health].sort((one, other) => one.dueMs - other.dueMs).filter((
          { event, dueMs },
        ) => date() - dueMs < ageMsMax && this.#delivered.lacks(key, event));
      },
      took: (event) => this.#delivered.add(key, event),
    });
    this.#receivers.set(url, receiver);
    return receiver;
  }
}

interface ReceiverOptions extends Pick<WebhooksOptions, "clock" | "date" | "log" | "post"> {
  readonly url: string;
  readonly signal: AbortSignal;
  /** Its undelivered events, oldest first. */
  readonly planned: () => ReturnType<typeof plannedEvents>;
  readonly took: (event: WebhookEvent) => Promise<void>;
}

/** Delivers events to one URL in sequence, with exponential backoff. */
class Receiver {
  readonly #options: ReceiverOptions;
  /** Attempts per event, so that one that always fails does not block the others. */
  readonly #tries = new Map<string, number>();
  #failures = 0;
  #lastError: string | null = null;
  #busy = false;
  /** A new event arrived during an attempt. */
  #hurried = false;
  #cancel = () => {};

  constructor(options: ReceiverOptions) {
    this.#options = options;
  }

  /** Attempts delivery now. */
  hurry(): void {
    this.#hurried = this.#busy;
    if (this.#busy || this.#options.signal.aborted) return;
    this.#cancel();
    this.#busy = true;
    void this.#work().then((waitMs) => {
      this.#busy = false;
      if (waitMs === null || this.#options.signal.aborted) return;
      this.#cancel = this.#options.clock.after(this.#hurried ? retry.firstMs : waitMs, () => {
        this.hurry();
      });
    });
  }

  stop(): void {
    this.#cancel();
  }

  /** Posts the due events. Returns the delay until the next attempt, or null if none is pending. */
  async #work(): Promise<number | null> {
    const { planned, date, post, took, url, signal } = this.#options;
    while (!signal.aborted) {
      const left = planned();
      const due = left.filter(({ dueMs }) => dueMs <= date());
      const [next] = due.toSorted((one, other) => this.#triesOf(one) - this.#triesOf(other));
      if (next === undefined) return left[0] === undefined ? null : left[0].dueMs - date();
      const { event } = next;
      this.#tries.set(event.id, this.#triesOf(next) + 1);
      const reason = await post(url, event, signal);
      if (reason !== null) {
        const waitsMs = left.map(({ dueMs }) => dueMs - date()).filter((ms) => ms > 0);
        return Math.min(this.#failed(reason), ...waitsMs);
      }
      this.#tries.delete(event.id);
      this.#succeeded();
      await took(event);
    }
    return null;
  }

  #triesOf({ event }: { readonly event: WebhookEvent }): number {
    return this.#tries.get(event.id) ?? 0;
  }

  #failed(reason: string): number {
    const { log, url, signal } = this.#options;
    if (this.#lastError !== reason && !signal.aborted) {
      const message = `Cannot post to ${shownUrl(url)}: ${reason}; retrying for up to a day`;
      log.write("warning", message, {});
    }
    this.#lastError = reason;
    return backoffMs(retry, this.#failures++);
  }

  #succeeded(): void {
    const { log, url } = this.#options;
    if (this.#lastError !== null) log.write("info", `${shownUrl(url)} accepts posts again`, {});
    this.#lastError = null;
    this.#failures = 0;
  }
}

// Records in a file which events each URL has received. Without the file, no earlier event is
// posted.

/** The history cannot produce more events than this. */
const idsMax = 600;

const text = v.pipe(v.string(), v.maxLength(200));
const schema = v.object({
  version: v.literal(1),
  /**
   * By the digest of a URL: the time from which it gets events, and the IDs of those that it got.
   */
  urls: v.record(text, v.object({ since: v.pipe(v.number(), v.finite()), got: v.array(text) })),
  /** Since when health events have been on; absent while they are off. */
  healthSince: v.optional(v.pipe(v.number(), v.finite())),
});

type Delivered = Omit<v.InferOutput<typeof schema>, "version">;
type Urls = Delivered["urls"];

interface DeliveredOptions extends Pick<Context, "date" | "log" | "files"> {
  readonly path: string;
}

/** URLs are stored as digests, because they may contain a password. */
class DeliveredEvents {
  readonly #options: DeliveredOptions;
  #urls: Urls;
  #healthSince: number | undefined;
  /** A new URL, and health events that were just turned on, begin at this time. */
  #checkedAt: number;

  private constructor(options: DeliveredOptions, { urls, healthSince }: Delivered) {
    this.#options = options;
    this.#urls = urls;
    this.#healthSince = healthSince;
    this.#checkedAt = options.date();
  }

  /** Never rejects. */
  static async open(options: DeliveredOptions): Promise<DeliveredEvents> {
    const { files, path, log } = options;
    try {
      const read = v.safeParse(schema, parseJson(await files.read("openWebhooks", path) ?? ""));
      return new DeliveredEvents(options, read.success ? read.output : { urls: {} });
    } catch (error) {
      log.write("warning", `Cannot read the webhook delivery record: ${messageOf(error)}`, {});
      return new DeliveredEvents(options, { urls: {} });
    }
  }

  get healthSince(): number | undefined {
    return this.#healthSince;
  }

  /** Updates the set of configured URLs, and whether health events are on. */
  async know(keys: readonly string[], sendsHealthEvents: boolean): Promise<void> {
    const since = this.#checkedAt;
    this.#checkedAt = this.#options.date();
    const known = Object.keys(this.#urls);
    const before = this.#healthSince;
    this.#healthSince = sendsHealthEvents ? before ?? since : undefined;
    const sameUrls = known.length === keys.length && keys.every((key) => known.includes(key));
    if (sameUrls && before === this.#healthSince) return;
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

  /** If the write fails, a receiver gets an event twice after the next restart. */
  async #save(urls: Urls): Promise<void> {
    this.#urls = urls;
    const { files, path, log } = this.#options;
    const written = `${JSON.stringify({ version: 1, urls, healthSince: this.#healthSince })}\n`;
    await files.writeDurably("saveWebhooks", path, written).catch((error) => {
      log.write("warning", `Cannot write the webhook delivery record: ${messageOf(error)}`, {});
    });
  }
}
