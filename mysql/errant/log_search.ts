/**
 * Finds transactions in the binary log of a running server. It reads through SHOW BINLOG EVENTS, which also works
 * for encrypted and compressed logs and needs no access to the data directory.
 */
import { Buffer } from "node:buffer";
import { exponentialSearch } from "../../lib/exponential_search.ts";
import { magic } from "../binary_log/events.ts";
import { integer, type Row, text } from "../sql/rows.ts";
import { contains, type GtidSet, intersect, isEmpty, parse, subtract } from "../gtid.ts";
import { quoteString } from "../sql/quote.ts";
import { type Classified, TransactionSummary } from "./classify.ts";
import { type LogPosition } from "../facts/facts.ts";
import { readPreviousGtids } from "../binary_log/previous_gtids.ts";

export interface FoundTransaction extends Classified, LogPosition {
  readonly gtid: string;
}

export interface LogSearch {
  readonly ask: (
    sql: string,
    limits?: { readonly infoBytesMax: number },
  ) => Promise<readonly Row[]>;
  readonly wanted: GtidSet;
  /** Where the log ended before they were written, if that is known. */
  readonly hint: LogPosition | null;
  readonly found: (transaction: FoundTransaction) => void;
}

const pageEvents = 2_000;
const infoBytesMax = 4_096;
/** Events other than the next GTID that end a transaction. */
const ends = /^(?:Rotate|Stop|Anonymous_Gtid)$/;

/** Calls `found` for each wanted transaction that the log still has. */
export async function searchLog(search: LogSearch): Promise<void> {
  const { ask, hint } = search;
  const files = (await ask("SHOW BINARY LOGS")).map((row) => text(row, "Log_name"));
  const scan = new Scan(search);
  if (hint !== null && files.includes(hint.file)) await scan.read(hint);
  for (let last = files.length - 1; last >= 0 && !isEmpty(scan.left);) {
    // It passes over the files that begin after all of them.
    const { index, before } = await exponentialSearch(async (steps) => {
      const index = last - steps;
      const before = parse(index < 0 ? "" : await readPreviousGtids(ask, files[index]!) ?? "");
      return contains(before, scan.left) ? null : { index, before };
    });
    const file = files[index];
    if (file === undefined) return;
    last = index - 1;
    await scan.read({ file, position: magic.length }, before);
    scan.left = intersect(scan.left, before);
  }
}

class Scan {
  left: GtidSet;
  readonly #search: LogSearch;
  #current: (LogPosition & { gtid: string; summary: TransactionSummary }) | null = null;

  constructor(search: LogSearch) {
    this.#search = search;
    this.left = search.wanted;
  }

  /** Reads one file to its end, or until only transactions of earlier files are left. */
  async read({ file, position }: LogPosition, before = parse("")): Promise<void> {
    while (!contains(before, this.left)) {
      const rows = await this.#search.ask(
        `SHOW BINLOG EVENTS IN ${quoteString(file)} FROM ${position} LIMIT ${pageEvents}`,
        { infoBytesMax },
      );
      for (const row of rows) await this.#event(file, row);
      const last = rows.at(-1);
      const next = last === undefined ? 0 : endOf(last);
      if (last === undefined || rows.length < pageEvents || next <= position) break;
      // The events of a compressed transaction share one position, so the next page skips the rest of them.
      if (integer(last, "Pos") === next || text(last, "Event_type") === "Transaction_payload") {
        this.#current?.summary.incomplete();
      }
      position = next;
    }
    await this.#finish();
  }

  async #event(file: string, row: Row): Promise<void> {
    const type = text(row, "Event_type");
    const info = text(row, "Info", "");
    if (ends.test(type)) return await this.#finish();
    if (type === "Query" && Buffer.byteLength(info) >= infoBytesMax) {
      this.#current?.summary.truncated();
    }
    if (!type.startsWith("Gtid")) return this.#current?.summary.add({ type, info });
    await this.#finish();
    const gtid = /'(.+)'/.exec(info)?.[1];
    if (gtid === undefined || !contains(this.left, parse(gtid))) return;
    this.#current = {
      gtid,
      file,
      position: integer(row, "Pos"),
      summary: new TransactionSummary(),
    };
  }

  async #finish(): Promise<void> {
    if (this.#current === null) return;
    const { summary, ...place } = this.#current;
    this.#current = null;
    this.left = subtract(this.left, parse(place.gtid));
    this.#search.found({ ...place, ...summary.result(await this.#engines(summary.emptied)) });
  }

  async #engines(tables: readonly string[]): Promise<ReadonlyMap<string, string>> {
    if (tables.length === 0) return new Map();
    // Either part of a name may contain a dot.
    const names = tables.flatMap((table) =>
      [...table.matchAll(/\./g)].map(({ index }) => table.slice(index + 1))
    );
    const rows = await this.#search.ask(
      "SELECT CONCAT(TABLE_SCHEMA, '.', TABLE_NAME) AS name, ENGINE AS engine " +
        `FROM information_schema.TABLES WHERE TABLE_NAME IN (${names.map(quoteString)})`,
    );
    return new Map(rows.map((row) => [text(row, "name"), text(row, "engine", "")]));
  }
}

/** End_log_pos has 32 bits, but one transaction can make a file larger than 4 GB. */
export function endOf(row: Row): number {
  const start = integer(row, "Pos");
  return start + ((integer(row, "End_log_pos") - start) >>> 0);
}
