/** Tells whether an applier is in a long transaction, for which SET super_read_only would wait. */
import { pause, TimeLeft } from "../../lib/real_clock.ts";
import { ownedOf } from "../facts/poll.ts";
import { formatLine, type GtidSet, intersect, isEmpty, parse } from "../gtid.ts";
import { type Query, text } from "../sql/rows.ts";

/** A transaction that takes longer than this is long. It bounds the delay of a waiting vote. */
const shortTransactionMs = 400;
const pollMs = 20;

/** Nothing was changed, and the operation can be repeated later. */
export class ApplierBusy extends Error {
  override readonly name = "ApplierBusy";

  constructor(gtids: string) {
    const which = gtids === "" ? "" : ` (${gtids})`;
    super(
      `the replica is applying a long transaction${which}, for which setting super_read_only ` +
        "would wait; try again when it has been applied",
    );
  }
}

/** True when the change is done, and false if it has to wait for the applier. */
export async function unlessApplierBusy(change: Promise<void>): Promise<boolean> {
  try {
    await change;
    return true;
  } catch (error) {
    if (error instanceof ApplierBusy) return false;
    throw error;
  }
}

/** The transactions that the appliers of a read-only server have begun. */
export async function readApplying(query: Query): Promise<GtidSet> {
  const [row = {}] = await query("SELECT @@GLOBAL.gtid_owned AS owned");
  return parse(ownedOf(text(row, "owned")));
}

/**
 * Returns null as soon as the transactions in progress have ended, or else their GTIDs. A loaded
 * replica is never idle, so transactions that begin meanwhile are not waited for.
 */
export async function findLongTransactions(query: Query): Promise<string | null> {
  const time = new TimeLeft(shortTransactionMs);
  let running = await readApplying(query);
  while (!isEmpty(running)) {
    if (time.over) return formatLine(running);
    await pause(pollMs);
    running = intersect(running, await readApplying(query));
  }
  return null;
}
