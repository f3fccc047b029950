/**
 * The state file: the Raft core's durable state and the agent's own persistent settings. A missing
 * file means a new node. A damaged file stops the agent and is never replaced.
 */
import * as v from "valibot";
import { journalSchema } from "../schemas/adoption.ts";
import { damaged, type DecodedState, type Intact, STATE_VERSION } from "../schemas/envelope.ts";
import { checksumOf, decodeState, encodeState } from "./codec.ts";
import {
  applyRecords,
  decodeRecords,
  encodeRecords,
  type RecordKey,
  recordsPath,
  type WrittenState,
} from "./records.ts";
import type { Json } from "../../lib/json.ts";
import { messageOf } from "../../lib/text.ts";
import type { Files } from "../ports.ts";
import { type Durable, freshDurable, type Position } from "../../raft/model/types.ts";
import { healthRecordSchema } from "../schemas/health_events.ts";
import { affectedReaderSchema, readerSchema } from "../schemas/readers.ts";
import { durableSchema, encodeDurable } from "../schemas/raft.ts";
import { recordSchema } from "../schemas/errant_record.ts";
import {
  skipSearchSchema,
  summarySchema,
  suspicionSchema,
  tableCheckSchema,
  unloggedHintSchema,
  unloggedSchema,
} from "../schemas/verify.ts";
import { appliedSchema, inheritanceSchema } from "../schemas/settings.ts";

export interface Stored {
  readonly durable: Durable;
  readonly memory: NodeMemory;
}

const threadState = v.picklist(["running", "stopped", "operator"]);
/** `ThreadRecord` describes the fields. */
const threadsSchema = v.object({
  server: v.string(),
  startedAt: v.number(),
  receiver: threadState,
  applier: threadState,
  delaySeconds: v.number(),
  stopping: v.exactOptional(v.pipe(v.array(v.picklist(["receiver", "applier"])), v.readonly())),
});

/** A variable, and its values before and after the agent's change. */
const changeSchema = v.object({ name: v.string(), from: v.string(), to: v.string() });

