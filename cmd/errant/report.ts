/** Formats the agents' reports of errant transactions. */
import type { Report as ErrantReport } from "../../agent/schemas/errant.ts";
import { intersection, minus } from "../../agent/schemas/errant_record.ts";
import { plural, truncate } from "../../lib/text.ts";
import { count, parse } from "../../mysql/gtid.ts";
import { hasControl } from "../../mysql/sql/quote.ts";
import type { Output } from "../output/formats.ts";

export interface NodeReport {
  readonly node: string;
  readonly report: ErrantReport;
  /** False for a server that is not in a cluster yet. */
  readonly member: boolean;
}

/** One transaction, or a set of them without details. */
interface Entry {
  readonly node: string;
  readonly gtid: string;
  readonly class: ErrantReport["classes"][number]["kind"];
  /** errant: the primary lacks it. unverified: the primary has the GTID, and the data has not been compared. */
  readonly state: "errant" | "unverified";
  readonly time: string | null;
  readonly tables: readonly string[];
  readonly statement: string;
}

const listedCharactersMax = 60;

function entriesOf({ node, report }: NodeReport): readonly Entry[] {
  const stateOf = (gtid: string) =>
    intersection(gtid, report.errant) === "" ? "unverified" : "errant";
  const detailed = report.details.map(({ gtid, kind, at, tables, statement }): Entry => {
    return { node, gtid, class: kind, state: stateOf(gtid), time: at, tables, statement };
  });
  const others = report.classes.flatMap(({ kind, gtids }): Entry[] => {
    const gtid = minus(gtids, ...detailed.map((entry) => entry.gtid));
    if (gtid === "") return [];
    const statement = `(${plural(count(parse(gtid)), "transaction")} without details)`;
    return [{ node, gtid, class: kind, state: stateOf(gtid), time: null, tables: [], statement }];
  });
  return [...detailed, ...others];
}

/** A table of all transactions; with `full`, a block for each instead. */
export function errantOutput(reports: readonly NodeReport[], full: boolean): Output {
  const transactions = reports.flatMap(entriesOf);
  const affected = reports.filter(({ report }) => report.classes.length > 0);
  const table = (width: number) => ({
    header: ["Node", "GTID", "Class", "State", "Time", "Tables", "Statement"],
    rows: transactions.map((entry) => [
      entry.node,
      entry.gtid,
      entry.class,
      entry.state,
      entry.time ?? "",
      tablesOf(entry),
      truncate(entry.statement, width),
    ]),
  });
  const nodes = affected.map(({ node, report: { errant, unverified, diverged } }) => {
    return { node, errant, unverified, diverged };
  });
  const output = {
    table: table(listedCharactersMax),
    wide: table(Infinity),
    value: { nodes, transactions },
  };
  if (affected.length === 0) return { ...output, text: "No errant transactions\n" };
  if (full) return { ...output, text: affected.map(nodeText).join("\n") };
  return { ...output, below: affected.map((nodeReport) => `${headline(nodeReport)}\n`).join("") };
}

function tablesOf({ tables }: Entry): string {
  return tables.map((name) => hasControl(name) ? JSON.stringify(name) : name).join(", ");
}

function headline({ node, report, member }: NodeReport): string {
  if (report.diverged && !member) return `${node} has diverged from its source`;
  if (report.diverged) return `${node} has diverged: it cannot be a switchover target or a donor`;
  if (report.unverified !== "") {
    return `${node} has an emptied MEMORY table: it cannot be a switchover target`;
  }
  return `${node} has only harmless errant transactions${member ? ": it may become primary" : ""}`;
}

function nodeText(nodeReport: NodeReport): string {
  const blocks = entriesOf(nodeReport).map((entry) =>
    [
      `  GTID       ${entry.gtid}`,
      `  Class      ${entry.class}, ${entry.state}`,
      `  Time       ${entry.time ?? "unknown"}`,
      `  Tables     ${tablesOf(entry) || "-"}`,
      `  Statement  ${entry.statement}`,
    ].join("\n")
  );
  return `${[headline(nodeReport), ...blocks, remedies(nodeReport).join("\n")].join("\n\n")}\n`;
}

function remedies({ node, report, member }: NodeReport): readonly string[] {
  if (!member) {
    return ["Nothing is changed outside a cluster. Resolve them after xenon cluster add."];
  }
  const accept = `xenon errant accept ${node}`;
  if (report.unverified === "") return [`To inject empty transactions on the primary: ${accept}`];
  return [
    `To discard the changes:               xenon errant rebuild ${node}`,
    `After repairing the data, to verify:  ${accept}`,
    `To keep its data as it is:            ${accept} --force`,
  ];
}
