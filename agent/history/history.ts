/**
 * The changes of leadership that this node had a part in or heard of from others, in a file of its own: no vote
 * depends on it, so a damaged one is set aside and a new one begun.
 */
import { isRecord, parseJson } from "../rpc/json.ts";
import { messageOf } from "../../lib/message_of.ts";
import type { Clock, Files, Log } from "../ports.ts";
import { joinParts, type Part, readParts } from "./part.ts";

/** Raise it when an older agent must not write. A file of this version can be read for ever. */
const historyVersion = 1;
/** The disk has more urgent work while a leader opens. */
const saveAfterMs = 500;

export interface HistoryOptions {
  readonly files: Files;
  readonly path: string;
  readonly clock: Pick<Clock, "after">;
  readonly log: Log;
}

/** One for each agent. */
export class History {
  readonly #options: HistoryOptions;
  readonly #writable: boolean;
  #parts: readonly Part[];
  #cancel: (() => void) | null = null;

  private constructor(options: HistoryOptions, parts: readonly Part[], writable: boolean) {
    this.#options = options;
    this.#parts = parts;
    this.#writable = writable;
  }

  /** Never rejects: an agent without its history does all its work. */
  static async open(options: HistoryOptions): Promise<History> {
    const { files, path, log } = options;
    try {
      const text = await files.read("openHistory", path);
      const document = text === null ? { version: historyVersion, parts: [] } : parseJson(text);
      const { version, parts } = isRecord(document) ? document : {};
      if (typeof version === "number" && version > historyVersion) {
        log.write("warning", `The history "${path}" is of a later version and stays as it is`, {});
        return new History(options, readParts(parts), false);
      }
      if (version === historyVersion) return new History(options, readParts(parts), true);
      await files.writeDurably("keepHistory", `${path}.damaged`, text ?? "");
      log.write("warning", `The history is damaged: it is kept as "${path}.damaged"`, {});
      return new History(options, [], true);
    } catch (error) {
      log.write("warning", `Cannot read the history: ${messageOf(error)}`, {});
      return new History(options, [], false);
    }
  }

  /** The newest first. */
  get parts(): readonly Part[] {
    return this.#parts;
  }

  /** Takes what is new in these; it is on disk soon. */
  add(parts: readonly Part[]): void {
    const joined = joinParts(this.#parts, parts);
    const known = new Set(this.#parts);
    if (joined.every((part) => known.has(part))) return;
    this.#parts = joined;
    this.#cancel ??= this.#options.clock.after(saveAfterMs, () => void this.save());
  }

  /** Writes what is not on disk yet. */
  async save(): Promise<void> {
    if (this.#cancel === null) return;
    this.#cancel();
    this.#cancel = null;
    if (!this.#writable) return;
    const { files, path, log } = this.#options;
    const text = `${JSON.stringify({ version: historyVersion, parts: this.#parts })}\n`;
    await files.writeDurably("saveHistory", path, text).catch((error) => {
      log.write("warning", `Cannot write the history: ${messageOf(error)}`, {});
    });
  }
}

/** The parts in the text of a history, for who only reads it. */
export function partsIn(text: string | null): readonly Part[] {
  const document = parseJson(text ?? "");
  return isRecord(document) ? readParts(document.parts) : [];
}
