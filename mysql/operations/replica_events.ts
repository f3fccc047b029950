/** Keeps the scheduled events of a read-only server from running; see `mysql/plans/events.ts`. */
import { messageOf } from "../../lib/text.ts";
import type { ServerFacts } from "../facts/facts.ts";
import {
  eventsQuery,
  markAsReplicated,
  newestNote,
  notesQuery,
  readEvents,
} from "../plans/events.ts";
import { unlogged } from "../plans/statements.ts";
import { unlessApplierBusy } from "../replication/busy_applier.ts";
import type { Executor } from "./executor.ts";

/** The intervals while an event is enabled, and otherwise. */
const enabledMs = 2_000;
const disabledMs = 60_000;
/** A failover would wait for them. */
const eventsPerChange = 20;

export class ReplicaEvents {
  readonly #executor: Executor;
  #checked = { subject: "", nextAt: -Infinity };
  #running: Promise<void> | null = null;

  constructor(executor: Executor) {
    this.#executor = executor;
  }

  /** Called for every poll of a replica that needs no other change. Works in the background. */
  check(facts: ServerFacts): void {
    const { now } = this.#executor.settings;
    const subject = `${facts.serverUuid} ${facts.startedAt} ${facts.replication?.sourceUuid}`;
    if (subject === this.#checked.subject && now() < this.#checked.nextAt) return;
    this.#inBackground(async () => {
      this.#checked = { subject, nextAt: now() + disabledMs };
      this.#checked = { subject, nextAt: now() + await this.#mark(facts) };
    });
  }

  /** The next call of `check` reads the events. */
  forget(): void {
    this.#checked = { subject: "", nextAt: -Infinity };
  }

  /** Called for every poll. Ends a `SchedulerPause` once the server is read-only again. */
  resumeScheduler({ superReadOnly }: ServerFacts): void {
    const { schedulerPause, queue } = this.#executor;
    if (schedulerPause.isActive && superReadOnly && queue.busyWith === null) {
      this.#inBackground(() => this.#resume());
    }
  }

  /** Never rejects. */
  async finish(): Promise<void> {
    await this.#running;
    if (this.#executor.schedulerPause.isActive) await this.#resume().catch(() => {});
  }

  #resume(): Promise<void> {
    return this.#executor.change("start the event scheduler", {}, async (runner) => {
      const { superReadOnly, readOnlyPending } = await this.#executor.readFacts("work");
      if (superReadOnly && !readOnlyPending) await this.#executor.schedulerPause.end(runner.query);
    });
  }

  /** Returns the time until the next check. */
  async #mark({ version }: ServerFacts): Promise<number> {
    const executor = this.#executor;
    const query = (sql: string) => executor.sessions.diagnose(sql);
    const events = readEvents(await query(eventsQuery));
    if (events.every(({ state }) => state === "replica")) return disabledMs;
    const notes = notesQuery(version);
    const note = notes === null ? null : newestNote(await query(notes));
    const changes = markAsReplicated(events, note, version);
    if (changes.length === 0) {
      return notes !== null && events.some(({ state }) => state === "on") ? enabledMs : disabledMs;
    }
    const failures: string[] = [];
    const warn = (message: string) => void failures.push(message);
    await unlessApplierBusy(executor.change("disable events", { warn }, async (runner) => {
      const facts = await executor.readFacts("work");
      // A vote stops the receiver, and a promotion may have followed.
      if (!facts.superReadOnly || facts.replication?.receiver !== "running") return;
      await runner.run(unlogged(facts, changes.slice(0, eventsPerChange).flat()));
    }));
    if (failures.length > 0) throw new Error(failures[0]);
    return enabledMs;
  }

  #inBackground(work: () => Promise<void>): void {
    const warn = (error: unknown) =>
      this.#executor.settings.warn?.(`Cannot manage the scheduled events: ${messageOf(error)}`);
    this.#running ??= work().catch(warn).finally(() => this.#running = null);
  }
}
