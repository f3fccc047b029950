/** A binary log with chosen commit times, archived without MySQL. It has only the events that xenon parses. */
import { Buffer } from "node:buffer";
import { Archiver, type ArchiveRound, type RoundResult } from "../../backup/archive/archiver.ts";
import { backupName } from "../../backup/local/directory.ts";
import { noDamage } from "../../backup/repository/catalog.ts";
import { type BackupRecord, keys } from "../../backup/repository/records.ts";
import type { Repository } from "../../backup/repository/repository.ts";
import { eventType, headerBytes, magic } from "../../mysql/binary_log/events.ts";

export const uuid = "aaaaaaaa-0000-4000-8000-000000000000";
const uuidBytes = Uint8Array.fromHex(uuid.replaceAll("-", ""));

export class SyntheticPrimary implements Disposable {
  readonly directory = Deno.makeTempDirSync({ prefix: "xenon-lab-" });
  /** The bytes of each transaction. */
  readonly transactions: Uint8Array[] = [];
  readonly #paths: string[] = [];
  readonly #archivers = new WeakMap<Repository, Archiver>();
  /** The time of the next commit or backup. */
  now: number;

  constructor(now: number) {
    this.now = now;
    this.rotate();
  }

  [Symbol.dispose](): void {
    Deno.removeSync(this.directory, { recursive: true });
  }

  get executed(): string {
    return this.transactions.length === 0 ? "" : `${uuid}:1-${this.transactions.length}`;
  }

  rotate(): void {
    this.#paths.push(`${this.directory}/binlog.${this.#paths.length}`);
    this.#append(logHeader(this.transactions.length));
  }

  /** Returns the GTID. */
  commit(sql?: string | readonly string[]): string {
    const number = this.transactions.length + 1;
    this.transactions.push(this.#append(transaction(number, this.now, sql)));
    return `${uuid}:${number}`;
  }

  async archive(repository: Repository, options: Partial<ArchiveRound> = {}): Promise<RoundResult> {
    const archiver = this.#archivers.get(repository) ?? new Archiver(repository);
    this.#archivers.set(repository, archiver);
    const { executed, now: executedAt } = this;
    const log = { paths: this.#paths, executed, executedAt, purged: "" };
    const usual = {
      cluster: "production",
      forcedTerm: 0,
      leaseMs: 3_600_000,
      damage: noDamage,
      refresh: false,
    };
    while (true) {
      const result = await archiver.round({ ...usual, committed: executed, log, ...options });
      if (result !== null && !result.behind) return result;
    }
  }

  /** Archives one transaction at a time. */
  async addPieces(repository: Repository, count: number, intervalMs = 5_000): Promise<void> {
    for (let done = 0; done < count; done++) {
      this.now += intervalMs;
      this.commit();
      await this.archive(repository);
    }
  }

  /** Stores a backup without files. */
  async backUp(repository: Repository, history = 1): Promise<void> {
    const name = backupName(new Date(this.now));
    const directory = `${name}.00000000`;
    const emptyTar = new Uint8Array(1_024);
    const record: BackupRecord = {
      name,
      history,
      directory,
      gtids: this.executed,
      takenAt: this.now,
      source: "lab",
      method: "clone",
      serverVersion: "8.4.0",
      settings: null,
      recipients: repository.recipients,
      bytes: emptyTar.length,
      parts: await repository.upload(
        keys.backupData({ directory }),
        ReadableStream.from([emptyTar]),
      ),
    };
    await repository.write(keys.backup(name), record);
  }

  #append(bytes: Uint8Array): Uint8Array {
    Deno.writeFileSync(this.#paths.at(-1)!, bytes, { append: true });
    return bytes;
  }
}

/** The start of a file that follows this many transactions. */
export function logHeader(earlier: number): Uint8Array {
  const previous = earlier === 0
    ? [int64(0)]
    : [int64(1), uuidBytes, ...[1, 1, earlier + 1].map(int64)];
  return Buffer.concat([
    Uint8Array.from(magic),
    event(eventType.formatDescription, [Buffer.alloc(100)]),
    event(eventType.previousGtids, previous),
  ]);
}

export function transaction(
  number: number,
  at: number,
  sql: string | readonly string[] = "UPDATE shop.orders SET paid = 1",
): Uint8Array {
  const gtid = [Buffer.alloc(1), uuidBytes, int64(number), Buffer.alloc(17), int64(at * 1_000)];
  const queries = [sql].flat().map((text) =>
    event(eventType.query, [Buffer.alloc(14), Buffer.from(text)])
  );
  return Buffer.concat([event(eventType.gtid, gtid), ...queries]);
}

function event(type: number, body: readonly Uint8Array[]): Uint8Array {
  const bytes = Buffer.concat([Buffer.alloc(headerBytes), ...body]);
  bytes.writeUInt8(type, 4);
  bytes.writeUInt32LE(bytes.length, 9);
  return bytes;
}

function int64(value: number): Uint8Array {
  const bytes = Buffer.alloc(8);
  bytes.writeBigUInt64LE(BigInt(value));
  return bytes;
}
