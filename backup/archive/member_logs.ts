/**
 * Finds what the primary's binary log lacks in those of the other members. A replica logs the original
 * commit time of each transaction, but not its session, and the old values of its own rows.
 */
import { messageOf } from "../../lib/text.ts";
import { eventType, magic } from "../../mysql/binary_log/events.ts";
import {
  GtidCollector,
  holds,
  type LogFile,
  type Transaction,
} from "../../mysql/binary_log/log_file.ts";
import { integerAt } from "../../mysql/binary_log/row_events.ts";
import type { Connection } from "../../mysql/client/client.ts";
import {
  contains,
  count,
  type GtidSet,
  intersect,
  isEmpty,
  ofSource,
  subtract,
} from "../../mysql/gtid.ts";
import { type Query, text } from "../../mysql/sql/rows.ts";
import { readGtidSets, ServerLog } from "./server_log.ts";

export interface Member {
  readonly id: string;
  /** Logs in with REPLICATION SLAVE, or rejects with the reason why this log cannot be used. */
  readonly connect: () => Promise<Connection>;
}

/** Lists the members with MySQL, except the primary. */
export type Members = () => Promise<readonly Member[]>;

export interface MemberLog extends Member {
  readonly executed: GtidSet;
  readonly purged: GtidSet;
  /** The transactions to read from it. */
  readonly gtids: GtidSet;
}

/** In the header of an event. */
const serverIdOffset = 5;
const limits = { deadlineMs: 10_000 };

/**
 * Divides `lacking`, which the primary has executed, among the members that have logged it. `logs` is in
 * the order of the transactions, and `problems` names the members that were left out. Members with
 * full row images are preferred, and then the one on which most of the transactions originated.
 */
export async function findMemberLogs(members: Members, primary: Query, lacking: GtidSet) {
  const problems: string[] = [];
  const note = (id: string) => (error: unknown) => {
    problems.push(`${id} (${messageOf(error)})`);
    return [];
  };
  const listed = isEmpty(lacking) ? [] : await members().catch(note("the other members"));
  const answers = await Promise.all(listed.map((one) => inspect(one, primary).catch(note(one.id))));
  const ranked = answers.flat().sort((one, other) =>
    Number(other.hasFullImages) - Number(one.hasFullImages) ||
    Number(count(ofSource(lacking, other.uuid)) - count(ofSource(lacking, one.uuid)))
  );
  return { logs: divide(ranked, lacking), problems };
}

/** The first member that has some of them supplies those, and the others what comes before and after. */
function divide(ranked: readonly Omit<MemberLog, "gtids">[], lacking: GtidSet): MemberLog[] {
  for (const member of ranked) {
    const gtids = subtract(intersect(lacking, member.executed), member.purged);
    if (isEmpty(gtids)) continue;
    return [
      ...divide(ranked, intersect(lacking, member.purged)),
      { ...member, gtids },
      ...divide(ranked, subtract(lacking, member.executed)),
    ];
  }
  return [];
}

async function inspect(member: Member, primary: Query) {
  await using connection = await member.connect();
  const query = (sql: string) => connection.query(sql, limits);
  const sets = await readGtidSets(query);
  const [own = {}] = await query(
    "SELECT @@server_uuid AS uuid, @@GLOBAL.binlog_row_image AS image",
  );
  const [source = {}] = await primary("SELECT @@server_uuid AS uuid");
  const ahead = subtract(sets.executed, (await readGtidSets(primary)).executed);
  // A replica can apply a transaction before the primary has committed it.
  if (!contains(ofSource(ahead, text(source, "uuid")), ahead)) {
    throw new Error("it has transactions that the primary lacks");
  }
  const hasFullImages = text(own, "image") === "FULL";
  return { ...member, ...sets, uuid: text(own, "uuid"), hasFullImages };
}

/** Reads `gtids` and nothing else. A transaction is valid only until the next part. */
export async function* readMemberLog(
  { connect, executed, gtids }: MemberLog,
  directory?: string,
): AsyncGenerator<{ readonly file: LogFile; readonly transactions: readonly Transaction[] }> {
  if (isEmpty(gtids)) return;
  const request = { excluded: subtract(executed, gtids), follows: false };
  using log = await ServerLog.open(await connect(), { ...request, ...directory && { directory } });
  const received = new GtidCollector();
  for await (const file of log.readTo(null)) {
    const transactions = [...file.transactions()].filter((one) => holds(gtids, one));
    for (const transaction of transactions) received.add(transaction);
    yield { file, transactions };
    // The server would go through all its later files.
    if (contains(received.set, gtids)) return;
  }
  throw new Error("a member's binary log lacks transactions that it has executed");
}

/** Whether a replica has logged it. Its thread ID is then that of an applier, or of earlier DDL. */
export function isReplicated(file: LogFile, { start, end }: Transaction): boolean {
  const own = integerAt(file.header, magic.length + serverIdOffset, 4);
  return file.serverId({ type: eventType.gtid, start, end }) !== own;
}