/** A default is both the value of a new node, and that of a file from before the field existed. */
const memorySchema = v.object({
  /**
   * Errant GTIDs, which originated here while this server was not the primary. All comparisons
   * exclude them.
   */
  errant: v.string(),
  /** Separates those from the server's other GTIDs. It applies to one server UUID. */
  errantRecord: v.optional(recordSchema, {}),
  /** Whether a crashed server is restarted. Null uses the configuration. */
  monitor: v.nullable(v.boolean()),
  /** An operator stopped the server: it stays down until "mysql start". */
  stopped: v.optional(v.boolean(), false),
  /** Wall-clock time at which "raft disable --for" ends, or null. */
  disabledUntil: v.optional(v.nullable(v.number()), null),
  /** The switchover that an operator has scheduled, or null. */
  switchover: v.optional(
    v.nullable(v.object({
      /** Wall-clock time on the leader. */
      at: v.number(),
      /** The target; null lets the leader choose. */
      to: v.nullable(v.string()),
      /** False after --no-warm. */
      warm: v.exactOptional(v.boolean()),
      /** True after --force. */
      force: v.exactOptional(v.boolean()),
      /** The term in which it was scheduled. It is dropped when that term ends. */
      term: v.number(),
      /** Why it failed at the scheduled time; null before then. */
      refused: v.nullable(v.string()),
    })),
    null,
  ),
  /** Whether unneeded binary logs are purged. Null uses the configuration. */
  purge: v.optional(v.nullable(v.boolean()), null),
  /** Readers of the binary log outside the cluster. A rewind names them, also after a power loss. */
  readers: v.exactOptional(v.pipe(v.array(readerSchema), v.readonly())),
  /** Those that need an operator after a rewind or rebuild of this server. */
  affectedReaders: v.exactOptional(v.pipe(v.array(affectedReaderSchema), v.readonly())),
  /** The GTIDs that were last added to those, so that a dismissed warning does not return. */
  discardedGtids: v.exactOptional(v.string()),
  /** The standby clusters of this one: what each has executed, and when it said so by the wall clock. */
  standbys: v.exactOptional(v.pipe(
    v.array(
      v.object({
        cluster: v.string(),
        serverUuid: v.exactOptional(v.string()),
        executed: v.string(),
        seenAt: v.number(),
      }),
    ),
    v.readonly(),
  )),
  /** The MySQL account that the agent prefers since its cluster became a standby. */
  agentAccount: v.exactOptional(v.string()),
  /** The server process that systemd stopped, if that is why `stopped` is set. See `unit_stop.ts`. */
  unitStop: v.exactOptional(v.nullable(v.string())),
  /** Whether that stop was part of a package upgrade. */
  unitStopByPackage: v.exactOptional(v.boolean()),
  /** Whether the primary's semi-sync settings are verified and repaired at every poll. */
  semiSyncCheck: v.optional(v.boolean(), true),
  /** The agent has set or persisted offline_mode because of XA transactions; see `xa_guard.ts`. */
  xaOffline: v.exactOptional(v.boolean()),
  /** This node never replicates without TLS again; see `member_certificates.ts`. */
  requiresTls: v.exactOptional(v.literal(true)),
  /** Null unless an adoption is unfinished. */
  adoption: v.optional(v.nullable(journalSchema), null),
  /** How the agent sized the applier, and in which mysqld run. */
  applier: v.exactOptional(v.object({
    run: v.string(),
    changes: v.pipe(v.array(changeSchema), v.readonly()),
  })),
  /** What "xenon cluster set" has changed on this server, by name. */
  variables: v.exactOptional(v.record(v.string(), appliedSchema)),
  /** The variables that this server takes over from the primary if it is promoted. */
  inheritance: v.exactOptional(inheritanceSchema),
  /** The variables that buffer pool warming may have to restore, by name. */
  temporaryVariables: v.exactOptional(
    v.record(v.string(), v.object({ from: v.string(), to: v.array(v.string()) })),
  ),
  /** The host names of present and former members, so that commands can name one that is down. */
  hostNames: v.exactOptional(v.record(v.string(), v.string())),
  /** When each member that has been unreachable for a while last responded. */
  lastSeen: v.exactOptional(v.record(v.string(), v.string())),
  /** The open conditions, and the last events for webhooks. */
  healthEvents: v.exactOptional(healthRecordSchema),
  /** Why the rows may differ from the primary's. It applies only to the server with its UUID. */
  suspicion: v.exactOptional(v.nullable(suspicionSchema)),
  /** Where the search of the binary log for skipped transactions continues. */
  skipSearch: v.exactOptional(v.nullable(skipSearchSchema)),
  /** The errant transactions of other members that the agent has committed here as empty ones. */
  ownSkips: v.exactOptional(v.string()),
  /** Changes on this server that are in no binary log, and that some members lack. */
  unlogged: v.exactOptional(v.nullable(unloggedSchema)),
  /** From when this primary or former primary must still look for unlogged writes, in seconds. */
  unloggedSince: v.exactOptional(v.nullable(v.number())),
  /** When the mysqld started in which it has looked for them. */
  unloggedRun: v.exactOptional(v.number()),
  /** A session may have made such changes, and the tables have not been compared yet. */
  unloggedHint: v.exactOptional(v.nullable(unloggedHintSchema)),
  /** That search has missed some, as after a crash; see `isUncompared`. */
  uncompared: v.exactOptional(v.boolean()),
  /** When the mysqld started whose crash recovery would read redo log without checksums. */
  uncheckedRedo: v.exactOptional(v.nullable(v.number())),
  /** When the mysqld 5.7 started whose event scheduler the agent no longer starts. */
  schedulerRun: v.exactOptional(v.nullable(v.number())),
  /** The UUID that a rewind has removed, until the server has started with its new one. */
  rewoundUuid: v.exactOptional(v.nullable(v.string())),
  /** The last start of MySQL after which its tables outside InnoDB were sound, or recorded as suspect. */
  serverRun: v.exactOptional(v.object({ serverUuid: v.string(), startedAt: v.number() })),
  /** After a rewind or a join: the check that is due, until it is known whether there are such tables. */
  uncheckedTables: v.exactOptional(v.nullable(tableCheckSchema)),
  /** The UUID of this server, while it waits for the first comparison of its rows. */
  awaitsComparison: v.exactOptional(v.nullable(v.string())),
  /** The last result of "xenon cluster verify". */
  verification: v.exactOptional(summarySchema),
  /** Who stopped the replication threads; null before the first poll. */
  threads: v.optional(v.nullable(threadsSchema), null),
  /** The last "xenon mysql hold", with its end by the wall clock. */
  hold: v.optional(v.nullable(v.object({ until: v.number(), reason: v.string() })), null),
});

/** The agent's persistent state outside the Raft core. */
export type NodeMemory = Readonly<v.InferOutput<typeof memorySchema>>;

/** A switchover that an operator has scheduled. */
export type ScheduledSwitchover = NonNullable<NodeMemory["switchover"]>;

/** The initial values. */
export const freshMemory: NodeMemory = v.parse(memorySchema, { errant: "", monitor: null });

const storedSchema = v.object({ durable: durableSchema, memory: memorySchema });

export type StateFile =
  | Exclude<DecodedState, Intact>
  | { readonly kind: "intact"; readonly stored: Stored };

