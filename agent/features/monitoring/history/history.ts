/**
 * The file of leadership changes and events that this node took part in or learned from others, and
 * of the disturbances that it observed. No vote depends on it, so a damaged file is set aside and a
 * new one is started.
 */
import * as v from "valibot";
import { isRecord, parseJson } from "../../../../lib/json.ts";
import { messageOf } from "../../../../lib/text.ts";
import type { Clock } from "../../../ports.ts";
import {
  type Disturbance,
  disturbancesSchema,
  encodeLeadershipRecord,
  eventsSchema,
  type HistoryEvent,
  type LeadershipRecord,
  mergeEvents,
  mergeRecords,
  readRecords,
} from "../../../schemas/history.ts";
import type { Context } from "../../context.ts";

/** Raise it when the previous release must not write the file. Files of this version must stay readable. */
const historyVersion = 1;
/** Delays the write, because a promotion has more urgent disk work. */
const saveAfterMs = 500;
const disturbancesMax = 200;
const eventsMax = 200;

export interface HistoryOptions extends Pick<Context, "log" | "files"> {
  readonly path: string;
  readonly clock: Pick<Clock, "after">;
}

export class History {
  readonly #options: HistoryOptions;
  readonly #writable: boolean;
  #parts: readonly LeadershipRecord[];
  #disturbances: readonly Disturbance[];
  #events: readonly HistoryEvent[];
  #cancel: (() => void) | null = null;

  private constructor(
    options: HistoryOptions,
    stored: Readonly<Record<string, unknown>>,
    writable: boolean,
  ) {
    this.#options = options;
    this.#parts = readRecords(stored.parts);
    this.#disturbances = v.parse(disturbancesSchema, stored.disturbances);
    this.#events = v.parse(eventsSchema, stored.events);
    this.#writable = writable;
  }

  /** Never rejects: the agent works without its history. */
  static async open(options: HistoryOptions): Promise<History> {
    const { files, path, log } = options;
    try {
      const text = await files.read("openHistory", path);
      const document = text === null ? { version: historyVersion, parts: [] } : parseJson(text);
      const { version, ...stored } = isRecord(document) ? document : {};
      if (typeof version === "number" && version > historyVersion) {
        log.write(
          "warning",
          `The history "${path}" is from a later version and will not be updated`,
          {},
        );
        return new History(options, stored, false);
      }
      if (version === historyVersion) return new History(options, stored, true);
      await files.writeDurably("keepHistory", `${path}.damaged`, text ?? "");
      log.write("warning", `The history is damaged: it was saved as "${path}.damaged"`, {});
      return new History(options, {}, true);
    } catch (error) {
      log.write("warning", `Cannot read the history: ${messageOf(error)}`, {});
      return new History(options, {}, false);
    }
  }

  /** Newest first. */
  get parts(): readonly LeadershipRecord[] {
    return this.#parts;
  }

  /** Merges new records and schedules a write. */
  add(parts: readonly LeadershipRecord[]): void {
    const joined = mergeRecords(this.#parts, parts);
    const known = new Set(this.#parts);
    if (joined.every((part) => known.has(part))) return;
    this.#parts = joined;
    this.#scheduleSave();
  }

  /** Newest first. */
  get disturbances(): readonly Disturbance[] {
    return this.#disturbances;
  }

  addDisturbance(disturbance: Disturbance): void {
    this.#disturbances = [disturbance, ...this.#disturbances].slice(0, disturbancesMax);
    this.#scheduleSave();
  }

  /** Newest first. */
  get events(): readonly HistoryEvent[] {
    return this.#events;
  }

  addEvents(events: readonly HistoryEvent[]): void {
    const merged = mergeEvents([...events, ...this.#events]).slice(0, eventsMax);
    if (merged.every((event) => this.#events.includes(event))) return;
    this.#events = merged;
    this.#scheduleSave();
  }

  /** The content of the file, and the result of `node.history`. */
  encode() {
    return {
      parts: this.#parts.map(encodeLeadershipRecord),
      disturbances: this.#disturbances,
      events: this.#events,
    };
  }

  #scheduleSave(): void {
    this.#cancel ??= this.#options.clock.after(saveAfterMs, () => void this.save());
  }

  /** Writes pending changes. */
  async save(): Promise<void> {
    if (this.#cancel === null) return;
    this.#cancel();
    this.#cancel = null;
    if (!this.#writable) return;
    const { files, path, log } = this.#options;
    const text = `${JSON.stringify({ version: historyVersion, ...this.encode() })}\n`;
    await files.writeDurably("saveHistory", path, text).catch((error) => {
      log.write("warning", `Cannot write the history: ${messageOf(error)}`, {});
    });
  }
}
