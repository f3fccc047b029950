/** The health warnings about errant transactions. */
import type { Finding } from "../../base/schemas/checks.ts";
import {
  diverged,
  emptied,
  intersection,
  type Known,
  minus,
  unclassified,
} from "../../base/schemas/errant_record.ts";
import { truncate } from "../../../lib/text.ts";

const charactersMax = 120;

export interface Replica {
  readonly id: string;
  /** Its applier stopped with an error. */
  readonly conflict: boolean;
}

/** Nothing for transactions that are harmless, or not classified yet. */
export function errantWarnings(replica: Replica, known: Known): readonly Finding[] {
  const changed = minus(diverged(known), unclassified(known));
  if (changed !== "") {
    const what = intersection(changed, known.errant) === ""
      ? "are empty transactions on the other members, which repairs no data"
      : "may have changed its data";
    const message = `this server has diverged: the errant transactions ${cut(changed)} ${what}. ` +
      remedies(replica);
    return [{ name: "diverged", message, command: `xenon errant rebuild ${replica.id}` }];
  }
  if (emptied(known) === "") return [];
  const tables = cut(known.errantRecord.tables.join(", "));
  const message = `a restart emptied MEMORY tables on this server (${tables}), so it is no ` +
    `switchover target: empty them on the primary, then run "xenon errant accept ${replica.id}"`;
  return [{ name: "memory_table_emptied", message, countsAt: Infinity }];
}

function remedies({ id, conflict }: Replica): string {
  const [show, rebuild, accept] = ["show", "rebuild", "accept"].map((verb) =>
    `xenon errant ${verb} ${id}`
  );
  return conflict
    ? `While there is a primary, discard the changes with "${rebuild}". Without one, this server ` +
      `may hold the last writes: undo what "${show}" lists, then start its applier`
    : `See "${show}". While there is a primary, discard the changes with "${rebuild}", or compare ` +
      `checksums with "${accept}". If no node can become primary, "${accept} --force" lets this one`;
}

function cut(text: string): string {
  const line = text.replace(/\p{Cc}/gu, "?");
  return truncate(line, charactersMax);
}
