/**
 * The state file: the Raft core's durable state and the agent's own persistent settings. A missing
 * file means a new node. A damaged file stops the agent and is never replaced.
 */
import * as v from "valibot";
import { type AdoptionJournal, journalSchema } from "../schemas/adoption.ts";
import { decodeState, encodeState } from "./codec.ts";
import type { Json } from "../../../lib/json.ts";
import type { VariableChange } from "../../../mysql/plans/plan_applier.ts";
import type { ThreadRecord } from "../../../mysql/replication/threads.ts";
import type { Files } from "../ports.ts";
import { type Durable, freshDurable } from "../../../raft/types.ts";
import { type Reader, readerSchema } from "../schemas/readers.ts";
import { durableSchema, encodeDurable } from "../schemas/raft.ts";
import { emptyRecord, type ErrantRecord, recordSchema } from "../schemas/errant_record.ts";
import {
  summarySchema,
  type Suspicion,
  suspicionSchema,
  type VerifySummary,
} from "../schemas/verify.ts";

/** A switchover that an operator has scheduled. */
export interface ScheduledSwitchover {
  /** Wall-clock time on the leader. */
  readonly at: number;
  /** The target; null lets the leader choose. */
  readonly to: string | null;
  /** The term in which it was scheduled. It is dropped when that term ends. */
  readonly term: number;
  /** Why it failed at the scheduled time; null before then. */
  readonly refused: string | null;
}

/** The agent's persistent state outside the Raft core. */
export interface NodeMemory {
  /**
   * Errant GTIDs, which originated here while this server was not the primary. All comparisons
   * exclude them.
   */
  readonly errant: string;
  readonly errantRecord: ErrantRecord;
  /** Whether a crashed server is restarted. Null uses the configuration. */
  readonly monitor: boolean | null;
  /** An operator stopped the server: it stays down until "mysql start". */
  readonly stopped: boolean;
  /** Wall-clock time at which "raft disable --for" ends, or null. */
  readonly disabledUntil: number | null;
  readonly switchover: ScheduledSwitchover | null;
  /** Whether unneeded binary logs are purged. Null uses the configuration. */
  readonly purge: boolean | null;
  /** Readers of the binary log outside the cluster. A rewind names them, also after a power loss. */
  readonly readers?: readonly Reader[];
  /** The server process that systemd stopped, if that is why `stopped` is set. See `unit_stop.ts`. */
  readonly unitStop?: string | null;
  /** Whether the primary's semi-sync settings are verified and repaired at every poll. */
  readonly semiSyncCheck: boolean;
  /** Null unless an adoption is unfinished. */
  readonly adoption: AdoptionJournal | null;
  /** Who stopped the replication threads; null before the first poll. */
  readonly threads: ThreadRecord | null;
  /** How the agent sized the applier, and in which mysqld run. */
  readonly applier?: { readonly run: string; readonly changes: readonly VariableChange[] };
  readonly suspicion?: Suspicion | null;
  /** The last result of "xenon cluster verify". */
  readonly verification?: VerifySummary;
  /** The last "xenon mysql hold", with its end by the wall clock. */
  readonly hold: { readonly until: number; readonly reason: string } | null;
}

/** The initial values. */
export const freshMemory: NodeMemory = {
  errant: "",
  errantRecord: emptyRecord,
  monitor: null,
  stopped: false,
  disabledUntil: null,
  switchover: null,
  purge: null,
  semiSyncCheck: true,
  adoption: null,
  threads: null,
  hold: null,
};

export interface Stored {
  readonly durable: Durable;
  readonly memory: NodeMemory;
}

const threadState = v.picklist(["running", "stopped", "operator"]);
const threadsSchema = v.object({
  server: v.string(),
  startedAt: v.number(),
  receiver: threadState,
  applier: threadState,
  delaySeconds: v.number(),
});

const changeSchema = v.object({ name: v.string(), from: v.string(), to: v.string() });