/**
 * The only reader of the file; `null` means that it does not exist. Versions 1 to 3 differ only in
 * the fields that they lack, which the schemas fill in.
 */
export function readStateFile(text: string | null): StateFile {
  const decoded = decodeState(text);
  if (decoded.kind !== "intact") return decoded;
  const result = v.safeParse(storedSchema, decoded.payload);
  return result.success
    ? { kind: "intact", stored: result.output as Stored }
    : damaged(v.summarize(result.issues));
}

/**
 * `follows` is the checksum of the last state file that had a file of records. It is never read, but
 * makes this file differ from that one even if the state is the same again.
 */
export function encodeStateFile({ durable, memory }: Stored, follows?: string): string {
  const payload = { durable: encodeDurable(durable), memory, follows } as unknown as Json;
  return encodeState(payload, STATE_VERSION);
}

/** Ten minutes of writes. It limits what is forgotten if the file of records is deleted. */
const recordWritesMax = 600;

/** The disk is full, read-only or stalled. */
export class StateWriteError extends Error {}

/** Reads and writes the state file of one node. */
export class Store {
  readonly #files: Files;
  readonly #path: string;
  #stored: Stored;
  /** The file on disk. Null until this process has written it, during a write, and after a failed one. */
  #written: WrittenState | null = null;
  #writes = 0;
  /** The checksum that the file of records names. */
  #extended: string | undefined;
  #recordWrites = 0;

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
    const text = await files.read("openState", path);
    const decoded = readStateFile(text);
    switch (decoded.kind) {
      case "missing": {
        const stored = { durable: freshDurable(begin.member), memory: freshMemory };
        const store = new Store(files, path, stored);
        // Write it at once, so that the node keeps its identity across a restart.
        await store.#write();
        return store;
      }
      case "intact": {
        const records = decodeRecords(await files.read("openRecords", recordsPath(path)));
        if (records === "damaged") throw damagedRecords(recordsPath(path));
        const written = { durable: decoded.stored.durable, checksum: checksumOf(text ?? "") };
        const durable = applyRecords(written, records);
        const store = new Store(files, path, { ...decoded.stored, durable });
        store.#extended = records?.state;
        return store;
      }
      case "damaged":
        throw unreadable(path, decoded.reason);
      case "newer":
        throw new Error(
          `Cannot use state file "${path}": ${decoded.reason}. Do not delete the file`,
        );
    }
  }

  get current(): Stored {
    return this.#stored;
  }

  /** The number of characters in the file. */
  get fileLength(): number {
    return encodeStateFile(this.#stored).length;
  }

  /** Resolves when the state is on disk. */
  async saveDurable(durable: Durable): Promise<void> {
    this.#stored = { ...this.#stored, durable };
    await this.#write();
  }

  /** Like `saveDurable` for one record. If that has only grown, the state file is not written again. */
  async saveRecord(key: RecordKey, record: Position): Promise<void> {
    const durable = { ...this.#stored.durable, [key]: record };
    const written = this.#written;
    const text = written && encodeRecords(written, durable);
    if (written === null || text === null || ++this.#recordWrites > recordWritesMax) {
      return await this.saveDurable(durable);
    }
    this.#stored = { ...this.#stored, durable };
    this.#extended = written.checksum;
    await this.#files.writeDurably("saveRecord", recordsPath(this.#path), text);
  }

  /** Updates the given fields. Resolves when they are on disk. */
  async remember(change: Partial<NodeMemory>): Promise<void> {
    this.#stored = { ...this.#stored, memory: { ...this.#stored.memory, ...change } };
    await this.#write();
  }

  async #write(): Promise<void> {
    const { durable } = this.#stored;
    const number = ++this.#writes;
    this.#written = null;
    this.#recordWrites = 0;
    const text = encodeStateFile(this.#stored, this.#extended);
    await this.#files.writeDurably("saveState", this.#path, text).catch((cause) => {
      throw new StateWriteError(messageOf(cause), { cause });
    });
    if (number === this.#writes) this.#written = { durable, checksum: checksumOf(text) };
  }
}

function unreadable(path: string, reason: string): Error {
  return new Error(
    `Cannot use state file "${path}": ${reason}. It holds this node's votes, so it is never ` +
      "recreated automatically. Do not restore an older copy, which may lack a " +
      'vote. Move the file away, start the agent, and run "xenon join --replace" with this ' +
      "host's address",
  );
}

/** A primary reports all that the file held, and the state file has the votes. */
function damagedRecords(path: string): Error {
  return new Error(
    `Cannot use "${path}": it is damaged. It holds the latest commits that this node knows of, so ` +
      "that a member which lacks them is not promoted. Delete this file, but not the state file. " +
      'Then start the agent, if possible only when "xenon status" on another member shows a primary',
  );
}
