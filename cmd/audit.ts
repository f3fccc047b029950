/** `xenon audit`: the merged audit logs of all members. */
import { Option } from "@commander-js/extra-typings";
import { auditEntriesMax, type AuditEntry } from "../agent/schemas/auth.ts";
import { gatherAnywhere } from "../procedures/gather.ts";
import { askAudit } from "../agent/operations/history.ts";
import { oneLine, timeOf } from "../agent/diagnosis/cluster/text.ts";
import { integerBetween, outputOption, parseTime } from "./arguments.ts";
import { openCluster, readDeadlineMs } from "./calls/connect.ts";
import { command } from "./command.ts";
import { CommandError } from "./exit.ts";
import { resolveWhen } from "./when.ts";

/** The agents read their logs from disk. */
const readMs = 5_000;

export const auditCommand = command({
  name: "audit",
  description: "Show who changed what, and denied requests, on all members",
  examples: ["xenon audit", "xenon audit --only changes --since 1d -o json"],
  options: (line) =>
    line.addOption(new Option("--only <kind>", "Show only one kind of entry").choices(
      ["changes", "denied"] as const,
    ))
      .option("--since <time>", 'A time, or a duration such as "2h"', parseTime)
      .option(
        "--limit <count>",
        "Maximum number of entries",
        integerBetween(1, auditEntriesMax),
        100,
      )
      .addOption(outputOption()),
  async run(context, { only, since, limit }) {
    const { env } = context;
    const cluster = await openCluster(context);
    const gathered = await gatherAnywhere(cluster, readDeadlineMs(context));
    const sinceMs = since === undefined ? 0 : Math.max(0, resolveWhen(since, env.date()));
    const query = {
      kind: only ?? "all" as const,
      limit,
      since: new Date(sinceMs).toISOString(),
      deadlineMs: context.timeoutMs ?? readMs,
    };
    // A busy member that was late for the status may still answer within the longer deadline.
    const nodes = gathered.nodes.map((node) =>
      "failed" in node && node.failed.kind === "timeout" ? { id: node.id } : node
    );
    const { entries, failures } = await askAudit(cluster, nodes, query);
    const notes = failures.map(({ id, reason }) => `no entries from ${id}: ${oneLine(reason)}`);
    if (failures.length === gathered.nodes.length) {
      throw new CommandError("Cannot read the audit log of any member", {
        details: notes,
        next: "fix the cause shown above",
      });
    }
    const rows = entries.map(rowOf);
    return {
      table: { header: ["Time", "Node", "Caller", "From", "Action", "Result"], rows },
      ...context.format === undefined &&
        { text: rows.map((row) => `${row.join("  ")}\n`).join("") || "No entries\n" },
      value: { entries },
      notes: entries.length === limit
        ? [...notes, `showing the newest ${limit} entries; see --limit and --only`]
        : notes,
      complete: failures.length === 0,
    };
  },
});

/** No field may contain a line break, with which a caller could forge an entry. */
function rowOf(
  { at, node, caller, remote, action, details, result, error, count }: AuditEntry,
): readonly string[] {
  const times = count > 1 ? ` ${count} times` : "";
  const cause = error === null ? "" : `: ${error}`;
  const outcome = `${result}${times}${cause}`;
  return [timeOf(at), node, caller, remote, `${action} ${details}`, outcome].map(oneLine);
}
