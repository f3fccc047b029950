/** Runs `xenon audit`. */
import type { AuditEntry } from "../../agent/base/schemas/auth.ts";
import { askAudit } from "../../agent/features/cluster/audit.ts";
import { oneLine, timeOf } from "../../agent/features/cluster/text.ts";
import { gatherAnywhere } from "../calls/gather.ts";
import { factsDeadlineMs, openCluster } from "../calls/open.ts";
import { CommandError, type Outcome } from "../exit.ts";
import { printFacts } from "../output/facts.ts";
import type { CommandContext } from "../ports.ts";
import { resolveWhen } from "../when.ts";
import type { AuditCommand } from "./command.ts";

/** The agents read their logs from disk. */
const readMs = 5_000;

export async function runAudit(
  { kind, limit, since, form, common }: AuditCommand,
  around: CommandContext,
): Promise<Outcome> {
  const { world } = around;
  const cluster = await openCluster(common, around);
  const seen = await gatherAnywhere(cluster, factsDeadlineMs(common));
  const sinceMs = since === undefined ? 0 : Math.max(0, resolveWhen(since, world.date()));
  const query = {
    kind,
    limit,
    since: new Date(sinceMs).toISOString(),
    deadlineMs: common.timeoutMs ?? readMs,
  };
  const { entries, failures } = await askAudit(cluster, seen, query);
  const notes = failures.map(({ id, because }) => `no entries from ${id}: ${oneLine(because)}`);
  if (failures.length === seen.nodes.length) {
    throw new CommandError("Cannot read the audit log of any member", {
      details: notes,
      next: "fix the cause shown above",
    });
  }
  const rows = entries.map(rowOf);
  return printFacts({
    table: { header: ["Time", "Node", "Caller", "From", "Action", "Result"], rows },
    ...form === "usual" &&
      { text: rows.map((row) => `${row.join("  ")}\n`).join("") || "No entries\n" },
    value: { entries },
    notes: entries.length === limit
      ? [...notes, `showing the newest ${limit} entries; see --limit and --only`]
      : notes,
    complete: failures.length === 0,
  }, { form, world });
}

/** No field may contain a line break, with which a caller could forge an entry. */
function rowOf(
  { at, node, caller, remote, action, details, result, error, count }: AuditEntry,
): readonly string[] {
  const outcome = `${result}${count > 1 ? ` ${count} times` : ""}${
    error === null ? "" : `: ${error}`
  }`;
  return [timeOf(at), node, caller, remote, `${action} ${details}`, outcome].map(oneLine);
}
