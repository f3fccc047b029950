/** The output of `xenon restore`. */
import type { Plan, ShownTransaction } from "../../backup/recovery/plan.ts";
import { formatTime } from "../../backup/recovery/target.ts";
import { plural, quoteShell } from "../../lib/text.ts";
import { formatLine } from "../../mysql/gtid.ts";
import { formatBytes } from "../jobs/lines.ts";

export function planLines(
  { backup, history, transactions, logBytes, lastKept, firstLeftOut, gtids, warnings }: Plan,
): string[] {
  const shown = ({ at, gtid, statement }: ShownTransaction) =>
    `${formatTime(at)}  ${gtid}  ${statement}`;
  return [
    `Backup:          ${backup.name} (${formatBytes(backup.bytes)}, MySQL ${backup.serverVersion})`,
    `Replay:          ${plural(transactions, "transaction")} (${
      formatBytes(logBytes)
    }) of history ${history}`,
    `Last kept:       ${
      lastKept === null ? "the last transaction of the backup" : shown(lastKept)
    }`,
    `First left out:  ${firstLeftOut === null ? "none in the archive" : shown(firstLeftOut)}`,
    `Resulting GTIDs: ${formatLine(gtids)}`,
    ...warnings.map((warning) => `Warning: ${warning.replace(/\p{Cc}/gu, " ")}`),
  ];
}

/** `directory` is null for the default one. */
export function serverLines(clientFile: string, directory: string | null): string[] {
  const client = `--defaults-file=${quoteShell(clientFile)}`;
  return [
    "The restored data is in a temporary, read-only server.",
    `Connect:       mysql ${client}`,
    `Copy a table:  mysqldump ${client} --set-gtid-purged=OFF DATABASE TABLE | mysql -h PRIMARY DATABASE`,
    `Remove it:     xenon restore --stop${
      directory === null ? "" : ` --dir ${quoteShell(directory)}`
    }`,
  ];
}

export function datadirLines(directory: string): string[] {
  return [
    `The restored data is in ${directory}, with the accounts and passwords of the old cluster.`,
    "To make a new cluster of it:",
    "  1. On this host, start MySQL and the agent, and run: xenon cluster add THIS_HOST --alone",
    "  2. On each other host, run: xenon mysql rebuildme --from THIS_HOST",
    "  3. On this host, run: xenon cluster add OTHER_HOSTS",
  ];
}
