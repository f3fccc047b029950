/**
 * The audit log of one agent, as JSON lines. Changes and denied requests have separate files, so a flood of failed
 * logins cannot push out a change. Each file is rotated once when it is full.
 */
import * as v from "valibot";
import { atMost } from "../../../../lib/clock.ts";
import { messageOf, truncate } from "../../../../lib/text.ts";
import { parseJson } from "../../../../lib/json.ts";
import {
  type AuditEntry,
  auditEntrySchema,
  type AuditQuery,
  newest,
} from "../../../schemas/auth.ts";
import type { Context } from "../../context.ts";

/** A size-limited file with one rotated predecessor. */
export interface AuditFile {
  /** Resolves when the lines are on disk. */
  append(lines: string): Promise<void>;
  /** The lines of the current file and its predecessor. */
  readNewestFirst(): Promise<Iterable<string>>;
}

export interface AuditOptions extends Pick<Context, "clock" | "date" | "log"> {
  readonly self: string;
  readonly files: { readonly changes: AuditFile; readonly denied: AuditFile };
}

export type AuditEvent = Pick<AuditEntry, "caller" | "remote" | "action" | "details" | "error">;

const FORMAT_VERSION = 1;
const lineSchema = v.object({ version: v.literal(FORMAT_VERSION), ...auditEntrySchema.entries });
const fieldCharactersMax = 500;
/** Repeated denials are counted and written once in this period. */
const windowMs = 60_000;
/** The different denials that one period lists; the rest share one entry. */
const denialsMax = 20;
/** The longest that a stalled disk delays a response. The number of queued lines is limited too. */
const waitMsMax = 2_000;
const pendingMax = 1_000;

const overflow: AuditEvent = {
  caller: "anonymous",
  remote: "(several)",
  action: "login",
  details: "",
  error: "further denied requests",
};

export class AuditLog {
  readonly #options: AuditOptions;
  /** The denials of this period, with the repetitions that are not written yet. */
  readonly #denials = new Map<string, { readonly event: AuditEvent; count: number; at: number }>();
  readonly #writing = { changes: Promise.resolve(), denied: Promise.resolve() };
  readonly #pending = { changes: 0, denied: 0 };
  #cancelWindow = () => {};

  constructor(options: AuditOptions) {
    this.#options = options;
  }

  /** Records a change, or a failed attempt at one. Never rejects. */
  change(event: AuditEvent): Promise<void> {
    const { clock, date, log } = this.#options;
    const entry = this.#entry(event, {
      result: event.error === null ? "ok" : "failed",
      count: 1,
      at: date(),
    });
    // Viewers can read the agent's log, so the parameters are left out there.
    log.write("info", describeEntry({ ...entry, details: "" }), {});
    return atMost(waitMsMax, clock, this.#append("changes", entry));
  }

  /** Records a failed login or a request that the caller's role does not allow. Cheap enough for a flood. */
  deny(denial: AuditEvent): void {
    const { clock, date } = this.#options;
    if (this.#denials.size === 0) {
      this.#cancelWindow = clock.after(windowMs, () => this.#endWindow());
    }
    const own = [denial.remote, denial.caller, denial.action, denial.error].join("\n");
    const listed = this.#denials.has(own) || this.#denials.size < denialsMax;
    const [key, event] = listed ? [own, denial] : ["", overflow];
    const known = this.#denials.get(key);
    if (known !== undefined) {
      known.count++;
      known.at = date();
      return;
    }
    this.#denials.set(key, { event, count: 0, at: date() });
    const entry = this.#entry(event, { result: "denied", count: 1, at: date() });
    // The agent's log gets only the first denial of a period.
    if (this.#denials.size === 1) this.#options.log.write("warning", describeEntry(entry), {});
    void this.#append("denied", entry);
  }

  async read({ kind, since = "", limit }: AuditQuery): Promise<readonly AuditEntry[]> {
    const names = kind === "all" ? ["changes", "denied"] as const : [kind];
    const stored = await Promise.all(names.map(async (name) => {
      await this.#writing[name];
      return newestEntries(await this.#options.files[name].readNewestFirst(), limit);
    }));
    const counted = kind === "changes" ? [] : this.#repetitions();
    return newest([...stored.flat(), ...counted].filter(({ at }) => at >= since), limit);
  }

  /** Writes the pending counts of repeated denials. */
  async close(): Promise<void> {
    this.#cancelWindow();
    this.#endWindow();
    await atMost(waitMsMax, this.#options.clock, Promise.all(Object.values(this.#writing)));
  }

  #repetitions(): readonly AuditEntry[] {
    return [...this.#denials.values()].filter(({ count }) => count > 0)
      .map(({ event, count, at }) => this.#entry(event, { result: "denied", count, at }));
  }

  #endWindow(): void {
    for (const entry of this.#repetitions()) void this.#append("denied", entry);
    this.#denials.clear();
  }

  #entry(
    { caller, remote, action, details, error }: AuditEvent,
    { result, count, at }: Pick<AuditEntry, "result" | "count"> & { readonly at: number },
  ): AuditEntry {
    return {
      at: new Date(at).toISOString(),
      node: this.#options.self,
      caller: shorten(caller),
      remote,
      action: shorten(action),
      details: shorten(details),
      result,
      error: error === null ? null : shorten(error),
      count,
    };
  }

  #append(name: "changes" | "denied", entry: AuditEntry): Promise<void> {
    const { files, log } = this.#options;
    const failed = (reason: string) =>
      log.write("error", `Cannot write to the audit log (${reason}): ${describeEntry(entry)}`, {});
    if (this.#pending[name] >= pendingMax) {
      return Promise.resolve(failed("the disk does not respond"));
    }
    this.#pending[name]++;
    const line = `${JSON.stringify({ version: FORMAT_VERSION, ...entry })}\n`;
    return this.#writing[name] = this.#writing[name].then(() => files[name].append(line))
      .catch((error) => failed(messageOf(error)))
      .finally(() => this.#pending[name]--);
  }
}

/** Skips a line that a crash cut short, and lines of a newer format. */
function newestEntries(lines: Iterable<string>, limit: number): readonly AuditEntry[] {
  const entries: AuditEntry[] = [];
  for (const line of lines) {
    if (entries.length === limit) break;
    const decoded = v.safeParse(lineSchema, parseJson(line));
    if (!decoded.success) continue;
    const { version: _version, ...entry } = decoded.output;
    entries.push(entry);
  }
  return entries.reverse();
}

function describeEntry({ caller, remote, action, details, result, error }: AuditEntry): string {
  const what = details === "" ? action : `${action} ${details}`;
  const cause = error === null ? "" : ` (${error})`;
  return `Audit: ${caller} from ${remote}: ${what}: ${result}${cause}`;
}

function shorten(text: string): string {
  return truncate(text, fieldCharactersMax);
}