const storedSchema = v.object({
  durable: durableSchema,
  memory: v.object({
    errant: v.string(),
    errantRecord: v.optional(recordSchema, {}),
    monitor: v.nullable(v.boolean()),
    // State files of the first release lack the following fields.
    stopped: v.optional(v.boolean(), freshMemory.stopped),
    disabledUntil: v.optional(v.nullable(v.number()), freshMemory.disabledUntil),
    switchover: v.optional(
      v.nullable(v.object({
        at: v.number(),
        to: v.nullable(v.string()),
        term: v.number(),
        refused: v.nullable(v.string()),
      })),
      freshMemory.switchover,
    ),
    purge: v.optional(v.nullable(v.boolean()), freshMemory.purge),
    readers: v.exactOptional(v.pipe(v.array(readerSchema), v.readonly())),
    unitStop: v.exactOptional(v.nullable(v.string())),
    semiSyncCheck: v.optional(v.boolean(), freshMemory.semiSyncCheck),
    adoption: v.optional(v.nullable(journalSchema), freshMemory.adoption),
    applier: v.exactOptional(v.object({
      run: v.string(),
      changes: v.pipe(v.array(changeSchema), v.readonly()),
    })),
    suspicion: v.exactOptional(v.nullable(suspicionSchema)),
    verification: v.exactOptional(summarySchema),
    threads: v.optional(v.nullable(threadsSchema), null),
    hold: v.optional(v.nullable(v.object({ until: v.number(), reason: v.string() })), null),
  }),
});

/** Reads and writes the state file of one node. */
export class Store {
  readonly #files: Files;
  readonly #path: string;
  #stored: Stored;
  #merging: Promise<void> | null = null;

  private constructor(files: Files, path: string, stored: Stored) {
    this.#files = files;
    this.#path = path;
    this.#stored = stored;
  }

  /** Opens the file, or creates it for a new node with `member` as its identity. */
  static async open(
    files: Files,
    path: string,
    begin: { readonly member: string },
  ): Promise<Store> {
    const decoded = decodeState(await files.read("openState", path));
    switch (decoded.kind) {
      case "missing": {
        const stored = { durable: freshDurable(begin.member), memory: freshMemory };
        const store = new Store(files, path, stored);
        // Write it at once, so that the node keeps its identity across a restart.
        await store.#write();
        return store;
      }
      case "intact": {
        const result = v.safeParse(storedSchema, decoded.payload);
        if (!result.success) throw unreadable(path, v.summarize(result.issues));
        return new Store(files, path, result.output as Stored);
      }
      case "damaged":
      case "newer":
        throw unreadable(path, decoded.because);
    }
  }

  get current(): Stored {
    return this.#stored;
  }

  /** Resolves when the state is on disk. */
  async saveDurable(durable: Durable): Promise<void> {
    this.#stored = { ...this.#stored, durable };
    await this.#write();
  }

  /** Like `saveDurable`, but calls during a slow write share the next one instead of queuing. */
  saveMerged(durable: Durable): Promise<void> {
    this.#stored = { ...this.#stored, durable };
    return this.#merging ??= this.#writeUntilCurrent();
  }

  /** Updates the given fields. Resolves when they are on disk. */
  async remember(change: Partial<NodeMemory>): Promise<void> {
    this.#stored = { ...this.#stored, memory: { ...this.#stored.memory, ...change } };
    await this.#write();
  }

  async #writeUntilCurrent(): Promise<void> {
    try {
      for (let written = null; written !== this.#stored;) {
        written = this.#stored;
        await this.#write();
      }
    } finally {
      this.#merging = null;
    }
  }

  async #write(): Promise<void> {
    const { durable, memory } = this.#stored;
    const payload = { durable: encodeDurable(durable), memory } as unknown as Json;
    await this.#files.writeDurably("saveState", this.#path, encodeState(payload));
  }
}

function unreadable(path: string, because: string): Error {
  return new Error(
    `Cannot use state file "${path}": ${because}. It holds this node's votes, so it is never ` +
      "recreated automatically. Do not restore an older copy, which may lack a " +
      'vote. Remove the node with "xenon cluster remove" on another node, delete the file, start ' +
      "the agent and add the node again",
  );
}
